/**
 * `npm test -- --long` runs simulated scenarios with all of their seeds, and the tests of real tabs at
 * the size that is promised; what they check is the same.
 */
export const isLong = process.env['TABRING_LONG'] === '1';

/**
 * Marks a test or a suite as long, in any runner: `long(it)('…', …)`. It runs with `--long`, and is reported as
 * skipped otherwise.
 */
export function long<Declare extends { readonly skip: unknown }>(declare: Declare): Declare {
  return isLong ? declare : (declare.skip as Declare);
}

/**
 * Arbitrary cases of a scenario: with `--long` all of them, else the first third, at most two. A fault that a seed has
 * found gets a scripted test and a mutant, because any change of the schedule can move the seed past it.
 */
export function sample<T>(all: readonly T[]): readonly T[] {
  return isLong ? all : all.slice(0, Math.min(2, Math.ceil(all.length / 3)));
}

/** The seeds 1 to `count` with `--long`, else the first. */
export function seedsTo(count: number): readonly number[] {
  return isLong ? Array.from({ length: count }, (_, i) => i + 1) : [1];
}

/** Tabs of each of two releases on one ring. */
export const MIXED = isLong ? { tabCount: 4, busyMs: 60_000 } : { tabCount: 2, busyMs: 8_000 };

/** Tabs of a scenario that shows the same with few as with many. */
export const TAB_COUNT = isLong ? 8 : 4;

export const KEY_COUNT = isLong ? 1_000 : 200;

export const BANK = isLong
  ? { tabCount: 8, busyMs: 120_000, killCount: 12 }
  : // As many as two cores carry with room to spare: more only wait for each other.
    { tabCount: 4, busyMs: 12_000, killCount: 2 };

/**
 * The turnover of real browsers. The long form takes ten minutes, with visits of 160 seconds and the default role. The
 * short one has no time for a minute of probation.
 */
export const CROWD = isLong
  ? { departureCount: 30, turnMs: 20_000, role: 'auto' }
  : { departureCount: 3, turnMs: 0, role: 'member' };
