// Simulates 200 readers of one file, a quarter of which never upload, and prints a row for each case.
import { runCrowd } from './crowd.ts';
import { median } from '../quantile.ts';

const CROWD = { readerCount: 200, pieceCount: 48, freeRiderRatio: 0.25 };
const LINES = { uplinkKbps: 4_000, seedKbps: 16_000 };

const CASES = [
  ['tit-for-tat, run 1', { seed: 1, leaves: true }],
  ['tit-for-tat, run 2', { seed: 2, leaves: true }],
  ['no choking', { seed: 1, leaves: true, isChoking: false }],
  ['tit-for-tat, finished readers stay', { seed: 1, leaves: false }],
] as const;

console.log('| 200 readers | uploaders | free riders | ratio | received twice |');
console.log('| --- | --- | --- | --- | --- |');
for (const [name, options] of CASES) {
  const figures = await runCrowd({ ...CROWD, ...LINES, ...options });
  const [fair, free] = [median(figures.uploaders), median(figures.freeRiders)];
  const times = [fair, free, free / fair].map(time => time.toFixed(2));
  const twice = `${(100 * (figures.receivedCopies - 1)).toFixed(1)} %`;
  console.log(`| ${[name, ...times, twice].join(' | ')} |`);
}
