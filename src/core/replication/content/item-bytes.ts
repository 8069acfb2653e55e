import { utf8Length } from '../../kernel/bytes.ts';
import type { HeldItem } from './large-values.ts';

/** The approximate size of an item without its key and value. */
const ITEM_OVERHEAD_BYTES = 64;

/** The approximate size of an item in messages and on disk. */
export function itemBytes(item: HeldItem): number {
  return ITEM_OVERHEAD_BYTES + utf8Length(item.key) + (item.value?.length ?? 0);
}
