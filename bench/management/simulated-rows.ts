import type { CachingSettings, Strategy } from '../../src/services/management/index.ts';
import { ms } from '../quantile.ts';
import type { Mode } from './policy.ts';
import { ratioRow, times, type Row } from './row.ts';
import { runBalance } from './simulated/balance.ts';
import { runCaching } from './simulated/caching.ts';
import { runPlacement } from './simulated/placement.ts';
import { runProtection } from './simulated/protection.ts';
import { runReliability } from './simulated/reliability.ts';
import { runRepair } from './simulated/repair.ts';
import { runUpkeep } from './simulated/upkeep.ts';

const seed = 1;

async function offAndOn<Result>(run: (mode: Mode) => Promise<Result>): Promise<[Result, Result]> {
  return [await run('off'), await run('on')];
}

async function balance(tabCount: number): Promise<Row[]> {
  const [off, on] = await offAndOn(mode => {
    const spans =
      mode === 'on' ? { moveMs: 180_000, restMs: 600_000 } : { moveMs: 10_000, restMs: 0 };
    return runBalance({ seed, mode, tabCount, slotCount: 64, keyCount: 1_000, ...spans });
  });
  return [
    {
      line: `Balance: largest share after half of ${tabCount} tabs have left`,
      off: times(off.spread),
      on: `${times(on.spread)} after ${on.moveCount} moves; ${on.lateMoveCount} in the next ten minutes; ${on.failedCount} failed writes`,
      target: '≤ 1.5 × the mean; then no move; no failed write',
      isMet: on.spread <= 1.5 && on.lateMoveCount + on.failedCount === 0,
    },
  ];
}

async function reliability(): Promise<Row[]> {
  const [off, on] = await offAndOn(mode =>
    runReliability({ seed, mode, learnMs: 80_000, measureMs: 24_000 }),
  );
  const line = 'Reliability: 90th percentile of `put` while two of eight tabs pause 3 s in every 8';
  return [ratioRow(line, { off: off.p90Ms, on: on.p90Ms, ratioMax: 0.2 }, ms)];
}

async function protection(): Promise<Row[]> {
  const flood = { tabCount: 5, broadcastsPerSecond: 1_200, learnMs: 8_000, measureMs: 3_000 };
  const [off, on] = await offAndOn(mode => runProtection({ seed, mode, ...flood }));
  const format = ({ p90Ms, quietMs }: typeof on): string =>
    `${ms(p90Ms)} (${times(p90Ms / quietMs)} quiet)`;
  const isMet = on.p90Ms <= 1.5 * on.quietMs && on.honestLimitedCount === 0;
  const line = 'Protection: 90th percentile of `put` beside 1,200 broadcasts a second';
  return [{ line, off: format(off), on: format(on), target: '≤ 1.5 × quiet', isMet }];
}

async function caching(): Promise<Row[]> {
  const run = (policy: Partial<CachingSettings> | null) =>
    runCaching({ seed, policy, phaseCount: 3, phaseMs: 60_000 });
  const { cost: baseCost } = await run(null);
  const costOf = async (policy: Partial<CachingSettings>): Promise<number> =>
    (await run(policy)).cost - baseCost;
  const on = await costOf({});
  const bestOf = async <T>(
    variants: readonly T[],
    policyOf: (variant: T) => Partial<CachingSettings>,
  ): Promise<[T, number]> => {
    const costs: [T, number][] = [];
    for (const variant of variants) costs.push([variant, await costOf(policyOf(variant))]);
    return costs.sort((a, b) => a[1] - b[1])[0]!;
  };
  const strategies: Strategy[] = ['read', 'keep-1s', 'keep-10s', 'keep-60s', 'observe'];
  const [strategy, single] = await bestOf(strategies, one => ({ strategies: [one] }));
  const [length, fixed] = await bestOf([16, 64, 256, 1_024], one => ({ traceLengths: [one] }));
  const format = (cost: number): string => Math.round(cost).toLocaleString('en');
  return [
    ratioRow(
      `Caching: cost, against the best single strategy (${strategy})`,
      { off: single, on, ratioMax: 0.7 },
      format,
    ),
    ratioRow(
      `Caching: cost, against the best fixed trace length (${length})`,
      { off: fixed, on, ratioMax: 1.1 },
      format,
    ),
  ];
}

async function placement(): Promise<Row[]> {
  const [off, on] = await offAndOn(mode => runPlacement({ seed, mode, forMs: 60_000 }));
  const line = 'Placement: mean time of a call from another region, 80 ms away';
  return [ratioRow(line, { off: off.meanMs, on: on.meanMs, ratioMax: 0.75 }, ms)];
}

async function repair(): Promise<Row[]> {
  const [off, on] = await offAndOn(mode => runRepair({ seed, mode, forMs: 180_000 }));
  const format = ({ failedCount, orderCount, faults }: typeof on): string =>
    `${failedCount} of ${orderCount}; ${faults.length} differences left`;
  const isMet = on.failedCount <= 0.1 * off.failedCount && on.faults.length === 0;
  const line = 'Repair: failed orders in three minutes after a kill and a sick part';
  return [{ line, off: format(off), on: format(on), target: '≤ 0.1 × off; no difference', isMet }];
}

async function upkeep(): Promise<Row[]> {
  const [off, on] = await offAndOn(mode =>
    runUpkeep({ seed, mode, tabCount: 8, measureMs: 60_000 }),
  );
  const rates = { off: off.messagesPerSecond, on: on.messagesPerSecond, ratioMax: 0.5 };
  return [
    ratioRow('Upkeep: messages a second of eight tabs at rest', rates, rate => rate.toFixed(0)),
  ];
}

export const SIMULATED_LINES = {
  smallBalance: () => balance(12),
  largeBalance: () => balance(32),
  reliability,
  protection,
  caching,
  placement,
  repair,
  upkeep,
};
