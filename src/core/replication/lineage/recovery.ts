import { encode } from '../../kernel/codec.ts';
import { partitionKey, toElement } from '../content/sort-key.ts';
import type { Lineage } from '../views/view.ts';
import { nameOf, overKey, RECOVERED_KEY, replacedKey, RETIRED, staysKey } from './lineage-tag.ts';
import { RECOVERIES } from './recoveries-key.ts';

/*
 * A recovery founds a lineage that takes the place of former ones: a restore, or `continueWithout({ forGood: true })`.
 */

const DAY_MS = 24 * 3_600_000;
const YEAR_MS = 365 * DAY_MS;

export type Recovery = {
  /**
   * `'restored'`: peers of the former lineages give up their stores when they return. `'continued'`: they merge their
   * data into the new lineage.
   */
  readonly reason: 'restored' | 'continued';
  /** The new lineage; see `dateBefore`. */
  readonly lineage: Lineage;
  /** The lineages that it replaces. */
  readonly former: readonly Lineage[];
  /** When the recovery took place, in milliseconds since the epoch. */
  readonly atMs: number;
  /** The number of partitions that list the survivors, if slots were lost: see `survivors.ts`. */
  readonly listCount?: number;
};

/**
 * The founding time for a lineage that replaces these. It is before all of them, because the older of two lineages
 * decides which stays. It grows with `nowMs`, so that a second recovery of the same lineage cannot displace the first.
 */
export function dateBefore(former: readonly Lineage[], nowMs: number): number {
  const earliestMs = Math.min(...former.map(({ foundedAtMs }) => foundedAtMs));
  const ageMs = Math.max(0, nowMs - earliestMs);
  const dateMs = earliestMs - Math.min(DAY_MS, earliestMs) / (1 + ageMs / YEAR_MS);
  return earliestMs > DAY_MS ? Math.floor(dateMs) - 0.5 : dateMs; // Simulated clocks begin near 0.
}

/**
 * Whether a recovery has founded the lineage: its date ends in half a millisecond. Unlike a key, the date is known
 * without a majority, and peers of all releases pass it on.
 */
export function isRecovery({ foundedAtMs }: Pick<Lineage, 'foundedAtMs'>): boolean {
  return foundedAtMs > DAY_MS && foundedAtMs % 1 === 0.5;
}

/**
 * The items that the founder's store must contain: the recovery record, and for each former lineage the marks that it
 * counts as merged, and that it cannot displace the new one.
 */
export function recoveryItems({
  reason,
  lineage,
  former,
  atMs,
  listCount = 0,
}: Recovery): { readonly key: string; readonly value: Uint8Array }[] {
  const mark = (key: string, byte = 1) => ({ key, value: Uint8Array.of(byte) });
  const marks = former.flatMap(one => [
    mark(staysKey(lineage, one)),
    reason === 'restored' ? mark(overKey(one), RETIRED) : mark(replacedKey(one)),
  ]);
  if (reason === 'continued') marks.push(mark(RECOVERED_KEY));
  const record = {
    key: partitionKey(RECOVERIES) + toElement(nameOf(lineage)),
    value: encode({
      reason,
      atMs,
      former: former.map(nameOf),
      ...(listCount > 0 && { listCount }),
    }),
  };
  return [record, ...marks];
}
