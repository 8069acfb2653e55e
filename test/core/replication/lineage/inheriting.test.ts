import { expect } from 'chai';
import { encode } from '../../../../src/core/kernel/codec.ts';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { markedKey } from '../../../../src/core/replication/lineage/changes/bases.ts';
import { firstRecords } from '../../../../src/core/replication/lineage/changes/inheriting.ts';
import type { Item } from '../../../../src/core/replication/replica-message.ts';
import { Placement } from '../../../../src/core/replication/views/placement.ts';

const placement = new Placement({ degree: 4, slotCount: 4 });
const version = { counter: 1, writer: 'ann' as PeerId, incarnation: 1 };

/** The items of the lineage `self`, which continues `root` for good. */
function continued(self: string, root: string, items: readonly Item[]): Item[] {
  const lineages = { self, parent: root, root, isForGood: true };
  const state = { placement, floors: new Map(), items, confirmed: items, running: [] };
  return [...items, ...firstRecords({ ...lineages, ...state }).map(put => ({ ...put, version }))];
}

describe('a second continuation for good', () => {
  it('records again that it has marks of the first lineage, if the slot with that record is lost', () => {
    const items = ['a', 'b', 'c', 'd', 'e'].map(key => ({ key, value: encode(key), version }));
    const note = markedKey('first');
    const left = continued('second', 'first', items).filter(
      ({ key }) => placement.slotOf(key) !== placement.slotOf(note),
    );
    expect(continued('third', 'second', left).map(({ key }) => key)).to.include(note);
  });
});
