import { expect } from 'chai';
import * as v from 'valibot';
import {
  collection,
  live as liveFunction,
  RowsSource,
  type PartitionStore,
} from '../../../src/services/collections/index.ts';
import { Random } from '../../../src/simulation/index.ts';
import { seedsTo } from '../../support/scale.ts';
import { NETWORK, withRings, World } from '../../support/world.ts';
import { inVirtualTime } from './labs.ts';
import { MemoryStore } from './memory-store.ts';
import { codeOf, pause, task, tasksOf, untilQuiet } from './tasks.ts';

const CARD = v.object({ id: v.string(), rank: v.number(), points: v.number(), text: v.string() });
type Card = v.InferOutput<typeof CARD>;

const cardsOf = (store: PartitionStore) =>
  collection(store, 'cards', { row: CARD, indexes: { rank: ['rank'] } });
const cardsUpTo = (count: number): Card[] =>
  Array.from({ length: count }, (_, rank) => ({ id: `c${rank}`, rank, points: 0, text: '' }));

/** The periodic comparison of replicas would count as the cost of the write that it overlaps. */
const NO_REPAIR = { replicas: { repairMs: 3_600_000 } };

describe('a live query', () => {
  for (const seed of seedsTo(40)) {
    it(`shows what a fresh query returns after random writes, seed ${seed}`, () =>
      inVirtualTime(async () => {
        const [random, store] = [new Random(seed), new MemoryStore()];
        const draw = (count: number): number => Math.floor(random.next() * count);
        const [writer, reader] = [cardsOf(store), cardsOf(store.newTab())];
        const all = cardsUpTo(450);
        await writer.insertAll(all);
        const lives = [
          { query: reader.where({}).orderBy('rank'), size: 1 + draw(8) },
          { query: reader.where({}).orderBy('rank', { reverse: true }), size: 1 + draw(8) },
          { query: reader.where({ rank: { from: 100, to: 400 } }), size: 150 + draw(200) },
          { query: reader.where({ id: { prefix: 'c44' } }), size: 10 },
          { query: reader.where({ points: 1 }, { scan: true }), size: 5 },
        ].map(live => ({ ...live, shown: {} }));
        const stops = lives.map(live =>
          live.query.observe((rows, { hasMore }) => (live.shown = { rows, hasMore }), {
            size: live.size,
            watchHasMore: true,
          }),
        );
        // Most writes are at the ends, where the short pages are.
        const place = (): number => random.pick([draw(10), 440 + draw(10), draw(450)]);
        const write = (): Promise<unknown> => {
          const id = `c${place()}`;
          if (random.next() < 0.3) return writer.delete(id);
          const text = 'x'.repeat(random.pick([1, 2, 3, 3_000]));
          return writer.put({ id, rank: place(), points: draw(2), text });
        };
        for (let step = 0; step < 30; step++) {
          await Promise.all(Array.from({ length: 1 + draw(3) }, write));
          await pause(100);
          for (const { query, size, shown } of lives) {
            const { rows, end } = await query.page({ size });
            expect(shown, `step ${step}`).to.deep.equal({ rows, hasMore: end !== null });
          }
        }
        for (const stop of stops) stop();
      }));
  }

  it('reads nothing for rows that change, come and go within a run', () =>
    inVirtualTime(async () => {
      const store = new MemoryStore();
      const tab = store.newTab();
      let readCount = 0;
      const partition: PartitionStore['partition'] = name => {
        const plain = tab.partition(name);
        return { ...plain, range: range => (readCount++, plain.range(range)) };
      };
      const [writer, reader] = [cardsOf(store), cardsOf({ ...tab, partition })];
      await writer.insertAll(cardsUpTo(10));
      const shown: string[] = [];
      const show = (rows: readonly Card[]): void => {
        shown.push(rows.map(({ id, text }) => id + text).join());
      };
      const stop = reader.where({}).orderBy('rank').observe(show, { size: 2 });
      await untilQuiet(store);
      readCount = 0;
      await writer.update('c1', { text: '!' }).then(() => pause(50));
      await writer.delete('c0').then(() => pause(50));
      await writer.update('c9', { rank: -1 }).then(() => pause(50));
      stop();
      expect(shown).to.deep.equal(['c0,c1', 'c0,c1!', 'c1!,c2', 'c9,c1!']);
      expect(readCount).to.equal(0);
    }));

  it('does not go back to an own write that its observation reports late', () =>
    inVirtualTime(async () => {
      const store = new MemoryStore();
      const tab = store.newTab();
      let late: (() => void)[] | null = null;
      const partition: PartitionStore['partition'] = name => ({
        ...tab.partition(name),
        observe: (range, tell) =>
          tab
            .partition(name)
            .observe(range, all => (late ? late.push(() => tell(all)) : tell(all))),
      });
      const cards = cardsOf({ ...tab, partition });
      await cards.insertAll(cardsUpTo(1));
      const shown: unknown[] = [];
      const show = ([card]: readonly Card[]): unknown =>
        shown.at(-1) === card?.points || shown.push(card?.points);
      const stop = cards.where({}).observe(show, { optimistic: true });
      await untilQuiet(store);
      late = [];
      for (const points of [1, 0]) await cards.update('c0', { points }).then(() => pause(50));
      for (const tell of late) await pause(50).then(tell);
      await untilQuiet(store);
      stop();
      expect(shown).to.deep.equal([0, 1, 0]);
    }));

  it('gives a row that was changed in place and saved a new identity', () =>
    inVirtualTime(async () => {
      const store = new MemoryStore();
      const cards = cardsOf(store);
      await cards.insertAll(cardsUpTo(3));
      const list = new RowsSource(cards.where({}), 2);
      const page = liveFunction(
        store,
        async tx => (await cards.in(tx).where({}).page({ size: 2 })).rows,
      );
      const stops = [list.listen(() => {}), page.listen(() => {})];
      await untilQuiet(store);
      for (const rowsOf of [() => list.state.rows, () => page.state.value!]) {
        const [changed, kept] = rowsOf() as [Card, Card];
        changed.points += 1;
        await cards.put(changed);
        await untilQuiet(store);
        expect(rowsOf()[0]).to.deep.equal(changed);
        expect(rowsOf()[0]).not.to.equal(changed);
        expect(rowsOf()[1]).to.equal(kept);
      }
      for (const stop of stops) stop();
    }));

  it('shows whole commits, and costs under 20 kB for one changed row of 100', () =>
    withRings({ count: 4, hasCodec: true, config: NO_REPAIR }, async ([a, b], sim) => {
      const [writer, reader] = [cardsOf(a), cardsOf(b)];
      await writer.insertAll(cardsUpTo(450));
      const sums = new Set<number>();
      const add = (rows: readonly Card[]): unknown =>
        sums.add(rows.reduce((sum, { points }) => sum + points, 0));
      const stopAll = reader.where({}).orderBy('rank').observe(add, { size: 450 });
      await sim.sleep(2_000);
      for (let points = 1; points <= 3; points++) {
        await a.transaction(async tx => {
          await writer.in(tx).update('c0', { points });
          await writer.in(tx).update('c449', { points: -points });
        });
        await sim.sleep(500);
      }
      stopAll();
      expect([...sums]).to.deep.equal([0]);

      // At least one of these pages spans two runs.
      for (const from of [0, 80, 160, 240, 320]) {
        let texts: string[] = [];
        const show = (rows: readonly Card[]): unknown => (texts = rows.map(({ text }) => text));
        const stop = reader.where({ rank: { from } }).observe(show, { size: 100 });
        await sim.sleep(2_000);
        const before = sim.messageBytes;
        await writer.update(`c${from + 50}`, { text: 'new' });
        await sim.sleep(300);
        stop();
        expect(texts[50]).to.equal('new');
        expect(sim.messageBytes - before, `from ${from}`).to.be.below(20_000);
      }
    }));
});

describe("a query with consistency: 'local'", () => {
  const LOCAL = { consistency: 'local' } as const;

  it('answers from the own replica while the tab is cut off', async () => {
    const world = new World();
    await world.sim.drive(async () => {
      const [a, b] = await world.joinAll(4);
      await world.sim.sleep(5_000);
      const [here, there] = [tasksOf(b), tasksOf(a)];
      await there.insertAll([task('1'), task('2')]);
      await here.ready();
      await world.sim.sleep(3_000);
      world.cut(b);
      await there.insert(task('3'));
      const query = here.where({ owner: 'ann' });
      const beganMs = world.sim.nowMs;
      expect(await query.all(LOCAL)).to.deep.equal([task('1'), task('2')]);
      expect((await query.page({ ...LOCAL, size: 1 })).rows).to.deep.equal([task('1')]);
      expect(await query.count(LOCAL)).to.equal(2);
      expect(await here.get('3', LOCAL)).to.equal(undefined);
      expect(world.sim.nowMs - beganMs, 'virtual time').to.be.below(10);
      expect(await codeOf(query.all())).to.equal('no-majority');
      expect(await codeOf(query.all({ consistency: 'any' as 'local' }))).to.equal(
        'invalid-argument',
      );
    });
  });

  it('waits while another call creates the collection', () =>
    withRings({ count: 4, network: NETWORK }, async ([a], sim) => {
      const query = tasksOf(a).where({});
      const counts = Array.from({ length: 20 }, (_, i) =>
        sim.sleep(10 * i).then(() => query.count(LOCAL)),
      );
      expect([...new Set(await Promise.all(counts))]).to.deep.equal([0]);
    }));

  it('asks one owner in a tab without replicas', async () => {
    const world = new World();
    await world.sim.drive(async () => {
      const [a] = await world.joinAll(4);
      const guest = await world.join({ role: 'guest' });
      await tasksOf(a).insert(task('1'));
      await world.sim.sleep(1_000);
      expect(await tasksOf(guest).where({ owner: 'ann' }).all(LOCAL)).to.deep.equal([task('1')]);
    });
  });
});
