import { handedTo } from '../../../kit/claims/index.ts';
import { listConflict, storedKey } from '../../../kit/conflicts.ts';
import { asService } from '../../../kit/transactions.ts';
import type { Transaction, Value } from '../../../index.ts';
import type { ClassInfo } from '../classes.ts';
import { KEYS, parseRow, PLACES, shardOf, type Head, type StateRow } from '../rows.ts';
import type { Tab } from '../tab.ts';
import type { Ref } from '../types.ts';
import type { Packed } from '../values.ts';
import { eraseBirth, writeObject } from './write-object.ts';

/** The rows of a partition, inside or outside a transaction. */
export interface Rows {
  get(sortKey: string): Promise<Value | undefined>;
  range(range: { prefix: string }): Promise<{ entries: readonly (readonly [string, Value])[] }>;
}

/** The heads of all births. Null stands for one that is listed, but was not found. */
export async function readHeads(rows: Rows): Promise<(Head | null)[]> {
  const prefix = KEYS.birth('');
  const { entries } = await rows.range({ prefix });
  const keys = entries.map(([key]) => KEYS.head(key.slice(prefix.length)));
  return Promise.all(keys.map(async key => parseRow('head', await rows.get(key))));
}

/**
 * Adopts or merges the births of other lineages that have been merged completely, each in one
 * commit. Returns false if one is left that this tab's class is too old to merge.
 */
export async function reunite(tab: Tab, ref: Ref): Promise<boolean> {
  const { ring, signal } = tab;
  for (;;) {
    const errors: unknown[] = [];
    const outcome = await asService(ring).transaction(
      async tx => {
        errors.length = 0;
        const listed = await readHeads(tx.partition(PLACES.object(ref)));
        const heads = listed.filter(head => head !== null);
        const native = heads.find(head => head.lineage === ring.lineage.id) ?? null;
        for (const foreign of heads) {
          if (foreign === native || !(await ring.lineage.hasMerged(foreign.lineage))) continue;
          return join({ tab, tx, ref, errors }, native, foreign);
        }
        return 'none';
      },
      { signal },
    );
    for (const error of errors) tab.reportError(error);
    if (outcome !== 'changed') return outcome === 'none';
    tab.copies.forget(ref);
  }
}

/** One run of the transaction of `reunite`, with the errors to report after its commit. */
type Reunion = { tab: Tab; tx: Transaction; ref: Ref; errors: unknown[] };

async function join(
  reunion: Reunion,
  native: Head | null,
  foreign: Head,
): Promise<'changed' | 'outdated'> {
  const { tab, tx, ref } = reunion;
  const isAdopted = !native || (native.status !== 'live' && foreign.status === 'live');
  const [kept, dropped] = isAdopted ? [foreign, native] : [native, foreign];
  const { type, name } = ref;
  // Callers' rows of both sides stay. The floor that their removal sets must not pass the revision.
  const revision = Math.max(kept.revision, dropped?.revision ?? 0);
  let head: Head = { ...kept, revision, lineage: tab.ring.lineage.id };
  let state: Packed | null = null;
  if (isAdopted) {
    // Both sides have had hosts. The next epoch must fence off all of them.
    head = handedTo({ ...head, epoch: Math.max(head.epoch, dropped?.epoch ?? 0) }, null);
  } else if (foreign.status === 'live') {
    const info = tab.classes.find(type);
    if (!info || info.version < Math.max(kept.oldestVersion, foreign.oldestVersion)) {
      return 'outdated';
    }
    ({ head, state } = await combine(reunion, info, head, foreign));
  }
  if (dropped) eraseBirth(tx, ref, dropped);
  if (head.status === 'live') {
    tx.partition(PLACES.names(type, shardOf(name))).put(KEYS.name(name, head.birth), true);
  }
  writeObject(tab, tx, { ref, head, state, events: [], posts: [] }, kept);
  return 'changed';
}

async function combine(
  { tx, ref, errors }: Reunion,
  info: ClassInfo,
  native: Head,
  foreign: Head,
): Promise<{ head: Head; state: Packed | null }> {
  const rows = tx.partition(PLACES.object(ref));
  const read = async ({ birth }: Head): Promise<StateRow | null> =>
    parseRow('state', await rows.get(KEYS.state(birth)));
  const [ours, theirs] = await Promise.all([read(native), read(foreign)]);
  const head = {
    ...handedTo({ ...native, epoch: Math.max(native.epoch, foreign.epoch) }, null),
    absorbed: [...native.absorbed, foreign.birth, ...foreign.absorbed],
    alarmMs: native.alarmMs ?? foreign.alarmMs,
  };
  try {
    const { merge } = info.Class;
    if (merge) {
      const mine = info.stateFrom(ours);
      const other = info.stateFrom(theirs);
      const state = info.packState(merge(mine as never, other as never));
      const version = Math.max(head.version, info.version);
      const oldestVersion = Math.max(head.oldestVersion, info.oldestVersion);
      return { head: { ...head, version, oldestVersion }, state };
    }
  } catch (error) {
    errors.push(error); // Both states are kept, as without `merge`.
  }
  rows.put(KEYS.conflict(foreign.birth), theirs?.value ?? null);
  const key = storedKey(PLACES.object(ref), KEYS.state(native.birth));
  if (theirs) {
    listConflict(tx, { kind: 'object', key, id: `${ref.type}/${ref.name}` }, { other: theirs });
  }
  return { head: { ...head, conflicts: [...head.conflicts, foreign.birth] }, state: null };
}
