import * as v from 'valibot';
import { sharedTime } from '../../../kit/time/index.ts';
import { asService } from '../../../kit/transactions.ts';
import type { CallOptions } from '../../../index.ts';
import type { Definition } from '../definition.ts';
import { invalid, QueueError } from '../errors.ts';
import { JOB_COUNT_MAX } from '../limits.ts';
import { JOB_PREFIX, parseRow } from '../rows.ts';
import type { RepeatingJob } from '../types.ts';
import { Occurrences } from './cron.ts';
import { jobSchema, type Job } from './job.ts';

type Declared = Omit<Job, 'doneMs' | 'nextMs' | 'sent'>;

/** Creates or replaces a job. With the same schedule it keeps its place, so every page may set it when it starts. */
export async function putJob(
  { ring, control }: Definition,
  { name, ...declared }: Declared & { readonly name: string },
  options: CallOptions,
): Promise<void> {
  const occurrences = new Occurrences(declared);
  await asService(ring).transaction(async tx => {
    await sharedTime(ring).ready();
    const doneMs = Math.floor(sharedTime(ring).now());
    const nextMs = occurrences.after(doneMs);
    if (nextMs === null) throw invalid(`cron ${JSON.stringify(declared.cron)} never occurs`);
    const rows = tx.partition(control);
    const found = await rows.get(JOB_PREFIX + name);
    if (found === undefined) {
      const { entries } = await rows.range({ prefix: JOB_PREFIX, limit: JOB_COUNT_MAX });
      if (entries.length >= JOB_COUNT_MAX) {
        throw new QueueError('busy', `a queue can have at most ${JOB_COUNT_MAX} repeating jobs`);
      }
    }
    const old = v.is(jobSchema, found) ? found : null;
    const isSame = old?.cron === declared.cron && old.timeZone === declared.timeZone;
    const place = isSame ? old : { doneMs, nextMs, sent: old?.sent ?? [] };
    rows.put(JOB_PREFIX + name, { ...place, ...declared });
  }, options);
}

export async function listJobs(
  { ring, control }: Definition,
  options: CallOptions,
): Promise<RepeatingJob[]> {
  const range = { ...options, prefix: JOB_PREFIX, limit: 1_000 };
  const { entries } = await ring.partition(control).range(range);
  return entries.map(([sortKey, value]) => {
    const { cron, timeZone, catchUp, body, key, nextMs } = parseRow(jobSchema, sortKey, value);
    const name = sortKey.slice(JOB_PREFIX.length);
    return { name, cron, timeZone, catchUp, body, key, nextAtMs: nextMs };
  });
}
