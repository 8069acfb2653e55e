import { COMPACT_MEMBERS_MAX } from '../../src/core/ring/placement-choice.ts';
import type { BenchOptions } from '../options.ts';
import { median, quantile, sum } from '../quantile.ts';
import { table, tell, whole } from '../table.ts';
import { runLife, type Life, type LifeOptions } from './life.ts';

const MINUTE_MS = 60_000;

/** The first minutes of a crowd, and the largest size for which they are run many times. */
const START_MS = 5 * MINUTE_MS;
const START_SIZE_MAX = 10;

type Crowd = Omit<LifeOptions, 'forMs'>;

/** In compact placement all slots have the same owners, so one stands for all. In spread placement each can be lost alone. */
function defaultSlotCount(size: number): number {
  return size > COMPACT_MEMBERS_MAX ? 16 : 1;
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
    const life = runAndTell({ ...options, seed, forMs: leftMs });
    lives.push(life);
    // A crowd that is blocked at once must use up some time too, or the loop might not end.
    leftMs -= Math.max(life.livedMs, MINUTE_MS);
  }
  return lives;
}

/** Runs the first minutes of `count` crowds, in which most people are still on probation. */
function runStarts(crowd: Crowd, count: number): Life[] {
  return Array.from({ length: count }, (_, i) =>
    runAndTell({ ...crowd, seed: crowd.seed + i, forMs: START_MS }),
  );
}

function runAndTell(options: LifeOptions): Life {
  const life = runLife(options);
  const crowd = `${options.size} browsers, ${options.degree} replicas, seed ${options.seed}`;
  const outcome = life.isBlocked ? 'blocked after' : 'no block in';
  tell(`${crowd}: ${outcome} ${(life.livedMs / MINUTE_MS).toFixed(1)} minutes`);
  return life;
}

function rowOf({ size, degree }: Crowd, lives: readonly Life[]): (string | number)[] {
  const crashesMs = lives.flatMap(({ repairsMs }) => repairsMs.crash);
  const closesMs = lives.flatMap(({ repairsMs }) => repairsMs.close);
  return [
    size,
    degree,
    lives.length,
    whole(sum(lives.map(({ livedMs }) => livedMs)) / MINUTE_MS),
    whole(crashesMs.length + closesMs.length),
    describeRepairs(crashesMs),
    describeRepairs(closesMs),
    lives.filter(({ isBlocked }) => isBlocked).length,
  ];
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
      const crowd = { seed, size, degree, slotCount };
      if (forMs > 0) rows.push(rowOf(crowd, runLives({ ...crowd, forMs })));
      if (turnover.startCount > 0 && size <= START_SIZE_MAX) {
        rows.push(rowOf(crowd, runStarts(crowd, turnover.startCount)));
      }
    }
  }

  const head = [
    'browsers',
    'replicas',
    'crowds',
    'minutes',
    'repairs',
    'after a crash',
    'after a close',
  ];
  return table([...head, 'blocks'], rows);
}
