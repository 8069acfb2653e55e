// Goal: idle tabs rest where that is safe, cost little meanwhile, and work at once when they are needed.
// Method: stories in the simulator. `storm.ts` adds faults during rest at random.
import { expect } from 'chai';
import { BEAT_MS } from '../../../src/core/kernel/beat.ts';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { olderCores } from '../../support/older-core.ts';
import { long, sample } from '../../support/scale.ts';
import { codeOf, DELAY_MS, inHome, isResting, isRunner, WITHOUT_VAULT, type Home } from './home.ts';

/** By then a new browser is past its probation, its ring is calm, and it has been quiet for long enough. */
const CALM_MS = 120_000;

const itemsOf = (ring: Tabring) => collection(ring, 'items', { offline: true });

/** Tabs in browsers of their own, which all observe a collection and rest. The first one is the runner. */
async function restingTabs(home: Home, count: number): Promise<[Tabring, Tabring, ...Tabring[]]> {
  const rings: Tabring[] = [];
  while (rings.length < count) {
    const ring = await home.open();
    await itemsOf(ring).insert({ id: `of ${rings.length}` });
    rings.push(ring);
  }
  await home.sim.sleep(CALM_MS);

  expect(restingCount(home, rings), 'tabs at rest').to.equal(count);
  expect(rings.findIndex(isRunner)).to.equal(0);
  return rings as [Tabring, Tabring, ...Tabring[]];
}

function restingCount({ sim }: Home, rings: readonly Tabring[]): number {
  return rings.filter(ring => isResting(sim, ring)).length;
}

/** Checks the condition once a second. */
async function holdsFor({ sim }: Home, forMs: number, holds: () => boolean): Promise<boolean> {
  for (const endMs = sim.nowMs + forMs; sim.nowMs < endMs; await sim.sleep(1_000)) {
    if (!holds()) return false;
  }
  return true;
}

async function durationOf({ sim }: Home, work: () => Promise<unknown>): Promise<number> {
  const beganMs = sim.nowMs;
  await work();
  return sim.nowMs - beganMs;
}

async function untilTrue(home: Home, isMet: () => boolean): Promise<number> {
  return durationOf(home, async () => {
    for (let i = 0; i < 1_200 && !isMet(); i++) await home.sim.sleep(100);
  });
}

describe('idle tabs (simulated)', () => {
  for (const count of [1, 2, 6]) {
    const declare = count === 2 ? long(it) : it;
    declare(
      `stay at rest, and send less than 16 kB a minute each (${count} with a vault)`,
      inHome(
        async home => {
          const { sim } = home;
          const rings = await restingTabs(home, count);
          const totalBytes = () => sim.messageBytes + sim.vault.sentBytes + sim.vault.receivedBytes;
          const [bytesBefore, eventsBefore] = [totalBytes(), sim.eventCount];

          const allRest = () => restingCount(home, rings) === count && isRunner(rings[0]);
          expect(await holdsFor(home, 600_000, allRest)).to.equal(true);

          expect((totalBytes() - bytesBefore) / count / 10).to.be.below(16_000);
          // The checks of this test are 60 of the events in a minute.
          expect(((sim.eventCount - eventsBefore) / 10 - 60) / count).to.be.below(200);
        },
        { hasCodec: true },
      ),
    );
  }

  it(
    'rest in a lone browser without a vault, but not beside another browser',
    inHome(async home => {
      const { sim } = home;
      const ann = await sim.join(WITHOUT_VAULT, { browser: 'ann' });
      const tabs = [ann, await sim.join(WITHOUT_VAULT, { browser: 'ann' })];
      await sim.sleep(CALM_MS);
      expect(restingCount(home, tabs)).to.equal(2);

      tabs.push(await sim.join(WITHOUT_VAULT, { browser: 'bob' }));
      await sim.sleep(5_000);
      expect(await holdsFor(home, 2 * CALM_MS, () => restingCount(home, tabs) === 0)).to.equal(
        true,
      );
    }),
  );

  it(
    'rest beside a tab of release 0.9.0',
    inHome(
      async home => {
        const [ann, bob] = await restingTabs(home, 2);
        const old = await home.open();
        await old.put('key', 1);
        expect(await bob.get('key')).to.equal(1);
        await home.sim.sleep(CALM_MS);
        expect(restingCount(home, [ann, bob, old])).to.equal(3);
      },
      { coreOf: olderCores('20463286', ({ id }) => id === 'peer-0003') },
    ),
  );

  it(
    'do not rest while a call is open, or a pipe',
    inHome(async home => {
      const [ann, bob] = await restingTabs(home, 2);
      ann.handle(
        'slow',
        () => new Promise<null>(resolve => ann.after(55_000, () => resolve(null))),
      );
      const answered = bob.request(ann.id, null, { handler: 'slow', timeoutMs: 60_000 });
      await home.sim.sleep(100);
      expect(await holdsFor(home, 54_000, () => !isResting(home.sim, bob))).to.equal(true);
      await answered;

      ann.accept('idle', () => {});
      await bob.connect(ann.id, 'idle');
      expect(await holdsFor(home, CALM_MS, () => restingCount(home, [ann, bob]) === 0)).to.equal(
        true,
      );
    }),
  );

  it(
    'rest beside a tab that stays awake, which does not take them for silent',
    inHome(async home => {
      const { sim } = home;
      const rings = await restingTabs(home, 3);
      const awake = rings[2]!;

      // This command concerns the one peer, and sends no message.
      await holdsFor(home, CALM_MS, () => {
        awake.configure({});
        return true;
      });
      expect(rings.map(ring => isResting(sim, ring))).to.eql([true, true, false]);
      expect(sim.tabOf(awake).peer!.counters.get('ring.silentPred')).to.equal(undefined);
    }),
  );

  it(
    'do not rest while keys are blocked, and go on when the server is back',
    inHome(async home => {
      const [ann, bob] = await restingTabs(home, 2);
      home.sim.stopSignaling();
      await home.sim.sleep(5_000);
      expect(await holdsFor(home, CALM_MS, () => restingCount(home, [ann, bob]) === 0)).to.equal(
        true,
      );

      home.sim.startSignaling();
      await bob.put('key', 1);
      expect(await ann.get('key')).to.equal(1);
    }),
  );

  it(
    'commit and report the first write after a rest as quickly as the next one',
    inHome(async home => {
      const [, bob, cyd] = await restingTabs(home, 3);
      const writeAndShow = (id: string) =>
        durationOf(home, async () => {
          await bob.transaction(tx => itemsOf(bob).in(tx).insert({ id }));
          while (!(await itemsOf(cyd!).localRows()).some(row => row.id === id)) {
            await home.sim.sleep(5);
          }
        });

      const firstMs = await writeAndShow('first');
      await home.sim.sleep(2_000);
      expect(firstMs).to.be.below((await writeAndShow('second')) + DELAY_MS);
    }),
  );

  it(
    'keep their leases: observations and memberships',
    inHome(async home => {
      const [ann, bob, cyd] = await restingTabs(home, 3);
      const heard: unknown[] = [];
      bob.observe('key', value => heard.push(value));
      bob.group('club').on('message', ({ payload }) => heard.push(payload));
      await bob.group('club').join();
      await home.sim.sleep(CALM_MS);

      // A lease that ran out would have to be taken anew, and that wakes a peer.
      expect(
        await holdsFor(home, 600_000, () => restingCount(home, [ann, bob, cyd!]) === 3),
      ).to.equal(true);

      heard.length = 0;
      await cyd!.put('key', 'written');
      await home.sim.sleep(10 * DELAY_MS);
      await cyd!.group('club').publish('published');
      expect(heard).to.eql(['written', 'published']);
    }),
  );

  it(
    'renew their memberships at once when all of them have slept',
    inHome(async home => {
      const [ann, bob] = await restingTabs(home, 2);
      await bob.group('club').join();
      await home.sim.sleep(CALM_MS);

      for (const ring of [ann, bob]) home.sim.pause(ring, 100_000);
      await home.sim.sleep(100_000 + 4 * DELAY_MS);
      expect((await ann.group('club').publish('hello')).delivered).to.equal(1);
    }),
  );

  it(
    'keep their copies of the log current, and need no other copy',
    inHome(async home => {
      const rings = await restingTabs(home, 6);
      const [ann] = rings;
      const standbyOf = (ring: Tabring) => home.sim.tabOf(ring).peer!.keeper!.standby!;
      const allCurrent = () => rings.every(ring => standbyOf(ring).state?.isCurrent);
      expect(await holdsFor(home, 3 * BEAT_MS, allCurrent)).to.equal(true);

      await ann.put('key', 1);
      await home.sim.sleep(3_000);
      expect(await holdsFor(home, 3 * BEAT_MS, allCurrent)).to.equal(true);
      expect(rings.filter(ring => standbyOf(ring).committed)).to.eql([]);
    }),
  );

  for (const at of sample([0, 2, 1, 3, 4])) {
    const declare = at === 0 ? it : long(it);
    declare(
      `notice a crash during rest as soon as awake tabs do, once a call waits (tab ${at} of 6)`,
      inHome(async home => {
        const rings = await restingTabs(home, 6);
        const [crashed, writer] = [rings[at]!, rings[5]!];
        const { pred, succ } = home.sim.tabOf(crashed).peer!.ring.state;
        const neighbours = rings.filter(({ id }) => id === pred.peer || id === succ.peer);
        home.sim.crash(crashed);
        const crashedMs = home.sim.nowMs;

        const noticedMs: number[] = [];
        for (const ring of neighbours) {
          ring.on('trace', ({ entry: { data } }) => {
            const isNoticed = data?.type === 'detector.suspect' && data.peer === crashed.id;
            if (isNoticed) noticedMs.push(home.sim.nowMs - crashedMs);
          });
        }
        await writer.put('key', 1);
        // These keys lead to every part of the ring, so they also wait for its repair.
        await Promise.all(Array.from({ length: 20 }, (_, i) => writer.lookup(`key ${i}`)));

        // An awake neighbour takes 1.4 to 1.7 s. A lookup may also wait for a peer that is no neighbour, which takes 5 s.
        expect(noticedMs).to.have.length(neighbours.length);
        expect(neighbours).not.to.eql([]);
        expect(Math.max(...noticedMs)).to.be.below(1_700);
        expect(home.sim.nowMs - crashedMs).to.be.below(6_500);
      }),
    );
  }

  it(
    'notice a crash by themselves within a beat, and replace the runner',
    inHome(async home => {
      const [ann, ...others] = await restingTabs(home, 3);
      home.sim.crash(ann);

      const isRunning = (ring: Tabring) => ring.snapshot().vault?.status === 'running';
      const isReplaced = () => others.some(isRunner) && others.every(isRunning);
      // The beat, the time for an answer, the detector's timeout, the server's call, and the start of the next runner.
      expect(await untilTrue(home, isReplaced)).to.be.below(BEAT_MS + 10_000);

      await home.sim.sleep(CALM_MS);
      expect(restingCount(home, others)).to.equal(2);
    }),
  );

  it(
    'elect another runner at once when theirs closes',
    inHome(async home => {
      const [ann, bob] = await restingTabs(home, 2);
      home.sim.close(ann);
      expect(await untilTrue(home, () => isRunner(bob))).to.be.below(1_000);
    }),
  );

  it(
    'give no stale answer through a runner that slept at rest, and was replaced',
    inHome(async home => {
      const { sim } = home;
      const [ann, bob] = await restingTabs(home, 2);
      await ann.put('key', 'old');
      await sim.sleep(CALM_MS);

      // When Ann's page runs again, it reaches the server, but not Bob.
      sim.pause(ann, 10_000);
      sim.partition([[ann.id]]);
      await bob.put('key', 'new');
      await sim.sleep(10_000);
      expect(await codeOf(ann.get('key', { timeoutMs: 3_000 }))).not.to.include('old');

      sim.heal();
      await sim.sleep(30_000);
      expect(await ann.get('key')).to.equal('new');
    }),
  );

  it(
    'give no stale answer through a resting runner that was cut off, and replaced',
    inHome(async home => {
      const { sim } = home;
      const [ann, bob] = await restingTabs(home, 2);
      await ann.put('key', 'old');
      await sim.sleep(CALM_MS);

      // Just after a beat, so that Ann's tab notices nothing before she reads.
      await sim.sleep(BEAT_MS - (sim.nowMs % BEAT_MS) + 4_000);
      sim.vault.cutOff.add(ann.id);
      sim.partition([[ann.id]]);
      await bob.put('key', 'new');
      expect(isRunner(bob)).to.equal(true);
      expect(isResting(sim, ann) && isRunner(ann), 'Ann has not noticed').to.equal(true);

      const shown: unknown[] = [];
      ann.observe('key', value => shown.push(value));
      await sim.sleep(200);
      expect(await codeOf(ann.get('key', { timeoutMs: 3_000 }))).not.to.include('resolved');
      expect(shown).to.eql([]);

      sim.heal();
      sim.vault.cutOff.clear();
      await untilTrue(home, () => shown.length > 0);
      expect(shown).to.eql(['new']);
    }),
  );
});
