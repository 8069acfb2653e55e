import { overlayFaults } from '../../../../src/simulation/checkers/checks.ts';
import { HEAL_MS_MAX } from '../../../../src/simulation/verify/workloads/overlay-run.ts';
import { replicaFaults } from '../../../../src/simulation/checkers/replica-checks.ts';
import type { Simulation } from '../../../../src/simulation/world/simulation.ts';

const LOOK_MS = 1_000;

export const JOIN = { network: 'simulated', role: 'member', timeoutMs: HEAL_MS_MAX } as const;

/** Runs until the ring is perfect, and all replicas are in place and equal. Rejects when that takes too long. */
export async function untilWhole(sim: Simulation): Promise<void> {
  for (const faultsOf of [overlayFaults, replicaFaults]) {
    for (let waitedMs = 0; faultsOf(sim).length > 0; waitedMs += LOOK_MS) {
      if (waitedMs >= HEAL_MS_MAX) throw new Error(faultsOf(sim).slice(0, 3).join('; '));
      await sim.sleep(LOOK_MS);
    }
  }
}
