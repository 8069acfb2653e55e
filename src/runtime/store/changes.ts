import { isValue } from '../../core/kernel/codec.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import type { Change, StoreTable } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';

export const STORE_TABLES = [
  'meta',
  'items',
  'cells',
  'transactions',
] as const satisfies readonly StoreTable[];

/**
 * Copies changes as they are now: they may wait, and their author may modify the values meanwhile. Of a byte array
 * only the visible part is copied, not its whole buffer.
 *
 * Throws `TabringError` `store-failed` for values that a store could not return unchanged.
 */
export function copyChanges(changes: readonly Change[]): Change[] {
  return changes.map(({ table, key, value }) => {
    const isRecord = STORE_TABLES.includes(table) && typeof key === 'string';
    if (!isRecord || !(value === undefined || isValue(value))) {
      throw new TabringError('store-failed', `the record ${table}/${key} is not a storable value`);
    }
    return { table, key, value: value === undefined ? undefined : copyValue(value) };
  });
}

/** Makes a deep copy. */
export function copyValue(value: Value): Value {
  if (value === null || typeof value !== 'object') return value;
  if (value instanceof Uint8Array) return new Uint8Array(value);
  if (isArray(value)) return value.map(copyValue);
  return Object.fromEntries(Object.entries(value).map(([key, member]) => [key, copyValue(member)]));
}

/** `Array.isArray` does not narrow to readonly arrays. */
function isArray(value: object): value is readonly Value[] {
  return Array.isArray(value);
}
