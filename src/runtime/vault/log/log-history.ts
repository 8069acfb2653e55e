import * as v from 'valibot';
import type { Change } from '../../../core/kernel/machine.ts';
import { count, parserOf } from '../../../core/kernel/schema.ts';
import type { Mark, Note } from '../frames.ts';
import type { Log } from './read-log.ts';

/**
 * By the id of a run, the number of its last record that a log contains. A run ends with its connection, so its records
 * are one sequence in all copies of the log, also after a folder was put back.
 */
export type History = ReadonlyMap<string, number>;

/** The key in the table `meta` with the history of the logs from which this generation was made. */
const SOURCES_KEY = 'sources';

/** The key in the table `meta` with the earlier generations that had more runs than they listed. */
const UNLISTED_KEY = 'unlisted';

/** A browser that has missed more runs than this can only compare the numbers of records. */
export const RUN_COUNT_MAX = 1_000;

/** A copy that is older than so many runs is compared without a common state. */
const SOURCE_COUNT_MAX = 2_000;

const parseSources = parserOf(v.array(v.tuple([v.string(), count])));

export function sourcesOf({ content }: Log): History {
  return new Map(parseSources(content.get('meta', SOURCES_KEY)) ?? []);
}

/** The runs of this generation, the oldest first. */
export function runsOf({ content }: Log): [id: string, last: number][] {
  const runs = content.runs();
  return runs.map(({ id }, at) => [id, (runs[at + 1]?.first ?? content.last + 1) - 1]);
}

export function historyOf(log: Log): History {
  return new Map([...sourcesOf(log), ...runsOf(log)]);
}

/** The record for a generation that contains all these. */
export function sourcesRecord(histories: readonly History[]): Change {
  const all = new Map<string, number>();
  // Each history keeps its own latest runs.
  const latest = histories.flatMap(one => [...one].slice(-SOURCE_COUNT_MAX / histories.length));
  for (const [run, last] of latest) all.set(run, Math.max(last, all.get(run) ?? 0));
  return { table: 'meta', key: SOURCES_KEY, value: [...all] };
}

/** By the peer of a generation, the first record whose run is listed. Generations that list all their runs are left out. */
function unlistedOf({ content, head }: Log): Map<string, number> {
  const unlisted = new Map(parseSources(content.get('meta', UNLISTED_KEY)));
  const runs = content.runs();
  return head.incarnation > runs.length ? unlisted.set(head.peer, runs[0]?.first ?? 0) : unlisted;
}

/** The record for a generation that continues this log. */
export function unlistedRecord(log: Log): Change {
  return { table: 'meta', key: UNLISTED_KEY, value: [...unlistedOf(log)].slice(-RUN_COUNT_MAX) };
}

/** Whether `log` has forgotten so many runs that nothing shows where `other` has parted from it. */
export function isBeyond(log: Log, other: Log): boolean {
  const known = historyOf(log);
  return known.size >= RUN_COUNT_MAX && ![...historyOf(other).keys()].some(run => known.has(run));
}

/** Whether `log` has every write of `other`. */
export function contains(log: Log, other: Log): boolean {
  const [run = '', last = 0] = runsOf(other).at(-1) ?? [];
  const known = historyOf(log).get(run);
  return known === undefined ? last < (unlistedOf(log).get(other.head.peer) ?? 0) : known >= last;
}

/** Whether `log` is a later generation that was made from a log with this record. */
export function succeeds(log: Log, { generation, run, number }: Mark): boolean {
  return log.head.generation > generation && (sourcesOf(log).get(run) ?? -1) >= number;
}

/** The number of the last record of `log` whose state `other` contains too; null if there is none. */
export function lastCommonRecord(log: Log, other: Log): number | null {
  const known = historyOf(other);
  const runs = runsOf(log);
  const sources = sourcesOf(log);
  const [run, last = 0] = runs.findLast(([id]) => known.has(id)) ?? [];
  if (run !== undefined) return Math.min(last, known.get(run) ?? 0);
  // The first run of a mended generation has only written down its sources.
  const hasFirstRun = log.head.incarnation === runs.length;
  const hasSources = [...sources].every(([id, number]) => (known.get(id) ?? -1) >= number);
  return sources.size > 0 && hasSources && hasFirstRun ? (runs[0]?.[1] ?? null) : null;
}

/** Whether `base` has all that the two have in common. An older state would bring back what one of them has deleted. */
export function isLatestCommon(base: Log, logs: readonly [Log, Log]): boolean {
  const known = historyOf(base);
  const ours = historyOf(logs[0]);
  const theirs = historyOf(logs[1]);
  return [...ours].every(
    ([run, last]) => Math.min(last, theirs.get(run) ?? 0) <= (known.get(run) ?? 0),
  );
}

/** Whether the log is another one, or its run has begun before a record that this browser has seen of another run. */
export function contradicts(
  { mark, runFirst }: NonNullable<Note['log']>,
  seen: Mark | null,
): boolean {
  if (seen?.peer !== mark.peer) return seen !== null;
  return seen.run !== mark.run && seen.number >= runFirst;
}
