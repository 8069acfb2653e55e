import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { continuationOf } from '../../../src/core/peer/continuation.ts';
import {
  SimulatedStore,
  type SimulatedPeer,
  type Simulation,
} from '../../../src/simulation/index.ts';

/** Does what `continueWithout` does in a page: returns the founder of the new network, which runs beside `host`. */
export function goOn(sim: Simulation, host: SimulatedPeer): SimulatedPeer {
  const gathered = sim.await(host, { type: 'gather' }, 60_000);
  if (gathered.type !== 'gathered') throw new Error(`${host.id} cannot continue: ${gathered.type}`);
  const peer = `peer-${String(sim.hosts.size + 1).padStart(4, '0')}` as PeerId;
  const records = continuationOf(
    (['meta', 'items', 'cells', 'transactions'] as const).flatMap(table => [
      ...host.store.rows(table),
    ]),
    { peer, foundedAtMs: Math.floor(sim.nowMs), gathered },
  );
  if (!records) throw new Error(`${host.id} has no place`);
  const next = sim.addPeer({ store: new SimulatedStore({ incarnation: 0, records }) });
  expect(next.id).to.equal(peer);
  const isServing = (): boolean => next.peer?.ring.state.standing === 'member';
  expect(sim.runUntil(isServing, 20_000), 'continues').to.equal(true);
  return next;
}
