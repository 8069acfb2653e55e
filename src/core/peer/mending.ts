import { encode } from '../kernel/codec.ts';
import { assert, type Change, type PeerId } from '../kernel/machine.ts';
import { isInMemory } from '../replication/content/large-values.ts';
import { partitionKey, toElement } from '../replication/content/sort-key.ts';
import { ancestryOf, supersedes } from '../replication/lineage/ancestry.ts';
import { Fork, type Branch } from '../replication/lineage/changes/fork.ts';
import type { Put } from '../replication/lineage/changes/records.ts';
import { listDifferences } from '../replication/lineage/changes/superseded.ts';
import {
  lineageOf,
  LOSSY,
  nameOf,
  overKey,
  RETIRED,
  staysKey,
  WHOLE,
} from '../replication/lineage/lineage-tag.ts';
import { RECOVERIES, RETIREMENTS, SECRET_CHANGED } from '../replication/lineage/recoveries-key.ts';
import { dateBefore } from '../replication/lineage/recovery.ts';
import {
  AWAITED_KEY,
  CLEAN_KEY,
  cleanNote,
  LATEST_KEY,
  mergeNotes,
} from '../replication/lineage/reunions.ts';
import type { OnLineageConflict } from '../replication/replica-contract.ts';
import type { RecoveredState } from '../replication/standby/recovered-state.ts';
import { Placement } from '../replication/views/placement.ts';
import type { Lineage } from '../replication/views/view.ts';
import { CONTINUED_COUNT_MAX, isSameNetwork, type RingTerms } from '../ring/ring-message.ts';
import { latestItems, withoutUndecidedMerges } from '../replication/locks/open-writes.ts';
import { ownAll } from './continuation.ts';
import { PLACE_KEY, placeIn, type PeerPlace } from './place.ts';
import { readInSteps, type StoredContent } from './records.ts';

/*
 * A vault's log is mended without a ring. The stores that are left are merged into the store of a new peer, which founds
 * a new lineage and owns all its cells. See docs/internals/vault.md.
 */

/** The data in a store of a peer that needs no other one: a vault's, or one that a restore has made. */
export type Side = Branch & PeerPlace & Pick<RecoveredState, 'floors'>;

/** A side that is delivered, and its last common state with the side that is kept; null if that is not known. */
export type Delivered = { readonly other: Side; readonly base: Branch | null };

export type Mending = {
  /** The new lineage's founder. */
  readonly peer: PeerId;
  readonly nowMs: number;
  /** Must be whole. Its values win conflicts. */
  readonly kept: Side;
  readonly delivered: readonly Delivered[];
  /** The sides under a superseded key, whose changes are listed and not applied. */
  readonly listed: readonly Delivered[];
  /** The lineages that have lived only in logs. A store that has data of one all the same is set aside. */
  readonly ended: readonly RingTerms[];
  /** The lineages that live in browsers, and are to merge into the new one. */
  readonly living: readonly Lineage[];
  /** With `restore`, `kept` is the store of a restore, so its lineage has no other data. */
  readonly reason: 'mend' | 'restore' | 'rekey';
  readonly onConflict: OnLineageConflict | null;
};

/**
 * Reads a store with pauses; null if it has no place. A write whose outcome is not stored counts, because it may have been
 * confirmed.
 */
export function* sideOf(content: Omit<StoredContent, 'unread'>): Generator<void, Side | null> {
  const place = placeIn(content);
  if (!place) return null;
  const { replicas, damagedCount } = yield* readInSteps(content, null);
  const open = withoutUndecidedMerges(replicas.parts);
  const stored = replicas.items;
  assert(stored.every(isInMemory), 'a side is made from records with all values');
  const { majority, slotCount } = new Placement(place.terms);
  const served = replicas.slots.filter(
    ({ cells }) => cells.filter(({ state }) => state === 'holding').length >= majority,
  );
  const undecided = open.filter(({ outcome }) => !outcome);
  return {
    ...place,
    items: new Map(latestItems(stored, open).map(item => [item.key, item])),
    undecided: new Set(latestItems([], undecided).map(({ key }) => key)),
    floors: new Map(served.map(({ slot, collected, raised }) => [slot, { collected, raised }])),
    isWhole: served.length === slotCount && damagedCount === 0 && !place.terms.continues,
  };
}

/** Whether the side knows that the other lineage has ended. */
export function hasEnded({ items }: Side, other: RingTerms): boolean {
  return Boolean(items.get(overKey(lineageOf(other)))?.value);
}

/** Whether a restore in the history of this side has replaced the other lineage. */
export function discards({ items, terms }: Side, other: RingTerms): boolean {
  return supersedes(terms, other) || items.get(overKey(lineageOf(other)))?.value?.[0] === RETIRED;
}

/** Positive if `a` was founded apart from `b`, and later; 0 if they have one root. */
export function compareRoots(a: Side, b: Side): number {
  const own = ancestryOf(a.terms).root;
  const other = ancestryOf(b.terms).root;
  return isSameNetwork(own, other) ? 0 : own.foundedAtMs - other.foundedAtMs || 1;
}

/** The records of the new peer's store. */
export function mendedStore(mending: Mending): Change[] {
  const { peer, nowMs, kept, delivered, ended, living, onConflict } = mending;
  const { position, floors, terms: parent } = kept;
  const former = [...[parent, ...ended].map(lineageOf), ...living];
  const replaces = [{ foundedAtMs: parent.foundedAtMs, founder: parent.founder }];
  const terms = {
    ...parent,
    foundedAtMs: dateBefore(former, nowMs),
    founder: peer,
    replaces: [...replaces, ...(parent.replaces ?? [])].slice(0, CONTINUED_COUNT_MAX),
    ancestry: ancestryOf(parent),
  };
  const lineage = lineageOf(terms);
  const items = new Map(kept.items);
  const write = (puts: readonly Put[]): void => {
    for (const { key, value } of puts) {
      const counter = (items.get(key)?.version.counter ?? 0) + 1;
      if (value) items.set(key, { key, value, version: { counter, writer: peer, incarnation: 0 } });
      else items.delete(key);
    }
  };
  for (const [at, { other, base }] of delivered.entries()) {
    const sender = `${nameOf(lineageOf(other.terms))}.${at}`;
    const fork = new Fork({ kept: { ...kept, items }, other, base });
    write(fork.deliver({ sender, receiver: nameOf(lineage), onConflict }));
  }
  for (const { other, base } of mending.listed) {
    write(listDifferences({ kept: { ...kept, items }, other, base }, nameOf(lineage)));
  }
  const [latest, clean] = [LATEST_KEY, CLEAN_KEY].map(key => items.get(key)?.value);
  write([cleanNote(lineage, latest ?? null, clean ?? null), ...mergeNotes(lineage, true)]);
  write(former.map(one => ({ key: staysKey(lineage, one), value: Uint8Array.of(1) })));
  write(endRecords(mending, lineage));
  return [
    { table: 'meta', key: PLACE_KEY, value: { position, terms } },
    ...ownAll(new Placement(terms), terms, floors),
    ...[...items.values()].map((item): Change => ({ table: 'items', key: item.key, value: item })),
  ];
}

/** A peer of an ended lineage empties its store when it meets the new one, and a continuation delivers only its changes. */
function endRecords(
  { nowMs, kept, ended, reason, delivered, listed }: Mending,
  lineage: Lineage,
): Put[] {
  const end = (of: RingTerms, how: number): Put => ({
    key: overKey(lineageOf(of)),
    value: Uint8Array.of(how),
  });
  // A backup does not name the lineages that came after it, as with a changed secret. So layers need this row.
  const retired = (of: RingTerms): Put[] => [
    end(of, RETIRED),
    { key: partitionKey(RETIREMENTS) + toElement(nameOf(lineageOf(of))), value: encode(true) },
  ];
  const ends = ended.flatMap(one => (discards(kept, one) ? retired(one) : end(one, LOSSY)));
  if (reason === 'restore') return [...ends, end(kept.terms, WHOLE)];
  const former = [...new Set(ended.map(one => nameOf(lineageOf(one))))];
  const record = encode({
    reason: reason === 'rekey' ? SECRET_CHANGED : 'continued',
    atMs: nowMs,
    former,
  });
  // Only the key changes, so the new lineage has every confirmed write of the former one.
  const isCopy = reason === 'rekey' && delivered.length + listed.length === 0;
  return [
    ...ends,
    ...(isCopy ? [end(kept.terms, WHOLE)] : []),
    { key: AWAITED_KEY, value: null },
    { key: partitionKey(RECOVERIES) + toElement(nameOf(lineage)), value: record },
  ];
}
