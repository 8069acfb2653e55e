import { median } from '../quantile.ts';
import { table } from '../table.ts';
import { runCrowd } from './crowd.ts';

const CROWD = { readerCount: 200, pieceCount: 48, freeRiderRatio: 0.25 };
const LINES = { uplinkKbps: 4_000, seedKbps: 16_000 };

const CASES = [
  ['tit-for-tat, run 1', { seed: 1, leaves: true }],
  ['tit-for-tat, run 2', { seed: 2, leaves: true }],
  ['no choking', { seed: 1, leaves: true, isChoking: false }],
  ['tit-for-tat, finished readers stay', { seed: 1, leaves: false }],
] as const;

/** Simulates 200 readers of one file, a quarter of which never upload. Returns a Markdown table. */
export async function measureFreeRiders(crowd = CROWD): Promise<string> {
  const rows: string[][] = [];
  for (const [name, options] of CASES) {
    const figures = await runCrowd({ ...crowd, ...LINES, ...options });
    const [fair, free] = [median(figures.uploaders), median(figures.freeRiders)];
    const times = [fair, free, free / fair].map(time => time.toFixed(2));
    rows.push([name, ...times, `${(100 * (figures.receivedCopies - 1)).toFixed(1)} %`]);
  }
  return table(
    [`${crowd.readerCount} readers`, 'uploaders', 'free riders', 'ratio', 'received twice'],
    rows,
  );
}
