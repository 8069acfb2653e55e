import type { Random } from './random.ts';

/**
 * How long one message takes, one way, in milliseconds:
 * - `uniform`: evenly between two bounds;
 * - `exponential`: a minimum plus an exponential wait, as in a queue (the mean includes the minimum);
 * - `lognormal`: like round trips on the Internet, half of them below the median;
 * - `pareto`: heavy-tailed; most are near the minimum, a few are very late, none later than `maxMs`.
 */
export type Latency =
  | { readonly type: 'uniform'; readonly minMs: number; readonly maxMs: number }
  | { readonly type: 'exponential'; readonly meanMs: number; readonly minMs: number }
  | { readonly type: 'lognormal'; readonly medianMs: number; readonly sigma: number }
  | {
      readonly type: 'pareto';
      readonly minMs: number;
      readonly shape: number;
      readonly maxMs: number;
    };

/** Draws one delay, in milliseconds. */
export function drawLatency(latency: Latency, random: Random): number {
  switch (latency.type) {
    case 'uniform':
      return random.between(latency.minMs, latency.maxMs);
    case 'exponential':
      return latency.minMs + random.exponential(latency.meanMs - latency.minMs);
    case 'lognormal':
      return latency.medianMs * Math.exp(latency.sigma * random.normal());
    case 'pareto':
      return Math.min(random.pareto(latency.minMs, latency.shape), latency.maxMs);
  }
}

/**
 * Parses a distribution from the command line: `1..20` (uniform), `exponential:MEAN,MIN`, `lognormal:MEDIAN,SIGMA`,
 * `pareto:MIN,SHAPE,MAX`; times in milliseconds. Null for any other text.
 */
export function parseLatency(text: string): Latency | null {
  const range = /^([\d.]+)\.\.([\d.]+)$/.exec(text);
  const [, type, list] = range
    ? ['', 'uniform', `${range[1]},${range[2]}`]
    : (/^([a-z]+):([\d.,]+)$/.exec(text) ?? []);
  const numbers = (list ?? '').split(',').map(Number);
  if (list === undefined || !numbers.every(number => Number.isFinite(number) && number >= 0)) {
    return null;
  }
  const [a = 0, b = 0, c = 0] = numbers;
  if (type === 'uniform' && numbers.length === 2 && a <= b) return { type, minMs: a, maxMs: b };
  if (type === 'exponential' && numbers.length === 2 && b <= a) {
    return { type, meanMs: a, minMs: b };
  }
  if (type === 'lognormal' && numbers.length === 2 && a > 0) return { type, medianMs: a, sigma: b };
  if (type === 'pareto' && numbers.length === 3 && a > 0 && b > 0 && a <= c) {
    return { type, minMs: a, shape: b, maxMs: c };
  }
  return null;
}
