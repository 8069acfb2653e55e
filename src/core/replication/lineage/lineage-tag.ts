import type { PeerId } from '../../kernel/machine.ts';
import type { RingTerms } from '../../ring/ring-message.ts';
import { hash } from '../content/hash.ts';
import type { Version } from '../content/version.ts';
import type { Lineage } from '../views/view.ts';

/** Prefix of the keys that tabring reserves for itself. */
export const RESERVED_KEY_PREFIX = '\u0000tabring/';

/** Prefix of writer names that are not peers. */
const TAG = '!';

export function lineageOf({
  foundedAtMs,
  founder,
}: Pick<RingTerms, 'foundedAtMs' | 'founder'>): Lineage {
  return { foundedAtMs, id: founder };
}

/** The lineage as text, which is also its id in the API. */
export function nameOf({ foundedAtMs, id }: Lineage): string {
  return `${foundedAtMs}/${id}`;
}

/** The same for the lineage of these terms. */
export function lineageIdOf(terms: Pick<RingTerms, 'foundedAtMs' | 'founder'>): string {
  return nameOf(lineageOf(terms));
}

/** The fraction of a millisecond in the date of a continuation that has bases. Peers of all releases pass the date on. */
export const WITH_BASES = 0.25;

/**
 * Whether a continuation has bases.
 * Stored: those that 0.5.0 or an earlier release has begun have none, nor have their own.
 */
export function hasBases({ foundedAtMs }: Pick<Lineage, 'foundedAtMs'>): boolean {
  return foundedAtMs % 1 === WITH_BASES;
}

const OVER_PREFIX = `${RESERVED_KEY_PREFIX}lineage/`;

/** Key in the network that stays: present once all data of this lineage has been put back there. */
export function overKey(lineage: Lineage): string {
  return OVER_PREFIX + nameOf(lineage);
}

/** The one byte of an `overKey` if a restore has retired the lineage: its later data was not put back. */
export const RETIRED = 2;

/** That byte if the merge is known to have dropped no change. */
export const WHOLE = 3;

/** That byte after any other merge. */
export const LOSSY = 1;

/** Whether the item records the end of a merge that may have dropped changes. */
export function isLossyEnd(key: string, value: Uint8Array | null): boolean {
  return value?.[0] === LOSSY && key.startsWith(OVER_PREFIX);
}

/**
 * Key in a network that has continued this lineage for good. Applications treat the lineage as merged, but unlike
 * after `overKey` its peers keep their stores.
 */
export function replacedKey(lineage: Lineage): string {
  return `${RESERVED_KEY_PREFIX}replaced/${nameOf(lineage)}`;
}

/** Present in a network that has a `replacedKey`. */
export const RECOVERED_KEY = `${RESERVED_KEY_PREFIX}recovered`;

/** Key in the older of two networks: present once it is decided which of them stays. */
export function staysKey(own: Lineage, other: Lineage): string {
  return `${RESERVED_KEY_PREFIX}stays/${nameOf(own)}/${nameOf(other)}`;
}

/** Present in a network that has had an always-on peer. */
export const ALWAYS_ON_KEY = `${RESERVED_KEY_PREFIX}always-on`;

/** The writer recorded in the version of an item that was put back from that lineage. */
export function tagOf(from: Lineage, version: Version): PeerId {
  return `${TAG}${digest(nameOf(from))}.${digestOfVersion(version)}` as PeerId;
}

/** Whether a merge has written this version. */
export function isTag({ writer }: Version): boolean {
  return writer.startsWith(TAG);
}

/** Whether `copy` was written by putting back `original`, from any lineage. */
export function isCopyOf(copy: Version, original: Version): boolean {
  return isTag(copy) && copy.writer.endsWith(`.${digestOfVersion(original)}`);
}

function digestOfVersion({ counter, writer, incarnation }: Version): string {
  return digest(`${counter} ${writer} ${incarnation}`);
}

/** Whether this version of a key was put back from that lineage. */
export function isTagOf(from: Lineage, { writer }: Version): boolean {
  return writer.startsWith(`${TAG}${digest(nameOf(from))}.`);
}

/** 64 bits as text: names only have to differ. */
function digest(text: string): string {
  const halves = [hash(text, 0x811c9dc5), hash(text, 0x01000193)];
  return halves.map(half => (half >>> 0).toString(16).padStart(8, '0')).join('');
}
