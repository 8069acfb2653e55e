/** The value that this share of all is below. */
export function quantile(values: readonly number[], share: number): number {
  const sorted = [...values].sort((a, b) => a - b);
  return sorted[Math.min(sorted.length - 1, Math.floor(share * sorted.length))] ?? NaN;
}

export const median = (times: readonly number[]): number => quantile(times, 0.5);

export const sum = (values: readonly number[]): number => values.reduce((a, b) => a + b, 0);

export const mean = (values: readonly number[]): number => sum(values) / values.length;

export const ms = (value: number): string =>
  `${value < 10 ? value.toFixed(1) : Math.round(value)} ms`;

/** The median of some times, and what nearly all are below, for a table. */
export const spread = (times: readonly number[]): string =>
  `${ms(median(times))} (99 %: ${ms(quantile(times, 0.99))})`;

/** The median of some times, and the longest, for a table. */
export const medianAndMost = (times: readonly number[]): string =>
  `${ms(median(times))} (most: ${ms(Math.max(...times))})`;
