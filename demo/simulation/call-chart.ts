import { counted } from '../frame/words.ts';
import { KEPT_MS, type Call, type Crowd } from './crowd.ts';

/** Each bar has the calls that began in a period of this length. */
const PERIOD_MS = 2_000;
const PERIOD_COUNT = KEPT_MS / PERIOD_MS;
/** A call that waits for longer than this hangs. */
const HANG_MS = 1_000;

/** The parts of a bar, from its top. */
const OUTCOMES = ['failed', 'hung', 'succeeded'] as const;

type Outcome = (typeof OUTCOMES)[number];

/** Draws one bar for each period, the newest on the right. Its parts are the shares of the outcomes. */
export function drawCalls(chart: SVGSVGElement, { calls }: Crowd, nowMs: number): void {
  const periods = Map.groupBy(calls, ({ startMs }) => Math.floor(startMs / PERIOD_MS));
  const firstPeriod = Math.floor(nowMs / PERIOD_MS) - PERIOD_COUNT + 1;

  const paths = { failed: '', hung: '', succeeded: '' };
  for (const [period, itsCalls] of periods) {
    const counts = countOutcomes(itsCalls, nowMs);

    let top = 0;
    for (const outcome of OUTCOMES.filter(each => counts[each] > 0)) {
      const height = counts[outcome] / counts.all;
      paths[outcome] += `M${period - firstPeriod} ${top}h0.8v${height}h-0.8Z`;
      top += height;
    }
  }

  chart.setAttribute('viewBox', `0 0 ${PERIOD_COUNT} 1`);
  for (const outcome of OUTCOMES) {
    chart.querySelector(`.${outcome}`)?.setAttribute('d', paths[outcome]);
  }
}

/** The chart as a sentence. */
export function describeCalls({ calls, departureCount }: Crowd, nowMs: number): string {
  const { all, succeeded, hung, failed } = countOutcomes(calls, nowMs);
  if (all === 0) return 'No call has ended yet.';

  const outcomes = `${succeeded} succeeded at once, ${hung} hung, and ${failed} failed`;
  const visits = departureCount > 0 ? ` ${counted(departureCount, 'visit')} ended so far.` : '';
  return `Of ${counted(all, 'call')}, ${outcomes}.${visits}`;
}

/** A call counts as hung while it still waits, since it fails only after ten seconds. A younger one does not count yet. */
function countOutcomes(calls: readonly Call[], nowMs: number): Record<Outcome | 'all', number> {
  const counts = { failed: 0, hung: 0, succeeded: 0 };
  for (const { startMs, end } of calls) {
    const waitedMs = (end?.atMs ?? nowMs) - startMs;

    if (end && !end.hasSucceeded) counts.failed += 1;
    else if (waitedMs > HANG_MS) counts.hung += 1;
    else if (end) counts.succeeded += 1;
  }

  return { ...counts, all: counts.failed + counts.hung + counts.succeeded };
}
