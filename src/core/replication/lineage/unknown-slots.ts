import * as v from 'valibot';
import { peerId, quantity } from '../../kernel/schema.ts';
import { partitionOf } from '../content/partition-key.ts';
import { unknownKey } from './origins-key.ts';

/*
 * A network that continues another one marks the slots of which it found no whole copy. A key that is absent from such a
 * slot is unknown: it may have a value at the missing peers. Deletions are never forgotten there, since only they tell
 * a deleted key from an unknown one. The mark is an item of the slot, and its value names the missing peers.
 */

/** A partition with an item under this sort key, even a deleted one, was begun in this network. None of its keys is unknown. */
export const BEGUN_HERE = '~tabring:begun';

export const MISSING_COUNT_MAX = 64;

const LABEL_CHARS_MAX = 256;

/** A browser that was seen for less than this is often a private window. Longer times are not counted. */
export const PRESENT_MS_MAX = 60_000;

/**
 * Peers that are away. `sinceMs`: when they were first missed, in milliseconds since the epoch. `presentMs`: the time from
 * their browser's first visit until they were last seen, if that is known.
 */
export const missingPeers = v.pipe(
  v.array(
    v.object({
      id: peerId,
      label: v.nullable(v.pipe(v.string(), v.maxLength(LABEL_CHARS_MAX))),
      sinceMs: quantity,
      presentMs: v.exactOptional(quantity),
    }),
  ),
  v.maxLength(MISSING_COUNT_MAX),
);

export type MissingPeer = Readonly<v.InferOutput<typeof missingPeers>[number]>;

type Items = { get(key: string): { readonly value: unknown } | null };

/** The value of the slot's mark; null if it has none. */
export function unknownMark(items: Items, slot: number): Uint8Array | null {
  const value = items.get(unknownKey(slot))?.value;
  return value instanceof Uint8Array ? value : null; // A mark never stays on disk.
}

export function isUnknownSlot(items: Items, slot: number): boolean {
  return unknownMark(items, slot) !== null;
}

/** The field by which an answer about an absent key, or about a partition, passes the slot's mark on. */
export function unknownField(items: Items, slot: number, key: string): { unknown?: Uint8Array } {
  const unknown = unknownMark(items, slot);
  if (!unknown) return {};
  const partition = partitionOf(key);
  return partition !== null && items.get(partition + BEGUN_HERE) ? {} : { unknown };
}

/** The same field from the answers of several replicas. */
export function unknownIn(answers: Iterable<{ unknown?: Uint8Array }>): { unknown?: Uint8Array } {
  for (const { unknown } of answers) if (unknown) return { unknown };
  return {};
}
