import { expect } from 'chai';
import * as fc from 'fast-check';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { ItemTable } from '../../../../src/core/replication/content/item-table.ts';
import {
  compareTexts,
  partitionKey,
  WHOLE,
} from '../../../../src/core/replication/content/sort-key.ts';
import { Placement } from '../../../../src/core/replication/views/placement.ts';
import type { Item } from '../../../../src/core/replication/replica-message.ts';

const PARTITION = partitionKey('room');
const OTHER = partitionKey('roo');
const writer = 'a' as PeerId;

function item(element: string, counter: number, value: Uint8Array | null): Item {
  return { key: PARTITION + element, version: { counter, writer, incarnation: 1 }, value };
}

describe('a partition in the table of items', () => {
  const element = fc.constantFrom(
    ...Array.from({ length: 60 }, (_, i) => `${i % 7}${'x'.repeat(i % 3)}${i}`),
    '😀',
    '\ue000',
  );
  const step = fc.oneof(
    fc.record({
      type: fc.constant('put' as const),
      element,
      bytes: fc.integer({ min: -1, max: 9 }),
    }),
    fc.record({ type: fc.constant('remove' as const), element }),
    fc.record({ type: fc.constant('read' as const), from: element, to: element }),
  );

  it('keeps its ranges sorted and its size right under random puts and removals', async () => {
    await fc.assert(
      fc.property(fc.array(step, { maxLength: 200 }), steps => {
        const table = new ItemTable(new Placement({ degree: 4, slotCount: 8 }));
        const expected = new Map<string, Item>();
        table.put({ ...item('', 1, Uint8Array.of(1)), key: `${OTHER}m` });
        steps.forEach((one, i) => {
          if (one.type === 'put') {
            const value = one.bytes < 0 ? null : new Uint8Array(one.bytes);
            const put = item(one.element, i + 1, value);
            table.put(put);
            expected.set(one.element, put);
          } else if (one.type === 'remove') {
            table.remove(PARTITION + one.element);
            expected.delete(one.element);
          } else {
            const { from, to } = one;
            const wanted = [...expected.keys()]
              .filter(key => compareTexts(key, from) >= 0 && compareTexts(key, to) < 0)
              .sort(compareTexts);
            const range = [...table.range(PARTITION, { from, to })].map(found =>
              found.key.slice(PARTITION.length),
            );
            expect(range).to.deep.equal(wanted);
            const back = [...table.range(PARTITION, { from, to }, true)];
            expect(back.map(found => found.key.slice(PARTITION.length))).to.deep.equal(
              wanted.reverse(),
            );
          }
        });
        const live = [...expected.entries()].filter(([, { value }]) => value !== null);
        const bytes = live.reduce(
          (sum, [key, { value }]) => sum + key.length + (value?.length ?? 0),
          0,
        );
        expect(table.sizeOf(PARTITION)).to.deep.equal({ count: live.length, bytes });
        expect([...table.range(PARTITION)]).to.have.length(expected.size);
        expect([...table.range(OTHER)]).to.have.length(1);
      }),
    );
  });

  it('has equal content digests exactly if its live rows have equal versions', () => {
    const contentOf = (...items: Item[]): string => {
      const table = new ItemTable(new Placement({ degree: 4, slotCount: 8 }));
      for (const one of items) table.put(one);
      return table.rangeContent(PARTITION, WHOLE);
    };
    const [a, b] = [item('a', 1, Uint8Array.of(1)), item('b', 1, Uint8Array.of(1))];
    expect(contentOf(a, b)).to.equal(contentOf(b, a));
    expect(contentOf(a, item('b', 2, null))).to.equal(contentOf(a));
    const others = [[], [a], [b], [a, b], [item('a', 2, a.value), b]].map(items =>
      contentOf(...items),
    );
    expect(new Set(others).size).to.equal(others.length);
  });
});
