import { codeOf } from '../../../kit/errors.ts';
import { asService } from '../../../kit/transactions.ts';
import { environmentOf } from '../support/environment.ts';
import type { PartitionStore, StoreTransaction } from '../support/store.ts';
import { isCrowded, type ObservedRun } from './runs/observed-runs.ts';

/** After this many refreshes that a gap has spoiled, a transaction reads the busy runs. */
const GAP_COUNT_MAX = 2;

/** In a crowd, each further gap leads to that transaction only with this chance: a split is a gap for all tabs at once. */
const CROWD_READ_CHANCE = 1 / 30;

/** What a cache has of a run. */
export interface CachedRun {
  readonly observed: ObservedRun;
  /** Whether all its rows have to be read. */
  isStale: boolean;
  /** The changes that were reported since the cache was refreshed. */
  reported: { readonly key: string; readonly commit: string | null }[];
  /** What the cache has got since the last check: changes of these commits, and rows by reading. Null for anything. */
  taken: { readonly commits: Set<string>; readonly readKeys: Set<string> } | null;
  /** Whether the cache lacks the reported value of this key. */
  lacks(key: string): boolean;
  /** Called before the observation catches up. The result is called when it has, so that the cache trusts it again. */
  beginCatchUp(): () => void;
  /** Reads all its rows. The result puts them into the cache. */
  readIn(tx: StoreTransaction): Promise<() => void>;
}

interface Cache {
  readonly runs: Iterable<CachedRun>;
  /** With `isRepeated`, it need not look for this tab's writes since the first call. */
  refresh(isRepeated: boolean): Promise<void>;
}

interface WholeOptions<One extends Cache> {
  readonly store?: PartitionStore;
  /** The caches that a reader sees together with these, including them. Default: all. */
  seenWith?(changed: readonly One[]): Iterable<One>;
}

/**
 * Refreshes caches of one store until they have all of each commit or none of it. It takes no locks, and does not need a
 * pause of the writers.
 *
 * Each run reports its share of a commit by itself. A commit of which a cache has a share is decided, so all runs have
 * reported it once they have caught up. The caches are whole unless one of those reports is such a share.
 *
 * An owner that lags behind a fast writer reports with gaps, which hide such shares. With `store`, a transaction then
 * reads the runs that keep changing.
 */
export async function refreshWhole<One extends Cache>(
  caches: readonly One[],
  { store, seenWith = () => caches }: WholeOptions<One>,
): Promise<void> {
  let gapCount = 0;
  for (let isRepeated = false; ; isRepeated = true) {
    // All must have ended when one fails, or they would change rows later.
    const refreshes = caches.map(cache => cache.refresh(isRepeated));
    await Promise.allSettled(refreshes);
    await Promise.all(refreshes);
    const changedCaches = caches.filter(cache => [...cache.runs].some(hasChanged));
    if (changedCaches.length === 0) return;
    const runs = [...seenWith(changedCaches)].flatMap(cache => [...cache.runs]);
    const changed = runs.filter(hasChanged);
    const [first] = changed as [CachedRun];
    const isReported = [...(first.taken?.readKeys ?? [])].every(key => !first.lacks(key));
    // One report or one reading of a run has its whole share.
    const hasShare = changed.length === 1 && (first.taken ? isReported : runs.length === 1);
    const checked = runs.filter(run => !(hasShare && run === first));
    const ends = checked.map(run => run.beginCatchUp());
    const hasCaughtUp = await catchUp(checked);
    const isTorn = !(hasShare && !first.taken) && mayBeTorn(runs);
    for (const run of runs) {
      run.taken = { commits: new Set(), readKeys: new Set() };
      run.reported = run.reported.filter(({ key }) => run.lacks(key));
    }
    // A row that is read may be of any later commit, so a cache that keeps reading a busy row is never whole.
    if (hasCaughtUp) for (const end of ends) end();
    if (!isTorn) return;
    if (runs.some(({ isStale }) => isStale)) gapCount += 1;
    if (gapCount === GAP_COUNT_MAX && store && postponesRead(store, runs)) gapCount -= 1;
    if (store && gapCount === GAP_COUNT_MAX) {
      if (await readBusyRuns(store, runs)) return;
      gapCount += 1;
    }
  }
}

function postponesRead(store: PartitionStore, runs: readonly CachedRun[]): boolean {
  const isInCrowd = runs.some(({ observed }) => isCrowded(observed));
  return isInCrowd && environmentOf(store).random() >= CROWD_READ_CHANCE;
}

function hasChanged({ taken }: CachedRun): boolean {
  return !taken || taken.commits.size + taken.readKeys.size > 0;
}

/** Brings the caches to the moment of a transaction, which gets its turn. False if the runs are too many for one. */
async function readBusyRuns(store: PartitionStore, runs: readonly CachedRun[]): Promise<boolean> {
  const isBusy = ({ isStale, reported }: CachedRun): boolean => isStale || reported.length > 0;
  for (;;) {
    const busy = runs.filter(isBusy);
    const quiet = runs.filter(run => !isBusy(run));
    const takes = await asService(store)
      .transaction(tx => Promise.all(busy.map(run => run.readIn(tx))))
      .catch((error: unknown) => {
        if (codeOf(error) !== 'invalid-argument') throw error;
      });
    if (!takes || !(await catchUp(quiet))) return false;
    // Otherwise the others are as they were at that moment.
    if (quiet.some(isBusy)) continue;
    for (const take of takes) take();
    return true;
  }
}

/** Whether these runs have now reported all earlier commits. */
export async function catchUp(runs: readonly Pick<CachedRun, 'observed'>[]): Promise<boolean> {
  const checks = new Set(runs.map(({ observed }) => observed.catchUp));
  // Checks that start together share one request to each owner.
  return (await Promise.all(Array.from(checks, check => check()))).every(Boolean);
}

function mayBeTorn(runs: readonly CachedRun[]): boolean {
  if (runs.some(({ isStale }) => isStale)) return true;
  const missing = runs.flatMap(run =>
    run.reported.filter(({ key, commit }) => commit && run.lacks(key)),
  );
  if (missing.length === 0) return false;
  return runs.some(run => {
    const { taken, reported } = run;
    if (!taken) return true;
    // A row that was read may come from any commit that has changed it lately.
    const read = reported.filter(({ key }) => taken.readKeys.has(key));
    return (
      isOvertaken(run) ||
      missing.some(
        change =>
          taken.commits.has(change.commit as string) ||
          read.some(other => other !== change && other.commit === change.commit),
      )
    );
  });
}

/** Whether the cache has read a row as a commit has left it, but lacks an earlier commit of the same run. */
function isOvertaken(run: CachedRun): boolean {
  const { reported, taken } = run;
  const at = reported.findIndex(({ key }) => run.lacks(key));
  return (
    at >= 0 && reported.slice(at).some(({ key }) => taken?.readKeys.has(key) && !run.lacks(key))
  );
}
