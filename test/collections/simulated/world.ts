import { overlayFaults } from '../../../src/simulation/checkers/checks.ts';
import { HEAL_MS_MAX } from '../../../src/simulation/workloads/overlay-run.ts';
import { replicaFaults } from '../../../src/simulation/checkers/replica-checks.ts';
import type { Simulation } from '../../../src/simulation/world/simulation.ts';
import type { VirtualTime } from './virtual-time.ts';

const LOOK_MS = 1_000;

/** Adds peers, and waits until their ring is whole. */
export async function grow(sim: Simulation, time: VirtualTime, count: number): Promise<void> {
  for (let i = 0; i < count; i++) {
    sim.addPeer();
    await time.run(500);
  }
  await untilWhole(sim, time);
}

/** Runs until the ring is perfect, and all replicas are in place and equal. Rejects when that takes too long. */
export async function untilWhole(sim: Simulation, time: VirtualTime): Promise<void> {
  for (const faultsOf of [overlayFaults, replicaFaults]) {
    for (let waitedMs = 0; faultsOf(sim).length > 0; waitedMs += LOOK_MS) {
      if (waitedMs >= HEAL_MS_MAX) throw new Error(faultsOf(sim).slice(0, 3).join('; '));
      await time.run(LOOK_MS);
    }
  }
}
