import type { StoredRow } from '../../../model/values/stored-row.ts';
import type { PartitionStore } from '../../../support/store.ts';
import type { Rejection, SavedAction } from '../disk/records.ts';
import type { Revision } from '../disk/revision.ts';

/** The inserts of one collection in the outbox, and its copy, at one moment. */
export interface Inserts<Row = StoredRow> {
  /** Without the cancelled ones. */
  readonly pending: readonly SavedAction[];
  /** Those that leave the outbox now as committed. */
  readonly committed: readonly SavedAction[];
  readonly rejected: readonly Rejection[];
  /** The committed rows; null if there is no current copy. */
  readonly rows: ReadonlyMap<string, Row> | null;
  /** The rows that the copy gains now, and those that it loses. */
  readonly gained: readonly Row[];
  readonly lost: readonly Row[];
  /** Whether the copy was of another lineage until now. */
  readonly isMoved: boolean;
}

/** A step that rewrites them. It is synchronous, because it runs in a disk transaction. */
export type Review<Row = StoredRow> = (inserts: Inserts<Row>, revision: Revision) => void;

/** The rules of a collection whose rows are pieces of a larger whole, such as the updates of a Yjs document. */
export interface Reviser<Row = StoredRow> {
  /** Runs in the transaction that stores new rows of the copy, and removes the decided actions. */
  readonly review: Review<Row>;
  /** Replaces `Outbox.retry` for one of its rejections. */
  retry(rejection: Rejection, inserts: Inserts<Row>, revision: Revision): void;
  /** Whether a full vault must take this row, because it leads to a deletion. A client may have sent anything. */
  makesRoom(row: unknown): boolean;
}

/** By store, and by the name of a collection. */
export const revisers = /* @__PURE__ */ new WeakMap<PartitionStore, Map<string, Reviser>>();

/** Undefined unless the action is an insert into such a collection. */
export function reviserOf(
  store: PartitionStore,
  { kind, group = '', name }: Partial<Pick<SavedAction, 'kind' | 'group' | 'name'>>,
): Reviser | undefined {
  return kind === 'row' && name === 'insert' ? revisers.get(store)?.get(group) : undefined;
}
