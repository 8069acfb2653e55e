import type { PeerMessage } from '../../src/core/peer/protocol.ts';
import type { Tabring } from '../../src/index.ts';
import type { Simulation } from '../../src/simulation/index.ts';
import type { StormReport } from '../support/storm.ts';
import { untilWhole, World } from '../support/world.ts';
import { Bank } from './bank.ts';

/*
 * Runs one backup during transfers, again and again. Each run disturbs one peer in one way, at one message of the
 * backup. The messages are those of the fence, the release and the first pages, with their answers.
 */

type Scene = { readonly sim: Simulation; readonly ring: Tabring; readonly other: Tabring };

const EVENTS: Readonly<Record<string, (scene: Scene) => unknown>> = {
  goodbye: ({ sim, ring }) => sim.close(ring),
  // Half of the cells say goodbye, so the other half chooses the next view.
  'two goodbyes': ({ sim, ring, other }) => [ring, other].forEach(one => sim.close(one)),
  crash: ({ sim, ring }) => sim.crash(ring),
  reload: ({ sim, ring }) => sim.reload(ring),
  // These change the views of all slots: by one cell, and by a majority.
  leave: ({ ring }) => ring.leave(),
  'always-on': ({ ring }) => ring.setRole('always-on'),
  'short pause': ({ sim, ring }) => sim.pause(ring, 300),
  'pause beyond the fence': ({ sim, ring }) => sim.pause(ring, 1_200),
};

const PEER_COUNT = 5;
const MESSAGE_COUNT = 18;
const NETWORK = { latency: { type: 'uniform', minMs: 2, maxMs: 40 } } as const;

export const CASE_COUNT = Object.keys(EVENTS).length * PEER_COUNT * MESSAGE_COUNT;

/** Runs the case with this number, from 1. After `CASE_COUNT` the cases repeat with other delays. */
export async function explore(number: number): Promise<StormReport> {
  const events = Object.entries(EVENTS);
  const [name, befall] = events[number % events.length]!;
  const victim = Math.floor(number / events.length) % PEER_COUNT;
  const step = Math.floor(number / events.length / PEER_COUNT) % MESSAGE_COUNT;
  const config = { replicas: { portionBytes: 512, quietMs: 0 } };
  const world = new World({ seed: number, slotCount: 2, network: NETWORK, config });
  const { sim } = world;
  const bank = new Bank(6, sim.random.fork());
  let didBefall = false;

  async function run(): Promise<void> {
    const rings = await world.joinAll(PEER_COUNT);
    await untilWhole(sim);
    const [coordinator] = rings;
    const scene = { sim, ring: rings[victim]!, other: rings[(victim + 1) % PEER_COUNT]! };
    await bank.open(coordinator);
    let count = 0;
    sim.onSend.push((_, message) => {
      if (!isOfSnapshot(message) || count++ !== step) return;
      didBefall = true;
      sim.after(0, () => void befall(scene));
    });
    const over = new AbortController();
    const transfer = async (ring: Tabring): Promise<void> => {
      while (!over.signal.aborted && ring.status !== 'left') await bank.transfer(ring);
    };
    const writers = rings.map(ring => sim.whileOpen(ring, transfer(ring)));
    await sim.sleep(300);
    await sim.whileOpen(coordinator, bank.check(coordinator, 5_000)).finally(() => over.abort());
    await Promise.all(writers);
  }

  const violations: string[] = [];
  await sim.drive(run).catch((error: unknown) => {
    violations.push(`${name} of peer ${victim} at message ${step}: ${String(error)}`);
  });
  const counts = { ...bank.counts, faults: Number(didBefall) };
  return { violations, counts, traceHash: sim.traceHash };
}

function isOfSnapshot(message: PeerMessage): boolean {
  return 'payload' in message && message.payload.type.startsWith('snapshot.');
}
