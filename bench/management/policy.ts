import type { PolicyPatch } from '../../src/services/management/index.ts';

export const LOOPS = [
  'repair',
  'protection',
  'reliability',
  'overload',
  'balance',
  'placement',
  'caching',
  'rejuvenation',
  'upkeep',
] as const;

export type Mode = 'on' | 'off';

/** The policy with all loops off that it does not name. */
export function withOnly(policy: PolicyPatch): PolicyPatch {
  return { ...Object.fromEntries(LOOPS.map(name => [name, { mode: 'off' }])), ...policy };
}

/** The largest value as a multiple of the mean. */
export function spreadOf(loads: readonly number[]): number {
  return (Math.max(...loads) * loads.length) / loads.reduce((sum, load) => sum + load, 0);
}
