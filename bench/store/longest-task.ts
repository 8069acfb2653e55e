import { setTimeout as sleep } from 'node:timers/promises';
import type { Tab } from '../../scripts/lab/lab.ts';

/** The time of a job, and the longest task of a page meanwhile: by the clock, and by the processor time of its thread. */
export type Timing = {
  readonly ms: number;
  readonly taskMs: number;
  readonly taskProcessorMs: number;
};

/** An event of Chromium's trace; durations are in microseconds. */
type TraceEvent = {
  readonly pid: number;
  readonly tid: number;
  readonly dur?: number;
  readonly tdur?: number;
  readonly args?: { readonly name?: string };
};

/** Tasks are watched for this long after a job, which may have left work behind. */
const AFTER_MS = 3_000;

/** Runs a job that resolves to its own duration, and traces the main threads of all pages of the browser. */
export async function withTasks(tab: Tab, job: () => Promise<number>): Promise<Timing> {
  const session = await tab.page.context().newCDPSession(tab.page);
  const events: TraceEvent[] = [];
  session.on('Tracing.dataCollected', ({ value }) => {
    for (const event of value) events.push(event as unknown as TraceEvent);
  });
  await session.send('Tracing.start', { traceConfig: { includedCategories: ['toplevel'] } });
  const ms = await job();
  await sleep(AFTER_MS);
  const complete = new Promise(resolve => session.once('Tracing.tracingComplete', resolve));
  await session.send('Tracing.end');
  await complete;
  await session.detach();
  const threadOf = ({ pid, tid }: TraceEvent): string => `${pid} ${tid}`;
  const main = new Set(events.filter(({ args }) => args?.name === 'CrRendererMain').map(threadOf));
  const tasks = events.filter(event => main.has(threadOf(event)));
  const most = (name: 'dur' | 'tdur'): number =>
    tasks.reduce((longest, task) => Math.max(longest, task[name] ?? 0), 0) / 1_000;
  if (most('dur') === 0) throw new Error('the trace has no task of a page');
  return { ms, taskMs: most('dur'), taskProcessorMs: most('tdur') };
}
