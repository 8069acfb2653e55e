import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex } from '@noble/hashes/utils.js';
import * as v from 'valibot';
import { utf8Length } from '../../kernel/bytes.ts';
import { KEY_BYTES_MAX } from '../../kernel/schema.ts';
import { RESERVED_KEY_PREFIX } from '../lineage/lineage-tag.ts';

/**
 * The items of a partition are all in one slot. The partition's own key, which no item has, ends in "/"; an item's key
 * is that key followed by its element, which has no "/". Sets were the first partitions: hence the prefix, by which
 * peers of every release find the slot.
 */
export const PARTITION_PREFIX = `${RESERVED_KEY_PREFIX}set/`;

/** The partition that the key names, or to which its item belongs; null for all other keys. */
export function partitionOf(key: string): string | null {
  return key.startsWith(PARTITION_PREFIX) ? key.slice(0, key.lastIndexOf('/') + 1) : null;
}

export function isItemOf(partition: string, key: string): boolean {
  return (
    key.length > partition.length && key.startsWith(partition) && partitionOf(key) === partition
  );
}

/** 128 bits: two texts never have the same digest by chance. */
export const DIGEST_CHARS = 32;

export function digestOf(bytes: Uint8Array): string {
  return bytesToHex(sha256(bytes)).slice(0, DIGEST_CHARS);
}

const bound = v.pipe(
  v.string(),
  v.check(text => text.isWellFormed() && utf8Length(text) <= KEY_BYTES_MAX),
);

/** Elements from `from` up to, but not including, `to`; null is no bound. */
export const elementRange = v.object({ from: v.nullable(bound), to: v.nullable(bound) });

export type ElementRange = v.InferOutput<typeof elementRange>;
