import type { BenchOptions } from '../options.ts';
import { median, quantile, sum } from '../quantile.ts';
import { table, tell, whole } from '../table.ts';
import { runLife, type Life, type LifeOptions } from './life.ts';

const MINUTE_MS = 60_000;

/** Above this size the placement of a crowd is spread. */
const COMPACT_SIZE_MAX = 256;

/** In compact placement all slots have the same owners, so one stands for all. In spread placement each can be lost alone. */
function defaultSlotCount(size: number): number {
  return size > COMPACT_SIZE_MAX ? 16 : 1;
}

/** The processor time grows faster than the size, so larger crowds run for a shorter time. */
function defaultMinutes(size: number): number {
  if (size > 100) return 30;
  return size > 10 ? 120 : 1_200;
}

/** Runs crowds for `forMs` in all. After a block, a new crowd with the next seed takes the remaining time. */
function runLives(options: LifeOptions): Life[] {
  const lives: Life[] = [];
  let leftMs = options.forMs;

  for (let seed = options.seed; leftMs > 0; seed++) {
    const life = runLife({ ...options, seed, forMs: leftMs });
    lives.push(life);
    // A crowd that is blocked at once must use up some time too, or the loop might not end.
    leftMs -= Math.max(life.livedMs, MINUTE_MS);

    const crowd = `${options.size} browsers, ${options.degree} replicas, seed ${seed}`;
    const outcome = life.isBlocked ? 'blocked after' : 'no block in';
    tell(`${crowd}: ${outcome} ${(life.livedMs / MINUTE_MS).toFixed(1)} minutes`);
  }
  return lives;
}

function describeRepairs(timesMs: readonly number[]): string {
  if (timesMs.length === 0) return '';
  const seconds = (ms: number): string => `${(ms / 1_000).toFixed(1)} s`;
  return `${seconds(median(timesMs))} (90 %: ${seconds(quantile(timesMs, 0.9))})`;
}

export function measure({ turnover, seed }: Pick<BenchOptions, 'turnover' | 'seed'>): string {
  const rows: (string | number)[][] = [];
  for (const size of turnover.sizes) {
    const slotCount = turnover.slotCount ?? defaultSlotCount(size);
    const forMs = (turnover.minutes ?? defaultMinutes(size)) * MINUTE_MS;

    for (const degree of turnover.degrees) {
      const lives = runLives({ seed, size, degree, slotCount, forMs });
      const crashesMs = lives.flatMap(({ repairsMs }) => repairsMs.crash);
      const closesMs = lives.flatMap(({ repairsMs }) => repairsMs.close);
      rows.push([
        size,
        degree,
        whole(sum(lives.map(({ livedMs }) => livedMs)) / MINUTE_MS),
        whole(crashesMs.length + closesMs.length),
        describeRepairs(crashesMs),
        describeRepairs(closesMs),
        lives.filter(({ isBlocked }) => isBlocked).length,
      ]);
    }
  }

  const head = ['browsers', 'replicas', 'minutes', 'repairs', 'after a crash', 'after a close'];
  return table([...head, 'blocks'], rows);
}
