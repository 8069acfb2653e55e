import * as v from 'valibot';
import type { Value } from '../../../../index.ts';
import {
  commonResults,
  copyStep,
  cutOffStep,
  DELIVERIES,
  encodeValue,
  FINAL,
  isSameState,
  LOSSY_DELIVERY,
  newStep,
  notices,
  OF_FORMER,
  readTrail,
  rowRecord,
  senderOf,
  stepBack,
  tagOfLineage,
  UNKNOWN,
  VALUE_SUFFIX,
  withOwnStep,
  type RowRecord,
  type State,
  type Step,
  type Trail,
} from '../../../../kit/changes.ts';
import { inboxesOf } from '../../../../kit/conflicts.ts';
import { behindAll } from '../../model/sort-key.ts';
import { sizeOf } from '../../model/values/value-size.ts';
import { BACKGROUND, entriesOf, type PartitionStore } from '../../support/store.ts';
import { unlessWithoutCopy } from './without-copy.ts';

/** The records of one row that were taken from one lineage, and came by one route. They are consumed together. */
export interface RecordGroup {
  readonly sortKeys: string[];
  readonly records: RowRecord[];
  /** Their delivery has broken off, and their lineage has merged by another route. */
  isObsolete: boolean;
  /** Other slots of their lineage may have merged key by key. */
  readonly isLossy: boolean;
}

/** The changes that wait for one row. */
export interface PendingRow {
  readonly key: string;
  readonly partition: string;
  readonly groups: readonly RecordGroup[];
  readonly byteCount: number;
}

/** The rows with changes whose deliveries have ended. */
export async function readPending(
  store: PartitionStore,
  collection: string,
): Promise<PendingRow[]> {
  const verdictOf = deliveryVerdicts(store);
  const ofInbox = async (partition: string): Promise<PendingRow[]> => {
    const entries = new Map(
      await unlessWithoutCopy(store, entriesOf(store.partition(partition), { ...BACKGROUND }), []),
    );
    const rows = new Map<string, { groups: Map<string, RecordGroup>; byteCount: number }>();
    for (const [sortKey, stored] of entries) {
      const record = recordOf(sortKey, stored, entries);
      const verdict = record && (await verdictOf(record.hops));
      if (!record || verdict === 'open') continue;
      const row = rows.get(record.row) ?? { groups: new Map<string, RecordGroup>(), byteCount: 0 };
      const name = JSON.stringify([record.from, record.hops, record.kind === 'whole' && sortKey]);
      const group = row.groups.get(name) ?? {
        sortKeys: [],
        records: [],
        isObsolete: verdict === 'obsolete',
        isLossy: verdict === 'lossy',
      };
      group.sortKeys.push(
        sortKey,
        ...(entries.has(sortKey + VALUE_SUFFIX) ? [sortKey + VALUE_SUFFIX] : []),
      );
      group.records.push(record);
      row.byteCount += sizeOf(record.after);
      rows.set(record.row, { ...row, groups: row.groups.set(name, group) });
    }
    return [...rows].map(([key, { groups, byteCount }]) => ({
      key,
      partition,
      groups: [...groups.values()].sort(inCausalOrder),
      byteCount,
    }));
  };
  return (await Promise.all(inboxesOf(collection).map(ofInbox))).flat();
}

function recordOf(
  sortKey: string,
  stored: Value,
  entries: ReadonlyMap<string, Value>,
): RowRecord | null {
  const parsed = v.safeParse(rowRecord, stored, { abortEarly: true });
  if (!parsed.success || sortKey.endsWith(VALUE_SUFFIX)) return null;
  const large = entries.get(sortKey + VALUE_SUFFIX);
  return large === undefined ? parsed.output : { ...parsed.output, after: encodeValue(large) };
}

/**
 * What a lineage has passed on is older than its own changes, and a continuation is younger than its parent. A person's
 * choice comes last, because it begins from the row that the other changes have produced.
 */
function inCausalOrder({ records: [a] }: RecordGroup, { records: [b] }: RecordGroup): number {
  const hopCount = (record?: RowRecord): number => record?.hops.length ?? 0;
  return (
    Number(a?.kind === 'whole') - Number(b?.kind === 'whole') ||
    hopCount(b) - hopCount(a) ||
    Number.parseFloat(a?.from ?? '') - Number.parseFloat(b?.from ?? '') ||
    0
  );
}

type Verdict = 'complete' | 'lossy' | 'open' | 'obsolete';

/** The last delivery is checked first: when it is complete, the notes of the earlier ones have arrived with it. */
function deliveryVerdicts(store: PartitionStore): (hops: readonly string[]) => Promise<Verdict> {
  const known = new Map<string, Promise<Verdict>>();
  const ask = async (delivery: string): Promise<Verdict> => {
    // In this order, because the note is written before the lineage counts as merged.
    const notes = store.partition(DELIVERIES);
    const sender = senderOf(delivery);
    const isOver = await store.lineage?.hasMerged(sender);
    const ended = (note: Value): Verdict => (note === LOSSY_DELIVERY ? 'lossy' : 'complete');
    const note = await notes.get(delivery);
    if (note) return ended(note);
    if (!isOver) return 'open';
    // A lineage that was continued for good counts as merged before it delivers. Only a note shows another route.
    const routes = await entriesOf(notes, { from: `${sender} `, to: behindAll(`${sender} `) });
    const late = routes.find(([name]) => name === delivery);
    if (late) return ended(late[1]);
    return routes.length > 0 ? 'obsolete' : 'open';
  };
  return async hops => {
    let verdict: Verdict = 'complete';
    for (const delivery of hops.toReversed()) {
      if (!known.has(delivery)) {
        known.set(delivery, unlessWithoutCopy(store, ask(delivery), 'open'));
      }
      verdict = (await known.get(delivery)) ?? 'open';
      if (verdict === 'open' || verdict === 'obsolete') break;
    }
    return verdict;
  };
}

/** The steps that these groups stand for, in order. */
export function stepsOf(groups: readonly RecordGroup[]): Step[] {
  const all = groups.filter(({ isObsolete }) => !isObsolete).map(withoutHalfMoves);
  const ofKind = (records: readonly RowRecord[], kind: RowRecord['kind']): RowRecord[] =>
    records.filter(one => one.kind === kind);
  const inherited = all.flatMap(records => {
    const parts = ofKind(records, 'inherited');
    const { author = '', isKin, hasAllTrails } = parts[0] ?? {};
    const changes = netChanges(parts).filter(([before, after]) => !isSameState(before, after));
    const { past, receipts } = trailOf(records);
    return changes.map(([before, after], at) => ({
      ...copyStep({ author, name: `${sumOf(parts)}+${at}`, isKin }, before, after),
      past,
      ...(hasAllTrails && { receipts }),
    }));
  });
  const written = all.flatMap(records => {
    const [trail] = ofKind(records, 'trail');
    const own = ofKind(records, 'own');
    const [first, ...others] = netChanges(own);
    const author = (own[0] ?? trail)?.author ?? '';
    const stamp = sumOf(own);
    const cutOff = ofKind(records, 'unconfirmed');
    const change = first && { start: first[0], current: first[1], stamp, hasMoved: own.length > 1 };
    return [
      ...withOwnStep(trailOf(records), author, change ?? null),
      ...others.map(([before, after], at) => newStep(`${author}.+${at}`, stamp, before, after)),
      ...netChanges(cutOff).map(([before, after]) =>
        cutOffStep(cutOff[0]?.author ?? '', before, after),
      ),
      ...ofKind(records, 'whole').map(({ author: id, before, after }) => ({
        ...newStep(id, FINAL, before, after),
        mayBeKnown: true,
      })),
    ];
  });
  return [...inherited, ...written.flatMap(step => [...insertionsBefore(step, written), step])];
}

/**
 * If its author has inserted and deleted a row, the step shows no change, and its receipt would hide an earlier part of it
 * that has come by another route. That part goes first, because the row may have to stay for its parent.
 */
function insertionsBefore({ id, stamp, before, own }: Step, steps: readonly Step[]): Step[] {
  if (before !== null || own !== null) return [];
  return steps.filter(part => part.id === id && part.stamp < stamp && part.before === null);
}

/** The steps that the trails of ordinary lineages among these groups add for a receiver with this trail. */
export function formerSteps(groups: readonly RecordGroup[], receiver: Trail): Step[] {
  const deliveryOf = ({ records }: RecordGroup): string | undefined => records[0]?.hops.at(-1);
  const copiesIn = ({ records }: RecordGroup) =>
    netChanges(records.filter(({ kind }) => kind === 'inherited'));
  return groups.flatMap(group => {
    const { records, isObsolete, isLossy } = group;
    const stamp = records.find(({ kind }) => kind === 'trail')?.stamp;
    if (isObsolete || stamp !== OF_FORMER) return [];
    const delivered = stepsOf(groups.filter(other => deliveryOf(other) === deliveryOf(group)));
    const trail = trailOf(records);
    const noticed = notices(trail, receiver, delivered);
    // A copy in an earlier delivery has moved the marks, so the later one says nothing of the row.
    const copies = groups.filter(other => mayShareMarks(group, other)).flatMap(copiesIn);
    if (isLossy || !copies.every(([before, after]) => isSameState(before, after))) return noticed;
    const { past } = trail;
    const value = copiesIn(group)[0]?.[1];
    if (value instanceof Uint8Array) {
      return [...noticed, ...stepBack(past, receiver, value).map(step => ({ ...step, past }))];
    }
    // Without a record, a row that was inserted since the marks has most likely been deleted. That is no proof, so it is listed.
    const wasInserted = commonResults(past, receiver).some(([, , , , wasAbsent]) => wasAbsent);
    return wasInserted && !copies[0] ? [...noticed, ...stepBack(past, receiver, null)] : noticed;
  });
}

/** Another ordinary lineage that has delivered its own copy has moved only its own marks. */
function mayShareMarks({ records: [own] }: RecordGroup, other: RecordGroup): boolean {
  const { from = '', author } = other.records.find(({ kind }) => kind === 'inherited') ?? {};
  return other.isObsolete || from === own?.from || author !== tagOfLineage(from);
}

function trailOf(records: readonly RowRecord[]): Trail {
  const after = records.find(({ kind }) => kind === 'trail')?.after;
  return readTrail(after instanceof Uint8Array ? after : null, []);
}

/** If the row's new run has gone key by key, a move has only the part that deletes. That part must not count. */
function withoutHalfMoves({ records, isLossy }: RecordGroup): RowRecord[] {
  const hasNewPlace = ({ kind }: RowRecord): boolean =>
    records.some(other => other.kind === kind && !other.hasLeftRun);
  return isLossy ? records.filter(hasNewPlace) : records;
}

/** A continuation forgets no deletion, so the sum of a row's counters in all runs grows with each write. */
function sumOf(parts: readonly RowRecord[]): number {
  return Math.min(
    FINAL,
    parts.reduce((sum, { stamp }) => sum + stamp, 0),
  );
}

/**
 * The row before and after. A move is a deletion in one run and an insertion in another, which cancel out here. There
 * are several changes only if the row was in two foundings at once.
 */
function netChanges(parts: readonly RowRecord[]): (readonly [State, State])[] {
  // A run in a slot without a copy is a new one, so it had no rows.
  const befores = parts.flatMap(({ before }) =>
    before === null || before === UNKNOWN ? [] : [before],
  );
  const afters = parts.flatMap(({ after }) => (after === null ? [] : [after]));
  const isAmong = (one: State, others: readonly State[]): boolean =>
    others.some(other => isSameState(one, other));
  const gone = befores.filter(one => !isAmong(one, afters));
  const added = afters.filter(one => !isAmong(one, befores));
  const count = Math.max(gone.length, added.length);
  if (count === 0) return parts.length === 0 ? [] : [[afters[0] ?? null, afters[0] ?? null]];
  return Array.from({ length: count }, (_, at) => [gone[at] ?? null, added[at] ?? null]);
}
