import { html, svg, type TemplateResult } from 'lit';
import { formatNumber } from '../../loop/record.ts';
import { clamp } from '../../loop/rules.ts';
import type { LoopStatus } from '../../loop/status.ts';

const WINDOW_MS = 60_000;
const WIDTH = 300;
const HEIGHT = 50;
const MARGIN = 4;

/** The goal in words, such as "at most 50". */
export function describeGoal({ min, max }: LoopStatus['goal']): string {
  if (min === undefined) return max === undefined ? 'any value' : `at most ${formatNumber(max)}`;
  if (max === undefined) return `at least ${formatNumber(min)}`;
  return `${formatNumber(min)} to ${formatNumber(max)}`;
}

/** The last minute of a loop: its value against the band, and a mark for each decision. */
export function renderChart({ samples, goal, journal }: LoopStatus, nowMs: number): TemplateResult {
  const startMs = nowMs - WINDOW_MS;
  // A sample holds until the next one, so the last one before the window is drawn too.
  const shown = samples.filter((_, at) => (samples[at + 1]?.atMs ?? Infinity) > startMs);
  const bounds = [goal.min, goal.max].filter(bound => bound !== undefined);
  const values = [...shown.map(({ value }) => value), ...bounds];
  const least = Math.min(...values, ...(goal.min === undefined ? [0] : []));
  const span = Math.max(...values, least) - least || 1;
  const x = (atMs: number): number => clamp(((atMs - startMs) / WINDOW_MS) * WIDTH, 0, WIDTH);
  const y = (value: number): number =>
    HEIGHT - MARGIN - ((value - least) / span) * (HEIGHT - 3 * MARGIN);
  const top = goal.max === undefined ? 0 : y(goal.max);
  const bottom = goal.min === undefined ? HEIGHT : y(goal.min);
  const steps = shown.map(
    ({ atMs, value }, at) => `${at === 0 ? `M${x(atMs)} ` : `H${x(atMs)}V`}${y(value)}`,
  );
  const marks = journal
    .filter(({ atMs }) => atMs > startMs)
    .map(({ atMs, kind }) => svg`<path class="mark ${kind}" d="M${x(atMs)} 0V${HEIGHT}" />`);
  return html`<svg viewBox="0 0 ${WIDTH} ${HEIGHT}" preserveAspectRatio="none" aria-hidden="true">
    <rect class="band" x="0" y=${top} width=${WIDTH} height=${Math.max(1, bottom - top)} />
    ${marks}
    <path class="value" d=${steps.length > 0 ? `${steps.join('')}H${WIDTH}` : ''} />
  </svg>`;
}
