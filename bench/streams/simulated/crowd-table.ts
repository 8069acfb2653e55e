import { median } from '../../quantile.ts';
import { table } from '../../tables.ts';
import type { CrowdResult } from './crowd.ts';

const percent = (share: number): string => `${(100 * share).toFixed(2)} %`;
const ratio = (value: number): string => value.toFixed(2);

/** A row for each figure of the runs, with its target. */
export function crowdTable(results: readonly CrowdResult[]): string {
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
