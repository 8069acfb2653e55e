import {
  EXCHANGE_ITEMS_MAX,
  type Commit,
  type Exchange,
  type Exchanged,
  type FoundItem,
} from '../lineage-message.ts';
import type { Put } from './records.ts';

/** Bytes of values in one message. A larger commit goes alone. */
const BATCH_BYTES_MAX = 128 * 1024;

/** Fruitless exchanges in a row after which a job ends, and the rest is left for a later one. */
const FAILURE_COUNT_MAX = 3;

/** Work that reads and writes in the other network. It yields each request, and gets the answer. */
export type Job<Result> = Generator<Partial<Exchange>, Result, Exchanged>;

export type Send = (request: Exchange, onAnswer: (answer: Exchanged | null) => void) => void;

/** Runs a job. `onEnd` is called once, also if the job is given up. */
export function runJob(job: Job<void>, send: Send, onEnd: () => void): void {
  let failureCount = 0;
  const next = (step: IteratorResult<Partial<Exchange>, void>): void => {
    if (step.done || failureCount >= FAILURE_COUNT_MAX) return onEnd();
    send({ reads: [], commits: [], conflicts: [], ...step.value }, answer => {
      const { found = [], written = [] } = answer ?? {};
      failureCount = found.some(Boolean) || written.includes(true) ? 0 : failureCount + 1;
      next(job.next({ found, written }));
    });
  };
  next(job.next({ found: [], written: [] }));
}

export function* readAll(keys: Iterable<string>): Job<(key: string) => FoundItem> {
  const items = new Map<string, FoundItem>();
  const left = [...new Set(keys)];
  while (left.length > 0) {
    const reads = left.splice(-EXCHANGE_ITEMS_MAX);
    const { found } = yield { reads };
    for (const [at, key] of reads.entries()) {
      const item = found[at];
      if (item) items.set(key, item);
      else left.push(key);
    }
  }
  return key => items.get(key) ?? { value: null, base: 0, isUnknown: false };
}

/** Sends each commit once, and returns which were written. */
export function* commitAll(
  commits: readonly Commit[],
  conflicts: readonly string[],
): Job<boolean[]> {
  const results: boolean[] = [];
  for (const batch of inBatches(commits, commit => commit)) {
    const { written } = yield {
      commits: batch,
      conflicts: results.length > 0 ? [] : [...conflicts],
    };
    for (const at of batch.keys()) results.push(written[at] === true);
  }
  return results;
}

/** Writes these values in order, whatever the keys have. */
export function* putAll(puts: readonly Put[]): Job<void> {
  const latest = new Map(puts.map(put => [put.key, put]));
  for (const batch of inBatches([...latest.values()], put => [put])) {
    const commits = [batch.map(put => ({ ...put, read: null }))];
    while (!(yield { commits }).written[0]);
  }
}

function inBatches<T>(all: readonly T[], itemsOf: (one: T) => readonly Partial<Put>[]): T[][] {
  const batches: T[][] = [];
  let bytes = 0;
  for (const one of all) {
    const own = itemsOf(one).reduce(
      (sum, { key = '', value }) => sum + key.length + (value?.length ?? 0),
      0,
    );
    const last = batches.at(-1);
    const fits = last && last.length < EXCHANGE_ITEMS_MAX && bytes + own <= BATCH_BYTES_MAX;
    if (fits) last.push(one);
    else batches.push([one]);
    bytes = (fits ? bytes : 0) + own;
  }
  return batches;
}
