import { expect } from 'chai';
import type { Pipe, PipeEnd, Tabring } from '../../../src/index.ts';
import { isLong } from '../../support/scale.ts';
import { codeOf, simulate, type Tabs } from './world.ts';

const MESSAGE_COUNT = 12;

/** One end of a pipe: its tab, how many messages it has read, and how it has ended. */
type End = { readonly ring: Tabring; readCount: number; reason: PipeEnd | null };

function messageOf(index: number): Uint8Array {
  return new Uint8Array(1 + ((index * 7_919) % 20_000)).fill(index);
}

/** Both ends send numbered messages and check those that they read. The opener closes after the last. */
async function exchange(end: End, pipe: Pipe, isOpener: boolean): Promise<void> {
  const reading = codeOf(async () => {
    for await (const message of pipe) {
      expect(Buffer.compare(message, messageOf(end.readCount++))).to.equal(0);
    }
  });
  for (let i = 0; i < MESSAGE_COUNT && pipe.send(messageOf(i)); i++) await codeOf(pipe.ready);
  if (isOpener) pipe.close();
  await reading;
  end.reason = await pipe.closed;
  if (end.reason === 'closed-by-peer') expect(end.readCount).to.equal(MESSAGE_COUNT);
}

/** Applies one random fault. Returns the ring that the tab has afterwards. */
async function harm({ simulation }: Tabs, ring: Tabring, other: Tabring): Promise<Tabring> {
  const { random } = simulation;
  const forMs = random.between(200, 2_500);
  const faults = [
    () => simulation.crash(ring),
    () => simulation.close(ring),
    () => simulation.freeze(ring, forMs),
    () => simulation.pause(ring, forMs),
    () => simulation.partition([[ring.id]]),
    () => simulation.dropLink(ring, other),
    () => simulation.loseLink(ring, other),
  ];
  faults[random.below(faults.length)]!();
  await simulation.sleep(forMs);
  simulation.heal();
  return simulation.isOpen(ring) ? ring : simulation.reload(ring);
}

/**
 * Goal: under faults a reader gets a prefix of what was sent, all of it after a clean close, and every pipe ends.
 * Method: tabs on slow lines open pipes to random peers, some with a deadline that ends in the handshake, while one
 * fault follows another. Afterwards no pipe is left, and every pair can exchange data again.
 */
async function storm(world: Tabs): Promise<void> {
  const { simulation } = world;
  const { random } = simulation;
  const rings = [...world.rings];
  const ends: End[] = [];
  const use = (ring: Tabring, pipe: Pipe, isOpener: boolean): Promise<void> => {
    ends.push({ ring, readCount: 0, reason: null });
    return exchange(ends.at(-1)!, pipe, isOpener);
  };
  const serve = (ring: Tabring): void => void ring.accept('storm', pipe => use(ring, pipe, false));
  const open = async (ring: Tabring, other: Tabring, withinMs = 10_000): Promise<void> => {
    const priority = random.below(2) === 0 ? 'live' : 'bulk';
    const signal = ring.environment.timeout(withinMs);
    await use(ring, await ring.connect(other.id, 'storm', { priority, signal }), true);
  };
  rings.forEach(serve);
  for (const ring of rings) simulation.setBandwidth(ring, { uplinkKbps: 4_000 });
  rings[0]!.configure({ uploadKbps: 3_000 });
  for (let round = 0; round < 6; round++) {
    const victim = random.below(rings.length);
    const [ring, ...others] = [...rings.slice(victim), ...rings.slice(0, victim)];
    for (const other of others) {
      const [from, to] = random.below(2) === 0 ? [ring!, other] : [other, ring!];
      for (const withinMs of [10_000, 30]) {
        codeOf(open(from, to, withinMs)).catch(from.environment.reportError);
      }
    }
    await simulation.sleep(random.between(0, 400));
    rings[victim] = await harm(world, ring!, others[0]!);
    if (rings[victim] !== ring) serve(rings[victim]);
  }
  await simulation.sleep(25_000);
  const live = ends.filter(({ ring }) => simulation.isOpen(ring));
  expect(live.filter(({ reason }) => reason === null)).to.have.length(0);
  expect(
    ends.map(({ reason }) => reason),
    'the faults did bite',
  ).to.include('unreachable');
  expect(rings.flatMap(ring => ring.snapshot().pipes)).to.deep.equal([]);
  const stormCount = ends.length;
  await Promise.all(rings.map((ring, i) => open(ring, rings[(i + 1) % rings.length]!)));
  expect(ends.slice(stormCount).filter(({ reason }) => reason === 'closed')).to.have.length(4);
}

describe('pipes in a storm (simulated)', function () {
  this.timeout(60_000);
  for (let seed = 1; seed <= (isLong ? 100 : 1); seed++) {
    it(`deliver a prefix, and all end (seed ${seed})`, async () => {
      await simulate(4, storm, { seed, hasCodec: false });
    });
  }
});
