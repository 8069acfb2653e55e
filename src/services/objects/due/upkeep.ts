import type { CallOptions } from '../../../index.ts';
import { markTurn } from '../host/caller-rows.ts';
import { lineageOf } from '../refs.ts';
import { KEYS, PLACES, SHARD_COUNT } from '../rows.ts';
import { readAll } from '../store/pages.ts';
import { reunite } from '../store/reunion.ts';
import { transact, type Workspace } from '../store/workspace.ts';
import { eraseBirth } from '../store/write-object.ts';
import type { Tab } from '../tab.ts';
import type { Ref } from '../types.ts';

const TOMBSTONE_MS = 7 * 24 * 3_600_000;
/** Above this, the oldest tombstones go early, so that deletions never find their partition full. */
const GRAVES_MAX = 5_000;
const ROWS_PER_COMMIT = 100;

/** Removes the tombstones of a type that are a week old, with their replies. */
export async function purgeTombstones(tab: Tab, type: string, signal: AbortSignal): Promise<void> {
  const options: CallOptions = { signal, priority: 'background' };
  for (let shard = 0; shard < SHARD_COUNT; shard++) {
    const graves = PLACES.graves(type, shard);
    const { rows } = await tab.ring.partition(graves).size(options);
    if (rows === 0) continue;
    await tab.time.ready();
    const to = KEYS.grave(tab.time.cutoff(TOMBSTONE_MS), '');
    const old =
      rows > GRAVES_MAX
        ? (await tab.ring.partition(graves).range({ ...options, limit: 1_000 })).entries
        : await readAll(tab.ring, graves, { ...options, to });
    for (const [key, birth] of old) {
      const ref = { type, name: key.slice(key.indexOf('\t') + 1) };
      while (!(await transact(tab, workspace => purge(workspace, ref, birth), options)).result);
      await tab.ring.partition(graves).delete(key, options);
    }
  }
}

/** One step. Returns true when nothing is left of the tombstone. */
async function purge(workspace: Workspace, ref: Ref, birth: unknown): Promise<boolean> {
  const head = await workspace.open(ref);
  if (head?.status !== 'deleted' || head.birth !== birth) return true;
  const rows = workspace.tx.partition(PLACES.object(ref));
  const prefixes = [KEYS.caller(''), KEYS.id('')];
  const pages = await Promise.all(
    prefixes.map(prefix => rows.range({ prefix, limit: ROWS_PER_COMMIT })),
  );
  for (const { entries } of pages) for (const [key] of entries) rows.delete(key);
  if (pages.every(({ next }) => next === null)) {
    eraseBirth(workspace.tx, ref, head);
    return true;
  }
  workspace.change(ref, { head: { floor: markTurn(workspace, ref) } });
  return false;
}

/**
 * Adopts or merges each object that was created in a lineage that has been merged completely. A host
 * that has its head cached would never notice the other birth. Returns false if one is left.
 */
export async function reuniteAll(
  tab: Tab,
  type: string,
  lineage: string,
  signal: AbortSignal,
): Promise<boolean> {
  const options: CallOptions = { signal, priority: 'background' };
  let isComplete = true;
  for (let shard = 0; shard < SHARD_COUNT; shard++) {
    for (const [key] of await readAll(tab.ring, PLACES.names(type, shard), options)) {
      const [name = '', birth = ''] = key.split('\t');
      if (lineageOf(birth) === lineage && !(await reunite(tab, { type, name }))) isComplete = false;
    }
  }
  return isComplete;
}
