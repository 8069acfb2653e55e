import {
  FAULT_KINDS,
  runOverlay,
  STORE_FAULT_KINDS,
  type SimulationOptions,
} from '../../../src/simulation/index.ts';
import type { StormReport } from '../../support/storm.ts';

const WORKLOADS = ['append', 'bank', 'set', 'range'] as const;

/** Transactions under all faults. The rings are small, so that most peers own replicas of the keys that they read. */
export function runStorm(
  seed: number,
  options: Pick<SimulationOptions, 'coreOf'> = {},
): StormReport {
  const { found, faults, work, traceHash } = runOverlay({
    seed,
    workload: WORKLOADS[seed % WORKLOADS.length] ?? 'append',
    nodes: 5 + (seed % 3),
    degree: 3 + (seed % 3),
    slotCount: 8,
    durationMs: 5_000,
    faults: [...FAULT_KINDS, ...STORE_FAULT_KINDS],
    hasBlocks: true,
    hasCodec: seed % 5 === 0,
    ...options,
  });
  const { transactionsCommitted: committed = 0 } = work;
  const faultCount = Object.values(faults).reduce((sum, count) => sum + count, 0);
  const violations = found.map(({ text }) => text);
  return { violations, counts: { committed, faults: faultCount }, traceHash };
}
