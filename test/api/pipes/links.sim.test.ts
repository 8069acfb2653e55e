import { expect } from 'chai';
import type { PeerId, Pipe, Tabring } from '../../../src/index.ts';
import { isLong } from '../../support/scale.ts';
import { codeOf, drain, flood, isLinked, openPipe, readAll, simulate, type Tabs } from './world.ts';

type Pair = readonly [Tabring, Tabring];

function pairsOf(rings: readonly Tabring[]): Pair[] {
  return rings.flatMap((a, i) => rings.slice(i + 1).map((b): Pair => [a, b]));
}

/** Two tabs that are not neighbours on the ring, so that it pings them seldom or not at all. */
function farPair({ rings }: Tabs): Pair {
  return pairsOf(rings).find(([a, b]) => {
    const { pred, succ } = a.snapshot();
    return pred?.peer !== b.id && succ?.peer !== b.id;
  })!;
}

async function endOf({ simulation }: Tabs, pipe: Pipe): Promise<{ end: string; ms: number }> {
  const startMs = simulation.nowMs;
  return { end: await pipe.closed, ms: simulation.nowMs - startMs };
}

describe('the links of pipes (simulated)', function () {
  this.timeout(120_000);
  const tabCount = isLong ? 40 : 14;

  it(`connect any two of ${tabCount} peers, and stay open for idle pipes alone`, async () => {
    const config = {
      hasReplicas: false,
      linkKeeper: { idleMs: 4_000, tickMs: 1_000, linkCountMin: 4, questionCountMax: 4 },
    };
    const scenario = async ({ simulation, rings }: Tabs): Promise<void> => {
      const unlinked = pairsOf(rings).filter(([a, b]) => !isLinked(a, b));
      expect(unlinked.length).to.be.above(4);
      if (!isLong) for (const ring of rings) ring.configure({ linkCountMin: 4 });
      for (const ring of rings) {
        ring.accept('echo', async pipe => {
          for await (const message of pipe) pipe.send(message);
        });
      }
      const echo = async (pipe: Pipe): Promise<void> => {
        pipe.send(Uint8Array.of(1, 2));
        expect((await pipe[Symbol.asyncIterator]().next()).value).to.eql(Uint8Array.of(1, 2));
      };
      const pipes = await Promise.all(pairsOf(rings).map(([a, b]) => a.connect(b.id, 'echo')));
      await Promise.all(pipes.map(echo));
      const [kept, others] = [0, 1].map(rest => unlinked.filter((_, i) => i % 2 === rest));
      for (const pipe of pipes) pipe.close();
      await simulation.sleep(1_000);
      const idle = await Promise.all(kept!.map(([a, b]) => a.connect(b.id, 'echo')));
      await simulation.sleep(isLong ? 330_000 : 12_000);
      expect(
        others!.some(([a, b]) => !isLinked(a, b)),
        'idle links are closed',
      ).to.equal(true);
      await Promise.all(idle.map(echo));
    };
    await simulate(tabCount, scenario, isLong ? {} : { config });
  });

  for (let seed = 1; seed <= (isLong ? 20 : 1); seed++) {
    for (const isBusy of [false, true]) {
      it(`end ${isBusy ? 'a full' : 'an idle'} pipe within 2 s of a crash (seed ${seed})`, async () => {
        const scenario = async (world: Tabs): Promise<void> => {
          const { simulation } = world;
          const [a, b] = farPair(world);
          simulation.setBandwidth(b, { uplinkKbps: 2_000 });
          const [near, far] = await openPipe(a, b);
          if (isBusy) void flood(far);
          const reading = codeOf(readAll(near));
          await simulation.sleep(simulation.random.between(2_000, 3_000));
          simulation.crash(b);
          const { end, ms } = await endOf(world, near);
          expect([end, await reading]).to.deep.equal(['unreachable', 'unreachable']);
          expect(ms).to.be.below(2_000);
          expect(await codeOf(a.connect(b.id, 'again'))).to.equal('unreachable');
          await openPipe(a, await simulation.reload(b));
        };
        await simulate(4, scenario, { seed });
      });
    }
  }

  it('end a pipe at once when the other tab closes, leaves or freezes, or the link drops', async () => {
    await simulate(5, async world => {
      const { simulation, rings } = world;
      const [a, ...others] = rings as [Tabring, ...Tabring[]];
      const faults: [fault: (b: Tabring) => unknown, farEnd: string | null][] = [
        [b => simulation.dropLink(a, b), 'unreachable'],
        [b => simulation.freeze(b, 1_000), 'interrupted'],
        [b => b.leave(), 'interrupted'],
        [b => simulation.close(b), null],
      ];
      for (const [i, [fault, farEnd]] of faults.entries()) {
        const [near, far] = await openPipe(a, others[i]!);
        void fault(others[i]!);
        const { end, ms } = await endOf(world, near);
        expect([end, ms < 100], String(fault)).to.deep.equal(['unreachable', true]);
        if (farEnd) expect(await far.closed).to.equal(farEnd);
        await simulation.sleep(5_000);
      }
      await openPipe(a, others[0]!);
      await openPipe(a, others[1]!);
    });
  });

  it('carry a pipe through a short cut, and end both sides in a long one', async () => {
    await simulate(3, async ({ simulation, rings: [a, b] }) => {
      const [near, far] = await openPipe(a!, b!);
      const count = drain(far);
      simulation.partition([[a!.id]]);
      near.send(new Uint8Array(100_000));
      await simulation.sleep(500);
      simulation.heal();
      await simulation.sleep(1_000);
      expect(count.bytes).to.equal(100_000);
      simulation.partition([[a!.id]]);
      expect(await Promise.all([near.closed, far.closed])).to.eql(['unreachable', 'unreachable']);
      simulation.heal();
      await simulation.sleep(5_000);
      await openPipe(a!, b!);
    });
  });

  it('lead to a tab that has reloaded without a goodbye', async () => {
    await simulate(6, async world => {
      const [a, b] = farPair(world);
      (await openPipe(a, b))[0].close();
      await world.simulation.sleep(200);
      world.simulation.crash(b);
      await openPipe(a, await world.simulation.reload(b));
    });
  });

  it('are not tried again for a minute between two peers without a route', async () => {
    const apart = new Set<PeerId>();
    const canLink = (a: PeerId, b: PeerId): boolean => !(apart.has(a) && apart.has(b));
    const scenario = async (world: Tabs): Promise<void> => {
      const { simulation, rings } = world;
      const [a, b] = pairsOf(rings).find(([one, other]) => !isLinked(one, other))!;
      apart.add(a.id).add(b.id);
      expect(await codeOf(openPipe(a, b))).to.equal('unreachable');
      apart.clear();
      const startMs = simulation.nowMs;
      expect(await codeOf(openPipe(a, b))).to.equal('unreachable');
      expect(simulation.nowMs - startMs).to.be.below(500);
      await simulation.sleep(60_000);
      await openPipe(a, b);
    };
    await simulate(12, scenario, { network: { canLink }, hasCodec: false });
  });
});

describe('a pipe to a neighbour whose link has just closed (simulated)', () => {
  for (const index of [1, 2]) {
    it(`is signalled through the third tab, on a slow line too (tab ${index})`, async () => {
      await simulate(3, async ({ simulation, rings }) => {
        const [from, to] = [rings[0]!, rings[index]!];
        await openPipe(from, to);
        simulation.setSlowness(8);
        simulation.dropLink(from, to);
        await simulation.sleep(210);
        expect(await codeOf(openPipe(from, to))).to.equal('ok');
      });
    });
  }
});
