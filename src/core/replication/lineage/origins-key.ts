import { partitionKey } from '../content/sort-key.ts';
import { RESERVED_KEY_PREFIX } from './lineage-tag.ts';

const PREFIX = `${RESERVED_KEY_PREFIX}origins/`;

/** The key of one of a slot's records about the origins of its items. */
export function originsKey(slot: number, number: number): string {
  return `${PREFIX}${slot}/${number}`;
}

/** The key of any other record that has to be in this slot. */
export function recordKey(slot: number, name: string): string {
  return `${PREFIX}${slot}/${name}`;
}

/** Whether the key is an `originsKey` or an `unknownKey`. */
export function isVersionsKey(key: string): boolean {
  return isOriginsKey(key) && /^\d+\/(\d+|unknown)$/.test(key.slice(PREFIX.length));
}

/** The key of the record that marks a slot as unknown: see `unknown-slots.ts`. */
export function unknownKey(slot: number): string {
  return `${PREFIX}${slot}/unknown`;
}

/** Whether the key is that of any of a slot's own records. */
export function isOriginsKey(key: string): boolean {
  return key.startsWith(PREFIX);
}

/** See `reunions.ts`. It is named here, so that the code of a vault loads without that of the peer. */
export const REUNIONS = partitionKey('tabring/reunions');

export function isReunionKey(key: string): boolean {
  return key.startsWith(REUNIONS);
}

/** The slot that a key of this kind names, and in which it is stored; null for all other keys. */
export function slotNamedBy(key: string): number | null {
  if (!isOriginsKey(key)) return null;
  const slot = Number.parseInt(key.slice(PREFIX.length), 10);
  return Number.isSafeInteger(slot) && slot >= 0 ? slot : null;
}
