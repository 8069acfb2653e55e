import type { Value } from '../../core/kernel/value.ts';
import { hash } from '../../core/replication/content/hash.ts';
import { invalid } from '../arguments.ts';

/** The state of one key at one moment, for `Transaction.assume`. Plain data: it can be stored, or sent to other tabs. */
export type KeyVersion = {
  /** Grows with every change of the key. While the key has a value, observers report the same number. */
  readonly counter: number;
  /** Binds the version to its key and lineage. An opaque string. */
  readonly tag: string;
};

/** The value of a key with its version. */
export interface Versioned<T = Value> {
  /** Undefined if the key has no value. */
  readonly value: T | undefined;
  readonly version: KeyVersion;
}

/** What a commit compares to find out whether a key has changed. */
export type Base = { readonly base: number; readonly wasAbsent: boolean };

/**
 * Replicas accept any base that is not below their counter, because they may be behind. So a bare number from another
 * key or lineage would pass as current, and overwrite changes unseen. The tag rules that out.
 */
export function versionOf(key: string, { base, wasAbsent }: Base, lineage: string): KeyVersion {
  const checksum = hash(`${base} ${wasAbsent} ${lineage} ${key}`, 0x811c9dc5) >>> 0;
  return { counter: base, tag: `${wasAbsent ? 0 : 1}${checksum.toString(36)} ${lineage}` };
}

/** The inverse of `versionOf`. Throws `invalid-argument` for anything that is not a version of this key. */
export function checkKeyVersion(
  key: string,
  version: unknown,
): Base & { readonly lineage: string } {
  const { counter: base, tag } = (version ?? {}) as Partial<KeyVersion>;
  if (typeof base === 'number' && Number.isSafeInteger(base) && typeof tag === 'string') {
    const parsed = { base, wasAbsent: tag[0] === '0', lineage: tag.slice(tag.indexOf(' ') + 1) };
    if (versionOf(key, parsed, parsed.lineage).tag === tag) return parsed;
  }
  throw invalid('version must be one that getVersioned or commit returned for the same key');
}
