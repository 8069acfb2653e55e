import { expect } from 'chai';
import * as fc from 'fast-check';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { itemBytes } from '../../../../src/core/replication/content/item-bytes.ts';
import { ItemTable, parseItem } from '../../../../src/core/replication/content/item-table.ts';
import { Placement } from '../../../../src/core/replication/views/placement.ts';
import type { Item } from '../../../../src/core/replication/replica-message.ts';
import { compareVersions, type Version } from '../../../../src/core/replication/content/version.ts';

const placement = new Placement({ degree: 4, slotCount: 8 });

/** The digests of all slots. */
function digestOf(table: ItemTable): string {
  return Array.from({ length: placement.slotCount }, (_, slot) => table.digest(slot)).join(' | ');
}

const version: fc.Arbitrary<Version> = fc.record({
  counter: fc.integer({ min: 1, max: 4 }),
  writer: fc.constantFrom('a', 'b', 'c').map(writer => writer as PeerId),
  incarnation: fc.integer({ min: 1, max: 3 }),
});

/** One version stands for one value: so the value is made of it. */
const item: fc.Arbitrary<Item> = fc
  .tuple(fc.constantFrom('k1', 'k2', 'k3', 'ключ'), version)
  .map(([key, own]) => ({
    key,
    version: own,
    value: own.counter === 4 ? null : Uint8Array.of(own.counter, own.incarnation),
  }));

function tableOf(items: readonly Item[]): ItemTable {
  const table = new ItemTable(placement);
  for (const one of items) table.put(one);
  return table;
}

describe('versions', () => {
  it('are totally ordered', async () => {
    const nullable = fc.option(version);
    await fc.assert(
      fc.property(nullable, nullable, nullable, (x, y, z) => {
        expect(Math.sign(compareVersions(x, y)) + Math.sign(compareVersions(y, x))).to.equal(0);
        const isSame = JSON.stringify(x) === JSON.stringify(y);
        expect(compareVersions(x, y) === 0).to.equal(isSame);
        if (compareVersions(x, y) <= 0 && compareVersions(y, z) <= 0) {
          expect(compareVersions(x, z)).to.be.at.most(0);
        }
      }),
      { numRuns: 1_000 },
    );
  });
});

describe('ItemTable', () => {
  it('keeps the newest version of each key, with the same digest for any order of puts', async () => {
    await fc.assert(
      fc.property(fc.array(item), fc.nat(), (items, turn) => {
        const at = items.length === 0 ? 0 : turn % items.length;
        const [one, two] = [
          tableOf(items),
          tableOf([...items.slice(at), ...items.slice(0, at)].reverse()),
        ];
        expect(digestOf(one)).to.equal(digestOf(two));
        expect(one.bytes).to.equal(two.bytes);
        for (const { key, version: own } of items) {
          expect(compareVersions(one.version(key), own)).to.be.at.least(0);
          expect(one.get(key)).to.deep.equal(two.get(key));
        }
        const held = [...one.all()].map(entry => entry.item);
        expect(one.bytes).to.equal(held.reduce((sum, next) => sum + itemBytes(next), 0));
      }),
    );
  });

  it('has a different digest when one version differs', () => {
    const one: Item = {
      key: 'k',
      version: { counter: 1, writer: 'a' as PeerId, incarnation: 1 },
      value: null,
    };
    const base = digestOf(tableOf([one]));
    for (const change of [{ counter: 2 }, { writer: 'b' as PeerId }, { incarnation: 2 }]) {
      const other = { ...one, version: { ...one.version, ...change } };
      expect(digestOf(tableOf([other])), JSON.stringify(change)).to.not.equal(base);
    }
    expect(digestOf(tableOf([]))).to.not.equal(base);
  });

  it('tracks the items, the count and the old deletions of each slot', async () => {
    await fc.assert(
      fc.property(fc.array(item), items => {
        const table = new ItemTable(placement);
        items.forEach((one, i) => table.put(one, i));
        let count = 0;
        for (const slot of table.slots()) {
          const own = [...table.in(slot)];
          expect(own.every(({ key }) => placement.slotOf(key) === slot)).to.equal(true);
          expect(table.countIn(slot)).to.equal(own.length);
          count += own.length;
          const deleted = own.filter(({ value }) => value === null);
          const highest = Math.max(0, ...deleted.map(one => one.version.counter));
          expect(table.deletedBefore(slot, items.length)).to.equal(highest);
          expect(table.deletedBefore(slot, 0)).to.equal(0);
        }
        expect(count).to.equal(table.size);
      }),
    );
  });

  it('subtracts the bytes of removed items', async () => {
    await fc.assert(
      fc.property(fc.array(item), items => {
        const table = tableOf(items);
        for (const { key } of items) table.remove(key);
        expect([table.bytes, table.size]).to.deep.equal([0, 0]);
        expect(table.remove('k1')).to.equal(false);
      }),
    );
  });

  it('parses a malformed record to null', () => {
    for (const odd of [null, 1, {}, { key: 'k' }, { key: '', version: null, value: null }]) {
      expect(parseItem(odd)).to.equal(null);
    }
  });
});
