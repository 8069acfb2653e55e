import { expect } from 'chai';
import type { PeerId, Tabring } from '../../../src/index.ts';
import type { ObserveChange } from '../../../src/core/replication/observation/observe-message.ts';
import type { ReplicaOut } from '../../../src/core/replication/replica-contract.ts';
import { runOverlay } from '../../simulation/workloads/overlay-run.ts';
import {
  Simulation,
  type SimulatedPeer,
  type SimulationOptions,
} from '../../../src/simulation/index.ts';
import { codeOf } from '../../support/errors.ts';
import { isLong } from '../../support/scale.ts';
import { AUTO } from './helpers.ts';

const LAYOUT = { journalBytes: 1_000, blockBytes: 400, largeBytes: 50, cacheBytes: 0 };
const JOIN = { network: 'stored', role: 'member', mayContinue: true } as const;
const KEYS = Array.from({ length: 24 }, (_, i) => `key ${i}`);

const large = (text: string): string => text.padEnd(100, '.');

type Scene = {
  readonly sim: Simulation;
  readonly rings: Tabring[];
  readonly hostOf: (ring: Tabring) => SimulatedPeer;
};

/** Runs `work` in a ring of three replicas, in which every key has a large value. */
async function inRing(
  count: number,
  work: (scene: Scene) => Promise<void>,
  options: Partial<SimulationOptions> = {},
): Promise<void> {
  const sim = new Simulation({ seed: 1, degree: 3, slotCount: 4, layout: LAYOUT, ...options });
  await sim.drive(async () => {
    const rings: Tabring[] = [];
    while (rings.length < count) rings.push(await sim.join(JOIN));
    await sim.sleep(5_000);
    await Promise.all(KEYS.map(key => rings[0]!.put(key, large(key))));
    await sim.sleep(2_000);
    await work({ sim, rings, hostOf: ring => sim.hosts.get(ring.id)! });
  });
}

async function expectAll(ring: Tabring, consistency?: 'local'): Promise<void> {
  const found = await Promise.all(KEYS.map(key => ring.get(key, consistency && { consistency })));
  expect(found).to.deep.equal(KEYS.map(large));
}

describe('large values, which stay on disk', () => {
  it('are read on demand by every kind of read, also before they are written', () =>
    inRing(1, async ({ sim, rings, hostOf }) => {
      await rings[0]!.partition('rows').put('a', large('a'));
      expect(await rings[0]!.partition('rows').get('a')).to.equal(large('a'));
      await sim.sleep(2_000);
      const ring = await sim.reload(rings[0]!);
      const { peer, store } = hostOf(ring);
      expect(peer!.keeper!.items.bytes - peer!.keeper!.items.memoryBytes).to.be.above(2_500);
      const before = store.blocks!.counts.reads;
      await expectAll(ring);
      expect(store.blocks!.counts.reads - before).to.be.at.least(KEYS.length);
      await expectAll(ring, 'local');
      expect(await ring.transaction(tx => tx.getAll(KEYS))).to.deep.equal(KEYS.map(large));
      expect((await ring.partition('rows').range()).entries).to.deep.equal([['a', large('a')]]);
    }));

  it('take no more memory than the cache', () =>
    inRing(
      1,
      async ({ rings: [ring], hostOf }) => {
        const { items, values } = hostOf(ring!).peer!.keeper!.parts;
        await expectAll(ring!);
        const cached = KEYS.filter(key => !values.isAway(items.get(key)?.value));
        expect(cached).to.have.length(3);
      },
      { layout: { ...LAYOUT, cacheBytes: 350 } },
    ));

  it('reach an observer, before the versions that are committed while they are read', () =>
    inRing(1, async ({ sim, rings: [ring], hostOf }) => {
      const seen: unknown[] = [];
      ring!.observe('key 0', value => seen.push(value));
      const { observed, items, placement, parts } = hostOf(ring!).peer!.keeper!;
      const { key, version } = items.get('key 1')!;
      const told: (number | undefined)[] = [];
      const tell = (change: ObserveChange): void => {
        if (change.type === 'version') told.push(change.value?.length);
      };
      const out = { now: sim.nowMs, setTimer: () => {} } as unknown as ReplicaOut;
      const view = parts.slots.view(placement.slotOf(key))!;
      observed.watch(new Map(), { id: 1, key, view, after: 0, tell }, out);
      const next = { ...version, counter: version.counter + 1 };
      observed.onApplied([{ key, version: next, value: Uint8Array.of(1) }], out);
      expect(told).to.deep.equal([]);
      await sim.sleep(3_000);
      expect(told).to.deep.equal([items.get(key)!.value!.length, 1]);
      expect(seen).to.deep.equal([large('key 0')]);
    }));

  it('are handed over to new owners', () =>
    inRing(1, async ({ sim, rings: [first] }) => {
      const second = await sim.join(JOIN);
      await first!.leave();
      await expectAll(second);
    }));

  it('are taken into a network that continues without the majority, and merged back', () =>
    inRing(3, async ({ sim, rings: [ring, ...others] }) => {
      for (const other of others) sim.crash(other);
      await sim.sleep(20_000);
      await ring!.continueWithout();
      await expectAll(ring!);
      await ring!.put('key 0', large('changed'));
      const back = await Promise.all(others.map(other => sim.reload(other)));
      await sim.sleep(60_000);
      expect(await back[0]!.get('key 0')).to.equal(large('changed'));
      expect(await back[0]!.get('key 1')).to.equal(large('key 1'));
    }));

  it('are passed to onLineageConflict in a conflict of two networks', async () => {
    const options = { seed: 1, degree: 3, slotCount: 4, layout: LAYOUT, hasManyFounders: true };
    const sim = new Simulation(options);
    await sim.drive(async () => {
      const onLineageConflict = (_: string, mine: unknown, theirs: unknown): string =>
        [String(mine), String(theirs)].sort().join();
      const first = await sim.join({ ...JOIN, mayFound: 'always', onLineageConflict });
      sim.partition([[first.id], ['peer-0002' as PeerId]]);
      const second = await sim.join({ ...JOIN, mayFound: 'always', onLineageConflict });
      await Promise.all([first.put('key', large('a')), second.put('key', large('b'))]);
      await sim.sleep(2_000);
      sim.heal();
      await sim.sleep(60_000);
      expect(await first.get('key')).to.equal([large('a'), large('b')].join());
    });
  });
});

describe('damage to a store with blocks', () => {
  it('is found when a large value is read: the peer restarts, and relearns the value', () =>
    inRing(3, async ({ sim, rings: [ring], hostOf }) => {
      const host = hostOf(ring!);
      const { incarnation, store } = host;
      store.damageBlocks(blocks => blocks.table('items').set('key 3', Uint8Array.of(1)));
      expect(await ring!.get('key 3', { consistency: 'local' })).to.equal(large('key 3'));
      await sim.sleep(10_000);
      expect(host.incarnation).to.equal(incarnation + 1);
      expect(store.blocks!.readItem('key 3')).to.have.property('key', 'key 3');
      await expectAll(ring!, 'local');
    }));

  for (const memberCount of [0, 1]) {
    it(`blocks an always-on peer with ${memberCount} members until it continues for good`, async () => {
      const sim = new Simulation({ seed: 1, slotCount: 4, layout: LAYOUT });
      await sim.drive(async () => {
        let ring = await sim.join({ ...JOIN, role: 'always-on' });
        const member = memberCount > 0 ? await sim.join(JOIN) : null;
        await Promise.all(KEYS.map(key => ring.put(key, large(key))));
        await sim.sleep(20_000);
        const { store } = sim.tabOf(ring);
        store.damageBlocks(blocks => blocks.table('items').set('key 3', Uint8Array.of(1)));
        expect(await codeOf(ring.get('key 3'))).to.equal('no-majority');
        ring = await sim.reload(ring);
        await sim.sleep(5_000);
        expect(ring.missing).to.deep.include({ peers: [], canContinue: true });
        await ring.continueWithout({ forGood: true });
        await sim.sleep(20_000);
        const kept = KEYS.map(key => (key === 'key 3' && !member ? undefined : large(key)));
        expect(await Promise.all(KEYS.map(key => (member ?? ring).get(key)))).to.deep.equal(kept);
        await ring.put('key 3', 'new');
      });
    });
  }

  it('is found if the disk has another version of a large value', () =>
    inRing(3, async ({ sim, rings: [ring], hostOf }) => {
      const { store } = hostOf(ring!);
      const old = store.blocks!.table('items').get('key 3')!;
      await ring!.put('key 3', large('new'));
      await sim.sleep(2_000);
      store.damageBlocks(blocks => blocks.table('items').set('key 3', old));
      await ring!.get('key 3', { consistency: 'local' });
      await sim.sleep(30_000);
      expect(await ring!.get('key 3', { consistency: 'local' })).to.equal(large('new'));
    }));

  it('keeps a replica that has lost its blocks from answering, until it has relearned them', () =>
    inRing(3, async ({ sim, rings: [ring, behind, other], hostOf }) => {
      sim.crash(behind!);
      await ring!.put('late', 'written');
      await sim.sleep(1_000); // Shorter than a replica is awaited.
      sim.crash(other!);
      sim.crash(ring!);
      hostOf(ring!).store.damageBlocks(blocks => {
        blocks.compact();
        for (const block of blocks.table('blocks').values()) block.fill(0);
      });
      const [again] = await Promise.all([sim.reload(ring!), sim.reload(behind!)]);
      const early = await again.get('late').catch((error: unknown) => error);
      expect(early).to.have.property('code', 'no-majority');
      await sim.reload(other!);
      await sim.sleep(20_000);
      expect(await again.get('late', { consistency: 'local' })).to.equal('written');
      await expectAll(again, 'local');
    }));
});

describe('a peer that hands many items over', () => {
  it('drops them in several steps', () => {
    const sim = new Simulation({ seed: 1, slotCount: 16, hasCodec: false });
    const host = sim.addPeer(AUTO);
    sim.run(1_000);
    const version = { counter: 1, writer: host.id, incarnation: 1 };
    const { items } = host.peer!.keeper!;
    for (let i = 0; i < 3_000; i++) {
      items.put({ key: `key ${i}`, version, value: Uint8Array.of(1) });
    }
    const heir = sim.addPeer(AUTO);
    sim.run(5_000);
    const sizes = new Set<number>();
    sim.onStep.push(() => sizes.add(items.size));
    sim.leave(host);
    expect(sim.runUntil(() => host.peer === null, 20_000)).to.equal(true);
    expect([sizes.size, items.size, heir.peer!.keeper!.items.size]).to.deep.equal([4, 0, 3_000]);
  });
});

describe('a tab at its limit', () => {
  const refusal = (writing: Promise<unknown>): Promise<unknown> =>
    writing.then(
      () => 'written',
      (error: Error) => error.message,
    );

  it('of values refuses new keys, but accepts updates and deletions', () =>
    inRing(
      3,
      async ({ sim, rings: [ring] }) => {
        expect(await refusal(ring!.put('one more', 1))).to.include('500,000 values');
        await ring!.put('key 0', large('changed').repeat(2));
        await ring!.transaction(tx => [tx.delete('key 1'), tx.delete('key 2'), tx.put('note', 1)]);
        await sim.sleep(1_000);
        await ring!.put('one more', 1);
      },
      { config: { replicas: { valueCountMax: KEYS.length } } },
    ));

  it('of memory refuses growth, and does not count values on disk', () =>
    inRing(
      1,
      async ({ rings: [ring] }) => {
        let count = 0;
        while (count < 20 && (await refusal(ring!.put(`small ${count}`, 1))) === 'written') count++;
        expect(count).to.be.within(1, 10);
        expect(await refusal(ring!.put('small 0', 'longer'))).to.include('512 MiB');
        await ring!.put('small 0', 2);
      },
      { config: { replicas: { memoryBytesMax: 2_000 } } },
    ));
});

describe('random faults with blocks and values on disk', function () {
  this.timeout(120_000);
  for (const seed of isLong ? [1, 2, 3, 4] : [4]) {
    it(`lose no data (seed ${seed})`, () => {
      const { found, work } = runOverlay({
        ...AUTO,
        nodes: 5,
        seed,
        faults: ['crash', 'churn', 'disk'],
        durationMs: 6_000,
        workload: 'append',
        slotCount: 8,
        hasCodec: false,
        hasBlocks: true,
      });
      expect(work['transactionsCommitted'], 'too mild a test').to.be.above(20);
      expect(found).to.deep.equal([]);
    });
  }
});
