import { utf8ToBytes } from '@noble/hashes/utils.js';
import { digestOf } from '../../content/partition-key.ts';

/* The names of the records of merges, as the public API sees them. Stored data depends on them. */

/** The partition whose sort keys are the deliveries that are complete. */
export const DELIVERIES = 'tabring/deliveries';

/** The value in `DELIVERIES` of a delivery that may have dropped changes. Others have the value true. */
export const LOSSY_DELIVERY = 'lossy';

/** Beside a collection's schema, the sort keys that name withheld runs and maps begin like this. */
export const WITHHELD_PREFIX = 'withheld/';

const DIGITS = ['0', '1', '2', '3', '4', '5', '6', '7'];

/** The partitions that list the conflicts. */
export const CONFLICTS: readonly string[] = /* @__PURE__ */ DIGITS.map(
  digit => `tabring/conflicts/${digit}`,
);

export const ROW_TRAILS_PREFIX = 'tabring/trails/';

export const INBOX_PREFIX = 'tabring/changes/';

/** The sort key of a value that is too large for its record has this suffix. */
export const VALUE_SUFFIX = '/value';

export function shortDigest(text: string, length = 16): string {
  return digestOf(utf8ToBytes(text)).slice(0, length);
}

/** Names a lineage, given by its id, in steps. */
export function tagOfLineage(id: string): string {
  return shortDigest(id, 12);
}

/** Names the delivery of one lineage to another, both given by their ids. */
export function deliveryName(from: string, to: string): string {
  return `${from} ${tagOfLineage(to)}`;
}

export function senderOf(delivery: string): string {
  return delivery.slice(0, delivery.lastIndexOf(' '));
}

/** The partition and the sort key of a row's trail. */
export function rowTrailOf(collection: string, row: string): readonly [string, string] {
  const digest = shortDigest(JSON.stringify([collection, row]), 24);
  return [ROW_TRAILS_PREFIX + digest.slice(0, 3), digest.slice(3)];
}

/** The partitions with the changes that a collection has not applied yet. */
export function inboxesOf(collection: string): string[] {
  const name = shortDigest(collection, 14);
  return DIGITS.map(digit => `${INBOX_PREFIX}${name}/${digit}`);
}

/** The partition of a row's changes, and the prefix of their sort keys. */
export function inboxOf(collection: string, row: string): readonly [string, string] {
  const digest = shortDigest(row);
  return [`${INBOX_PREFIX}${shortDigest(collection, 14)}/${digitOf(digest)}`, `${digest}/`];
}

/** How the ids begin of all conflicts of a collection, or of one of its rows. A plain key has the collection ''. */
export function conflictsPrefix(collection: string, key?: string): string {
  return shortDigest(collection, 8) + (key === undefined ? '' : shortDigest(key, 12));
}

function digitOf(digest: string): number {
  return Number.parseInt(digest.charAt(0), 16) % DIGITS.length;
}
