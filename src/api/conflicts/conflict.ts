import type { Value } from '../../core/kernel/value.ts';

/**
 * A key, row or object that two lineages have both changed, and of which the merge could keep only one value. With
 * `code`, a row that breaks a constraint.
 */
export interface Conflict {
  /** For `Tabring.resolveConflict`. That of a key changes with its value. */
  readonly id: string;
  readonly kind: 'key' | 'row' | 'object';
  /** The key, the sort key in `partition`, the key of a row of `collection`, or the type and name of an object. */
  readonly key: string | number;
  /** The name of the partition. It is a digest if the name is longer than 32 bytes, and this page has not used it. */
  readonly partition?: string;
  readonly collection?: string;
  /** The fields of a row that conflict, or break a constraint. Empty for a deletion, two rows with one key, keys and objects. */
  readonly fields: readonly string[];
  /** The value that stayed: a key's present value, or a row as the merge left it. Undefined if it is deleted. */
  readonly kept: Value | undefined;
  /** The value that lost. Undefined for a deletion. */
  readonly other: Value | undefined;
  /** The value from which `other` was changed. Missing if there was none, if it is not known, or above 256 KiB. */
  readonly base?: Value | undefined;
  /** Set if the row is deleted: the collections to which its deletion has cascaded. Their rows do not return with it. */
  readonly deletedWith?: readonly string[];
  /**
   * Set if the row breaks a constraint: the code with which a write of it would be refused. `kept` and `other` are both
   * that row, and resolving the conflict does not change it.
   */
  readonly code?: 'overlap' | 'not-found' | 'duplicate' | 'invalid-row';
  /** For `overlap` and `duplicate`: the key of the other row. */
  readonly otherKey?: string | number;
}

/** The changes of one key in two lineages. Each value is undefined where the key is absent. */
export interface KeyMerge {
  readonly key: string;
  /** The value in the lineage that merges. */
  readonly mine: Value | undefined;
  /** The value in the lineage that stays. */
  readonly theirs: Value | undefined;
  /** The value from which `mine` was changed. Also undefined if it is not known. */
  readonly base: Value | undefined;
}

/** Returns the value to store, or undefined to list the conflict. It may be called more than once for a change. */
export type MergeHandler = (merge: KeyMerge) => Value | undefined;
