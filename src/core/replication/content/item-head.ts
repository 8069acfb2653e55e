import type { Value } from '../../kernel/value.ts';
import { isVersionsKey } from '../lineage/origins-key.ts';

/** Whether the value stays on disk. The records about a slot's origins are read synchronously, so they never do. */
export function isLarge(key: string, value: unknown, largeBytes: number): value is Uint8Array {
  return value instanceof Uint8Array && value.length > largeBytes && !isVersionsKey(key);
}

/** The head of an item with a large value: the item with the length in place of the bytes. Null for other records. */
export function headOf(key: string, record: unknown, largeBytes: number): Value | null {
  const { value } = (record ?? {}) as { readonly value?: unknown };
  if (!isLarge(key, value, largeBytes)) return null;
  return { ...(record as Record<string, Value>), value: value.length };
}
