import type { PeerId } from '../src/core/kernel/machine.ts';
import type { PeerMessage } from '../src/core/peer/protocol.ts';
import { cellFaults } from '../scripts/lab/simulation/replica-checks.ts';
import { ringFaults } from '../scripts/lab/simulation/checks.ts';
import type { SimulatedNetwork } from '../src/simulation/world/network.ts';
import { Simulation } from '../src/simulation/world/simulation.ts';

/* The simulated ring on which commits are measured. */

export const DELAY_MS = 50;
export const EXACT: SimulatedNetwork = {
  latency: { type: 'uniform', minMs: DELAY_MS, maxMs: DELAY_MS },
};
export const PATIENCE_MS = 60_000;
const SLOT_COUNT = 256;

/** Transactions of each kind: what they need to be forgotten is told with the next ones. */
export const COST_COUNT = 40;

/** No comparisons in the background while something is measured. */
const QUIET = { replicas: { repairMs: 10_000_000 } };

export type Setting = { readonly nodes: number; readonly seed: number };

export function grown(
  { nodes, seed }: Setting,
  options: { readonly network?: SimulatedNetwork; readonly hasCodec?: boolean } = {},
): Simulation {
  const { network, hasCodec = false } = options;
  const sim = new Simulation({
    seed,
    degree: 4, // As in the model of two-phase commit.
    slotCount: SLOT_COUNT,
    hasCodec,
    config: QUIET,
    writeMsMax: 0,
    ...(network && { network }),
  });
  for (let i = 0; i < nodes; i++) {
    sim.addPeer();
    sim.run(500);
  }
  const isSettled = () =>
    sim.memberCount === nodes && ringFaults(sim).length + cellFaults(sim).length === 0;
  for (let ms = 0; !isSettled(); ms += 100) {
    if (ms > PATIENCE_MS) throw new Error(`the ring of ${nodes} does not settle (seed ${seed})`);
    sim.run(100);
  }
  return sim;
}

/** Keys of one slot, or each of a slot with other owners than the one before. */
export function keysFor(sim: Simulation, count: number, isTogether: boolean): string[] {
  const keeper = sim.members[0]?.peer?.keeper;
  if (!keeper) throw new Error('nobody is there');
  const { placement } = keeper;
  const keys: string[] = [];
  const slots = new Set<number>();
  for (let i = 0; keys.length < count; i++) {
    const slot = placement.slotOf(`key ${i}`);
    const isFit = isTogether ? slots.size === 0 || slots.has(slot) : !slots.has(slot);
    if (!isFit) continue;
    slots.add(slot);
    keys.push(`key ${i}`);
  }
  return keys;
}

export function ownersOf(sim: Simulation, key: string): number[] {
  const numbers = new Map(sim.members.map((host, i) => [host.id, i]));
  for (const { peer } of sim.members) {
    const slot = peer?.keeper?.placement.slotOf(key) ?? 0;
    const known = peer?.keeper?.slot(slot);
    if (known && known.cells.size > 0) return known.view.owners.map(id => numbers.get(id) ?? -1);
  }
  throw new Error(`nobody owns "${key}"`);
}

export function isOfCommit(message: PeerMessage): boolean {
  const isRouted = message.type === 'route.forward' || message.type === 'route.answer';
  return isRouted && message.payload.type.startsWith('transaction.');
}

/**
 * The number of a member that is none of these owners: what it says to itself would cost nothing. With links to all of
 * them, if there is such a peer: what is said by way of others takes longer.
 */
export function managerFor(sim: Simulation, owners: readonly (readonly number[])[]): number {
  const strangers = sim.members.flatMap((_, i) => (owners.some(of => of.includes(i)) ? [] : [i]));
  const isLinked = (i: number): boolean =>
    owners
      .flat()
      .every(owner => sim.members[i]?.peer?.links.isOpen(sim.members[owner]?.id ?? ('' as PeerId)));
  return strangers.find(isLinked) ?? strangers[0] ?? 0;
}
