import { expect } from 'chai';
import * as fc from 'fast-check';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { tableOf, type ItemTable } from '../../../../src/core/replication/content/item-table.ts';
import { PARTITION_PREFIX } from '../../../../src/core/replication/content/partition-key.ts';
import { WHOLE } from '../../../../src/core/replication/content/sort-key.ts';
import {
  UnreadableItem,
  type UnreadItem,
} from '../../../../src/core/replication/content/unread-item.ts';
import type { Item } from '../../../../src/core/replication/replica-message.ts';

const TERMS = { degree: 4, slotCount: 4 };
const PARTITION = `${PARTITION_PREFIX}rows/`;
const KEYS = ['a', 'b', 'c', 'd', 'e', 'f'].flatMap(name => [name, PARTITION + name]);

const itemOf = (key: string, counter = 1, isDeleted = false): Item => ({
  key,
  version: { counter, writer: 'writer' as PeerId, incarnation: 1 },
  value: isDeleted ? null : Uint8Array.of(counter),
});
const unreadOf = (item: Item): UnreadItem => ({ key: item.key, length: 9, decode: () => item });
const keysOf = (items: Iterable<{ key: string }>) => Array.from(items, ({ key }) => key).sort();

const USES: Record<string, (table: ItemTable, item: Item, slot: number) => unknown> = {
  get: (table, { key }) => table.get(key),
  put: (table, item) => table.put(item),
  remove: (table, { key }) => table.remove(key),
  range: table => [...table.range(PARTITION)],
  sizeOf: table => table.sizeOf(PARTITION),
  rangeContent: table => table.rangeContent(PARTITION, WHOLE),
  digest: (table, _, slot) => table.digest(slot),
  countIn: (table, _, slot) => table.countIn(slot),
  in: (table, _, slot) => keysOf(table.in(slot)),
  deletions: (table, _, slot) => keysOf(table.deletionsBefore(slot, 1)),
  slots: table => [table.size, new Set(table.slots())],
  all: table => [keysOf([...table.all()].map(({ item }) => item)), table.bytes, table.valueCount],
  readAhead: table => void table.readAhead(1),
};

describe('an item table with unread items', () => {
  it('behaves like a fully decoded table', async () => {
    const anyItem = fc
      .tuple(fc.constantFrom(...KEYS), fc.integer({ min: 1, max: 3 }), fc.boolean())
      .map(fields => itemOf(...fields));
    const stored = fc.uniqueArray(anyItem, { selector: ({ key }) => key });
    const uses = fc.array(fc.tuple(fc.constantFrom(...Object.keys(USES)), anyItem));
    const property = fc.property(stored, fc.nat(3), uses, (items, readCount, steps) => {
      const whole = tableOf(TERMS, { items });
      const unread = items.slice(readCount).map(unreadOf);
      const lazy = tableOf(TERMS, { items: items.slice(0, readCount), unread });
      for (const [name, item] of steps) {
        const [use, slot] = [USES[name]!, whole.placement.slotOf(item.key)];
        expect(use(lazy, item, slot), name).to.deep.equal(use(whole, item, slot));
      }
    });
    await fc.assert(property, { seed: 1, numRuns: 1_000 });
  });

  it('throws for the slot of an unreadable record, and serves the other slots', () => {
    const bad = { key: 'bad', length: 9, decode: () => itemOf('another key') };
    const keys = Array.from({ length: 20 }, (_, i) => `key ${i}`);
    const unread = [...keys.map(key => unreadOf(itemOf(key))), bad];
    const table = tableOf(TERMS, { items: [], unread });
    for (const key of [...keys, 'bad', 'bad']) {
      const isBeside = table.placement.slotOf(key) === table.placement.slotOf('bad');
      if (isBeside) expect(() => table.get(key)).to.throw(UnreadableItem);
      else expect(table.get(key)).to.deep.equal(itemOf(key));
    }
  });
});
