import type { BenchOptions } from '../../options.ts';
import { median } from '../../quantile.ts';
import { table } from '../../table.ts';
import { missedTargets, runCrowd, runSteady, type CrowdResult } from './crowd.ts';

const percent = (share: number): string => `${(100 * share).toFixed(2)} %`;
const ratio = (value: number): string => value.toFixed(2);

const STEADY_PERIODS_MS = [30_000, 30_000, 30_000, 30_000];

/** Prints a line of JSON for each seed, and returns the table. A missed target sets the exit code. */
export function measureRelayTree({
  seed: first,
  count,
  viewers,
  isSteady,
}: BenchOptions): string | null {
  const results: CrowdResult[] = [];
  for (let seed = first; seed < first + count; seed++) {
    if (isSteady) {
      console.log(JSON.stringify({ seed, changes: runSteady(seed, viewers, STEADY_PERIODS_MS) }));
      continue;
    }
    const result = runCrowd(seed, viewers);
    const missed = missedTargets(result);
    if (missed.length > 0) process.exitCode = 1;
    console.log(JSON.stringify({ seed, ...result, missed }));
    results.push(result);
  }
  return isSteady ? null : crowdTable(results);
}

/** A row for each figure of the runs, with its target. */
function crowdTable(results: readonly CrowdResult[]): string {
  const row = (name: string, key: keyof CrowdResult, write: (value: number) => string) => {
    const values = results.map(result => result[key]);
    return [name, ...[Math.min(...values), median(values), Math.max(...values)].map(write)];
  };
  return table(
    [`${results.length} seeds`, 'lowest', 'median', 'highest', 'target'],
    [
      [...row('not playing 10 s after all have joined', 'missingAfterJoin', String), '0'],
      [...row('churn: base frames within 1 s', 'baseInTime', percent), '≥ 98 %'],
      [...row('churn: viewers under 1 s', 'viewersInTime', percent), '≥ 95 %'],
      [...row('churn: depth / best possible, mean', 'depthRatio', ratio), '≤ 2'],
      [...row('churn: depth / best possible, worst second', 'depthRatioMax', ratio), '≤ 2'],
      [...row('not playing 5 s after half have left', 'missingAfterExodus', String), '0'],
      [...row('upload over 5 s / allowed', 'uploadRatioMax', ratio), '≤ 1'],
      [...row('longest queue, ms', 'queuedMsMax', ms => ms.toFixed(0)), '≤ 2,000'],
    ],
  );
}
