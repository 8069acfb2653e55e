import { counted } from '../frame/words.ts';
import { PERIOD_COUNT, type Crowd, type Period } from './crowd.ts';

/** Draws one bar for each period, the newest on the right. Its parts are the shares of the calls that succeeded and failed. */
export function drawCalls(chart: SVGSVGElement, periods: readonly Period[]): void {
  const paths = { succeeded: '', failed: '' };
  for (const [index, { succeeded, failed }] of periods.entries()) {
    if (succeeded + failed === 0) continue;

    const x = PERIOD_COUNT - periods.length + index;
    const top = failed / (succeeded + failed);
    paths.succeeded += `M${x} ${top}h0.8V1h-0.8Z`;
    paths.failed += `M${x} 0h0.8V${top}h-0.8Z`;
  }

  chart.setAttribute('viewBox', `0 0 ${PERIOD_COUNT} 1`);
  for (const [name, path] of Object.entries(paths)) {
    chart.querySelector(`.${name}`)?.setAttribute('d', path);
  }
}

/** The chart as a sentence. */
export function describeCalls({ periods, departureCount }: Crowd): string {
  const succeeded = periods.reduce((sum, period) => sum + period.succeeded, 0);
  const all = periods.reduce((sum, period) => sum + period.failed, succeeded);
  if (all === 0) return 'No call has ended yet.';

  const visits = departureCount > 0 ? ` ${counted(departureCount, 'visit')} ended so far.` : '';
  return `${succeeded} of ${counted(all, 'call')} succeeded.${visits}`;
}
