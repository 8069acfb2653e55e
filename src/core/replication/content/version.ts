import * as v from 'valibot';
import { count, peerId } from '../../kernel/schema.ts';
import { hash } from './hash.ts';

/** Commits with more items do not list them: each of their versions would contain the whole list. */
const COMMIT_ITEMS_MAX = 16;

/** The commit that wrote a version together with others: its number in the writer's run, and its number of items. */
const commit = v.object({
  counter: v.pipe(count, v.minValue(1)),
  itemCount: v.pipe(count, v.minValue(2)),
  /** The hashes of its keys, with their new counters; left out if there are many. */
  items: v.exactOptional(
    v.pipe(v.array(v.strictTuple([count, count])), v.maxLength(COMMIT_ITEMS_MAX)),
  ),
});

/**
 * Orders the writes of a key: by counter, and writes with the same counter by their writer. A writer never uses a
 * version twice. (Multi-writer ABD: Lynch and Shvartsman 1997.)
 */
export const version = v.object({
  counter: v.pipe(count, v.minValue(1)),
  writer: peerId,
  incarnation: count,
  /** Only if it was written together with other items; does not affect the order. */
  commit: v.exactOptional(commit),
});

export type Version = v.InferOutput<typeof version>;
export type VersionCommit = v.InferOutput<typeof commit>;

/** The description of a commit of these items for their versions; null for a single item. A batch counts as its rows. */
export function commitOf(
  counter: number,
  items: readonly {
    readonly key: string;
    readonly counter: number;
    readonly rowCount?: number | undefined;
  }[],
): VersionCommit | null {
  const itemCount = items.reduce((sum, { rowCount = 1 }) => sum + rowCount, 0);
  if (itemCount < 2) return null;
  const known = { counter, itemCount };
  if (itemCount > Math.min(items.length, COMMIT_ITEMS_MAX)) return known;
  return { ...known, items: items.map(item => [hashOf(item.key), item.counter]) };
}

/** The hash of a key in a commit's description. Two keys collide with a chance of one in billions. */
export function hashOf(key: string): number {
  return hash(key, 0x811c9dc5) >>> 0;
}

/** Below 0 when `a` is older than `b`, 0 when they are the same; null is older than any. */
export function compareVersions(a: Version | null, b: Version | null): number {
  if (a === null || b === null) return (a === null ? 0 : 1) - (b === null ? 0 : 1);
  if (a.counter !== b.counter) return a.counter - b.counter;
  if (a.writer !== b.writer) return a.writer < b.writer ? -1 : 1;
  return a.incarnation - b.incarnation;
}
