import { expect } from 'chai';
import type { TabringError, TabringErrorCode } from '../../../src/core/kernel/errors.ts';
import type { Change, Durability } from '../../../src/core/kernel/machine.ts';
import type { Value } from '../../../src/core/kernel/value.ts';
import type { StoreImage } from '../../../src/runtime/store/peer-store.ts';
import { isLong } from '../scale.ts';
import { asMap, openedWith, put, remove, type StorePlace } from './store-place.ts';

const BATCH_COUNT = isLong ? 24 : 12;

/** How a page issues its writes: all at once, in bursts, or each when the one before is durable. */
const BURSTS = { 'all at once': BATCH_COUNT, 'in bursts of five': 5, 'one by one': 1 };

/** What is promised of crashes, of full disks and of damaged ones. A part of the conformance suite. */
export function runStoreFaults(
  placeOf: () => StorePlace,
  makePlace: () => Promise<StorePlace>,
): void {
  describe('crash', () => {
    for (const [how, burst] of Object.entries(BURSTS)) {
      it(`leaves exactly a prefix of what was issued, at every point: ${how}`, async () => {
        for (let point = 0; point <= BATCH_COUNT; point++) {
          const place = await makePlace();
          await crashAt(place, point, burst);
          await place.dispose();
        }
      });
    }

    it('between two openings leaves one opener, whichever it is', async () => {
      const place = placeOf();
      await (await openedWith(place, put('items', 'a', 1))).close();
      const stores = [1, 2, 3, 4].map(() => place.next());
      const images = await Promise.all(stores.map(store => store.open()));
      const incarnations = images.map(({ incarnation }) => incarnation);
      expect([...incarnations].sort((a, b) => a - b)).to.deep.equal([2, 3, 4, 5]);
      for (const [i, store] of stores.entries()) {
        const isLast = incarnations[i] === 5;
        expect(await store.isCurrent()).to.equal(isLast);
        const write = store.write([put('items', 'opener', incarnations[i]!)], 'strict');
        expect(await outcomeOf(write)).to.equal(isLast ? 'written' : 'superseded');
      }
      expect(asMap(await place.next().open())).to.deep.equal({ 'items/a': 1, 'items/opener': 5 });
    });
  });

  describe('full', () => {
    it('rejects with `store-full`, writes none of it, and nothing behind it', async function () {
      const place = placeOf();
      if (!place.setFull) return this.skip();
      const store = await openedWith(place, put('items', 'before', 1), put('cells', 'gone', 1));
      await place.setFull(true);
      const writes = [
        store.write([put('items', 'before', 2), remove('cells', 'gone'), put('meta', 'x', 1)], 'strict'), // prettier-ignore
        store.write([put('items', 'behind', 1)], 'relaxed'),
      ];
      expect(await Promise.all(writes.map(outcomeOf))).to.deep.equal(['store-full', 'store-full']);
      await place.setFull(false);
      const late = store.write([remove('items', 'before')], 'strict');
      expect(await outcomeOf(late), 'room alone does not bring the lost writes back').to.equal(
        'store-full',
      );
      expect(asMap(await store.open())).to.deep.equal({ 'items/before': 1, 'cells/gone': 1 });
      await store.write([put('items', 'after', 1)], 'strict');
      await store.close();
      expect(asMap(await place.next().open())).to.have.property('items/after', 1);
    });

    it('loses nothing when it is opened, and takes what fits when there is room', async function () {
      const place = placeOf();
      if (!place.setFull) return this.skip();
      await (await openedWith(place, put('items', 'a', 1))).close();
      await place.setFull(true);
      // It may have room for one more count of its openings, or not.
      expect(await outcomeOf(place.next().open())).to.be.oneOf(['written', 'store-full']);
      await place.setFull(false);
      const store = place.next();
      expect(asMap(await store.open())).to.deep.equal({ 'items/a': 1 });
      await store.write([put('items', 'b', 2)], 'strict');
      await store.close();
    });
  });

  describe('damaged records', () => {
    it('are told, are not believed, and cost none of the others', async function () {
      const place = placeOf();
      if (!place.damage) return this.skip();
      const changes = (['meta', 'items', 'cells'] as const).flatMap(table =>
        ['good', 'bad', 'ключ'].map(key => put(table, key, { text: `${table} ${key}` })),
      );
      await (await openedWith(place, ...changes)).close();
      for (const table of ['meta', 'items', 'cells'] as const) await place.damage(table, 'bad');
      const image = await place.next().open();
      expect(namesOf(image)).to.have.members(['meta/bad', 'items/bad', 'cells/bad']);
      const kept = changes.filter(({ key }) => key !== 'bad');
      expect(asMap(image)).to.deep.equal(stateAfter([kept]));
    });

    it('stay until they are replaced or deleted', async function () {
      const place = placeOf();
      if (!place.damage) return this.skip();
      const keys = ['a', 'b', 'c'];
      await (await openedWith(place, ...keys.map(key => put('items', key, 1)))).close();
      for (const key of keys) await place.damage('items', key);
      const store = place.next();
      expect(namesOf(await store.open())).to.have.members(['items/a', 'items/b', 'items/c']);
      await store.write([put('items', 'a', 2), remove('items', 'b')], 'strict');
      await store.close();
      const next = place.next();
      const image = await next.open();
      expect(namesOf(image)).to.deep.equal(['items/c']);
      expect(asMap(image)).to.deep.equal({ 'items/a': 2 });
      await next.write([put('items', 'c', 3)], 'strict');
      expect(await place.next().open()).to.deep.include({ damaged: [] });
    });
  });
}

/** Crashes when so many writes are known to be durable, and looks at what the next page finds. */
async function crashAt(place: StorePlace, point: number, burst: number): Promise<void> {
  const history = Array.from({ length: BATCH_COUNT }, (_, i) => batch(i));
  const store = place.next();
  await store.open();
  const outcomes: Promise<string>[] = [];
  const durable: number[] = [];
  const issue = (i: number): Promise<string> => {
    const outcome = outcomeOf(store.write(history[i]!, durabilityOf(i)));
    outcomes.push(outcome);
    return outcome.then(result => {
      if (result === 'written') durable.push(i);
      return result;
    });
  };
  while (durable.length < point) {
    const from = outcomes.length;
    const issued = Array.from({ length: Math.min(burst, BATCH_COUNT - from) }, (_, i) =>
      issue(from + i),
    );
    // The first of a burst that is needed; the others are under way when the page is gone.
    for (const one of issued) if (durable.length < point) await one;
  }
  // And more of them, of which nothing is known.
  for (let i = 0; i < burst && outcomes.length < BATCH_COUNT; i++) void issue(outcomes.length);
  const knownCount = durable.length;
  const issuedCount = outcomes.length;
  await place.crash?.(store);
  const next = place.next();
  const image = await next.open();
  const found = asMap(image);
  const foundCount = Number(found['meta/last'] ?? -1) + 1;
  const where = `crash at ${point}: ${foundCount} of ${issuedCount} found`;
  expect(foundCount, where).to.be.within(knownCount, issuedCount);
  expect(found, where).to.deep.equal(stateAfter(history.slice(0, foundCount)));
  expect(image.damaged, where).to.deep.equal([]);
  const refused = place.crash ? [] : await Promise.all(outcomes);
  for (const [i, outcome] of refused.entries()) {
    // What is there may have been durable before its page could be told, and not the other way.
    if (i >= foundCount) expect(outcome, `${where}, write ${i}`).to.equal('superseded');
  }
  await next.write(batch(BATCH_COUNT), 'strict');
  await next.close();
  const all = [...history.slice(0, foundCount), batch(BATCH_COUNT)];
  const last = place.next();
  expect(asMap(await last.open()), where).to.deep.equal(stateAfter(all));
  await last.close();
}

/** Changes all over the tables, so that a torn batch, or two out of order, would show. */
function batch(i: number): Change[] {
  const many = i % 8 === 5 ? 60 : 2;
  return [
    ...Array.from({ length: many }, (_, k) => put('items', `k${(i + k) % 70}`, { i, k })),
    put('cells', `c${i % 3}`, new Uint8Array(200).fill(i)),
    ...(i % 4 === 3 ? [remove('items', `k${i - 2}`), remove('cells', `c${(i + 1) % 3}`)] : []),
    put('meta', 'last', i),
  ];
}

function durabilityOf(i: number): Durability {
  return i % 3 === 1 ? 'strict' : 'relaxed';
}

function stateAfter(batches: readonly (readonly Change[])[]): Record<string, Value> {
  const state = new Map<string, Value>();
  for (const { table, key, value } of batches.flat()) {
    if (value === undefined) state.delete(`${table}/${key}`);
    else state.set(`${table}/${key}`, value);
  }
  return Object.fromEntries(state);
}

function namesOf({ damaged }: StoreImage): string[] {
  return damaged.map(({ table, key }) => `${table}/${key}`);
}

function outcomeOf(work: Promise<unknown>): Promise<'written' | TabringErrorCode> {
  return work.then(
    () => 'written',
    (error: TabringError) => error.code,
  );
}
