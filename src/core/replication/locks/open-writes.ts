import { compareVersions } from '../content/version.ts';
import type { Item } from '../replica-message.ts';
import { agreedBy } from './cast-votes.ts';
import { lastCounter, textOf, versionOf, type Pending, type PlannedItem } from './plan.ts';
import { unitsOf } from './units.ts';
import { writesOf } from './written.ts';

/* What the transactions that are open in a store have written, for those who read the store without running its peer. */

/** A transaction that was open at some peer, with its outcome if that peer knew it. */
export type Open = Omit<Pending, 'outcome'> & { readonly outcome?: Pending['outcome'] | null };

/** The writes of these transactions that a new network would begin with. */
export function openWrites(open: readonly Open[]): Item[] {
  return latestItems([], withoutUndecidedMerges(open));
}

/** A merge repeats a write that it has not seen confirmed. If the new network delivered it too, it would be applied twice. */
export function withoutUndecidedMerges(open: readonly Open[]): Open[] {
  const decided = decidedAmong(open);
  return open.filter(
    ({ id, plan }) => decided.has(textOf(id)) || !plan.items.some(({ writer }) => writer),
  );
}

export function decidedAmong(open: readonly Open[]): Set<string> {
  return new Set(open.flatMap(({ id, outcome }) => (outcome ? textOf(id) : [])));
}

/**
 * The latest version of each item, including the writes of transactions that a peer has agreed to and whose outcome
 * is not known: a caller may have been told that they are written.
 */
export function latestItems(items: readonly Item[], open: readonly Open[]): Item[] {
  const latest = new Map<string, Item>();
  for (const item of [...items, ...open.flatMap(writtenBy)]) {
    if (compareVersions(item.version, latest.get(item.key)?.version ?? null) > 0) {
      latest.set(item.key, item);
    }
  }
  return [...latest.values()];
}

export function writtenBy({ id, plan, values, votes = [], outcome }: Open): Item[] {
  const counters = (number: number): (number | null)[] =>
    votes.filter(({ item }) => item === number).map(({ counter }) => counter);
  const refused = new Set(votes.flatMap(({ item, counter }) => (counter === null ? item : [])));
  const failed = new Set(
    unitsOf(plan).flatMap(unit => (unit.some(one => refused.has(one)) ? unit : [])),
  );
  return values.flatMap(({ item: number, ...written }) => {
    const item: PlannedItem | undefined = plan.items[number];
    if (!item || (!outcome && failed.has(number))) return [];
    const agreed = agreedBy(counters(number), item);
    const expected = agreed === null ? null : versionOf(id, item, lastCounter(item, agreed), null);
    const version = outcome ? (outcome.items[number]?.version ?? null) : expected;
    return version ? writesOf(item.key, written).map(write => ({ ...write, version })) : [];
  });
}
