import { expect } from 'chai';
import type { Pipe, Tabring } from '../../../src/index.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { isLong, sample } from '../../support/scale.ts';
import { drain, flood, kbpsOf, openPipe, simulate, WHOLE } from './world.ts';

async function floodedPipe(from: Tabring, to: Tabring): Promise<{ readonly bytes: number }> {
  const [near, far] = await openPipe(from, to);
  void flood(near);
  return drain(far);
}

/** Sends 25 messages a second at this rate. Records the longest queue since `reset`. */
function stream(simulation: Simulation, pipe: Pipe, kbps: number): { worstMs: number } {
  const seen = { worstMs: 0 };
  const tick = async (): Promise<void> => {
    do {
      await simulation.sleep(40);
      seen.worstMs = Math.max(seen.worstMs, pipe.queuedMs);
    } while (pipe.send(new Uint8Array(5 * kbps)));
  };
  void tick();
  return seen;
}

function roundTripOf(ring: Tabring): number {
  return Math.max(...ring.snapshot().pipes!.map(({ roundTripMs }) => roundTripMs));
}

describe('the rates of pipes (simulated)', function () {
  this.timeout(60_000);

  for (const [kbps, line] of sample([
    [300, 'downlinkKbps'],
    [2_000, 'uplinkKbps'],
  ] as const)) {
    it(`fill a line with ${line} ${kbps}, and keep its queue short for the ring`, async () => {
      await simulate(
        4,
        async ({ simulation, rings: [a, b] }) => {
          const suspects: string[] = [];
          simulation.onEvent.push(
            (_, event) => event.type === 'detector.suspect' && suspects.push(event.peer),
          );
          simulation.setBandwidth(line === 'uplinkKbps' ? a! : b!, { [line]: kbps });
          const count = await floodedPipe(a!, b!);
          // Long enough for a forgotten minimum of the delay to show.
          expect((await kbpsOf(simulation, [count], isLong ? 70_000 : 32_000))[0]).to.be.within(
            0.9 * kbps,
            kbps,
          );
          expect(roundTripOf(a!)).to.be.below(220);
          const startMs = simulation.nowMs;
          await a!.get('key');
          expect(simulation.nowMs - startMs).to.be.below(300);
          expect(suspects).to.deep.equal([]);
        },
        WHOLE,
      );
    });
  }

  it('fill a fast line', async () => {
    await simulate(2, async ({ simulation, rings: [a, b] }) => {
      simulation.setBandwidth(a!, { uplinkKbps: 50_000 });
      const count = await floodedPipe(a!, b!);
      await simulation.sleep(1_000);
      expect((await kbpsOf(simulation, [count], 1_000))[0]).to.be.within(47_000, 51_000);
    });
  });

  for (const seed of sample([11, 12, 1, 24])) {
    it(`are equal for pipes that share an uplink, whenever they began (seed ${seed})`, async () => {
      await simulate(
        4,
        async ({ simulation, rings: [a, ...others] }) => {
          simulation.setBandwidth(a!, { uplinkKbps: 1_500 });
          const counts = [];
          for (const other of others) {
            counts.push(await floodedPipe(a!, other));
            await simulation.sleep(3_000);
          }
          await simulation.sleep(25_000);
          const rates = await kbpsOf(simulation, counts, 10_000);
          for (const kbps of rates) expect(kbps, String(rates)).to.be.within(400, 600);
          expect(roundTripOf(a!)).to.be.below(250);
        },
        { seed },
      );
    });
  }

  it('do not fall when the receiver fills its own uplink', async () => {
    await simulate(3, async ({ simulation, rings: [a, b, c] }) => {
      for (const ring of [a!, b!]) simulation.setBandwidth(ring, { uplinkKbps: 2_000 });
      const counts = [await floodedPipe(a!, b!), await floodedPipe(b!, c!)];
      for (const kbps of await kbpsOf(simulation, counts, 10_000)) expect(kbps).to.be.above(1_800);
    });
  });

  it('stay within the budget: the ring first, then live, then bulk', async () => {
    await simulate(
      3,
      async ({ simulation, rings: [a, b, c] }) => {
        a!.configure({ uploadKbps: 1_000 });
        const bulk = await floodedPipe(a!, b!);
        expect((await kbpsOf(simulation, [bulk], 5_000))[0]).to.be.within(950, 1_030);

        const [near, far] = await openPipe(a!, c!, 'live');
        const [seen, live] = [stream(simulation, near, 600), drain(far)];
        const [liveKbps, bulkKbps] = await kbpsOf(simulation, [live, bulk], 5_000);
        expect(liveKbps).to.be.within(580, 620);
        expect(bulkKbps).to.be.within(350, 420);
        expect(seen.worstMs).to.be.below(50);

        const rates = kbpsOf(simulation, [live, bulk], 5_000);
        for (let i = 0; i < 50; i++) {
          void a!.send(b!.id, new Uint8Array(3_750)); // 300 kbit/s
          await simulation.sleep(100);
        }
        expect((await rates)[0]).to.be.within(580, 620);
        expect((await rates)[1]).to.be.within(20, 110);

        simulation.setBandwidth(a!, { uplinkKbps: 4_000 });
        a!.configure({ uploadKbps: null });
        expect((await kbpsOf(simulation, [bulk], 3_000))[0]).to.be.above(2_500);
      },
      WHOLE,
    );
  });

  it('show in queuedMs when a live pipe falls behind, and when it has caught up', async () => {
    await simulate(2, async ({ simulation, rings: [a, b] }) => {
      const [near, far] = await openPipe(a!, b!, 'live');
      drain(far);
      const seen = stream(simulation, near, 600);
      await simulation.sleep(3_000);
      expect(seen.worstMs).to.be.below(10);
      simulation.setBandwidth(b!, { downlinkKbps: 300 });
      await simulation.sleep(2_000);
      expect(near.queuedMs).to.be.within(800, 1_100);
      simulation.setBandwidth(b!, { downlinkKbps: null });
      await simulation.sleep(2_000);
      expect(near.queuedMs).to.be.below(10);
    });
  });

  it('show in queuedMs when the reader falls behind', async () => {
    await simulate(2, async ({ simulation, rings: [a, b] }) => {
      const [near, far] = await openPipe(a!, b!, 'live');
      stream(simulation, near, 100);
      await simulation.sleep(1_000);
      expect(near.queuedMs).to.be.within(700, 1_000);
      drain(far);
      await simulation.sleep(300);
      expect(near.queuedMs).to.be.below(10);
    });
  });

  it('repeat with the seed', async () => {
    const run = (): Promise<string> =>
      simulate(3, async ({ simulation, rings: [a, b] }) => {
        a!.configure({ uploadKbps: 800 });
        simulation.setBandwidth(b!, { downlinkKbps: 700 });
        await kbpsOf(simulation, [await floodedPipe(a!, b!)], 2_000);
      });
    expect(await run()).to.equal(await run());
  });

  it('must be positive', async () => {
    await simulate(1, async ({ simulation, rings: [a] }) => {
      for (const uplinkKbps of [0, -1, NaN]) {
        expect(() => simulation.setBandwidth(a!, { uplinkKbps })).to.throw(
          RangeError,
          'uplinkKbps',
        );
      }
    });
  });
});
