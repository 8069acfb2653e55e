import { quantile } from '../quantile.ts';
import { table } from '../table.ts';
import type { Comparison, Figures } from './comparison.ts';
import { LATE_MS } from './in-time.ts';

/** Pages are told the time in steps of this. */
const LEAST_MS = 0.1;

const isRate = (measure: string): boolean => measure.startsWith('writes');

const inWords = (value: number): string =>
  value < 10 ? value.toFixed(1) : Math.round(value).toLocaleString('en-US');

/** The median, and in brackets what a tenth of all is below and above. */
export function cell(measure: string, values: readonly number[]): string {
  if (values.length === 0) return '–';
  const median = quantile(values, 0.5);
  const isLate = isRate(measure) ? median === 0 : median === Infinity;
  if (isLate) return `– (takes more than ${LATE_MS / 1_000} s)`;
  if (!isRate(measure) && quantile(values, 0.9) < LEAST_MS / 2) return `less than ${LEAST_MS} ms`;
  const figure = `${inWords(median)}${isRate(measure) ? '/s' : ' ms'}`;
  if (values.length === 1) return figure;
  const [low, high] = [0.1, 0.9].map(share => quantile(values, share)) as [number, number];
  const most = high === Infinity ? `more than ${inWords(LATE_MS)}` : inWords(high);
  return `${figure} (${inWords(low)}–${most})`;
}

/** Columns are libraries: first what each promises, then the figures of all its rounds. */
export function othersTable(
  { libraries, questions, measures }: Comparison,
  measured: ReadonlyMap<string, readonly Figures[]>,
): string {
  const columns = [...measured].map(([name, rounds]) => ({ library: libraries[name], rounds }));
  return table(
    ['measure', ...columns.map(({ library }) => library?.title ?? '')],
    [
      ...questions.map((question, i) => [
        question,
        ...columns.map(({ library }) => library?.promises[i] ?? ''),
      ]),
      ...Object.entries(measures).map(([measure, name]) => [
        name,
        ...columns.map(({ rounds }) =>
          cell(
            measure,
            rounds.flatMap(figures => figures[measure] ?? []),
          ),
        ),
      ]),
    ],
  );
}
