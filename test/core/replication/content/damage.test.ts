import { expect } from 'chai';
import type { StoreTable } from '../../../../src/core/kernel/machine.ts';
import { readRecords } from '../../../../src/core/peer/records.ts';
import { FORGOTTEN_KEY, recordsOf } from '../../../../src/core/replication/views/slot-records.ts';
import { FIRST_SLOT, HandmadeReplicas, itemOf, slotRecord, viewOf } from '../handmade-replicas.ts';

type Row = { readonly table: string; readonly key: string; readonly value: unknown };
type Lost = { readonly table: StoreTable; readonly key: string | null };

function found(records: readonly Row[], damaged: readonly Lost[] = []) {
  return readRecords({ records, damaged }).replicas;
}

const WHOLE = { damagedKeys: [], damagedSlots: [], isAllDamaged: false };

describe('the damage found in a store', () => {
  const record = slotRecord(3, viewOf(3, 'X B C'), { cells: { 0: 'holding' } });
  const cells = recordsOf([record]).map(({ table, key, value }) => ({ table, key, value }));

  it('is empty if all records are intact', () => {
    const item = itemOf('k', 1);
    const replicas = found([...cells, { table: 'items', key: 'k', value: item }]);
    expect(replicas).to.deep.include({ items: [item], slots: [record], ...WHOLE });
  });

  it('names the key of an unreadable item, and the slots of an unreadable block', () => {
    const slots = Array.from({ length: 64 }, (_, i) => 64 + i);
    const byStore = found(
      [],
      [
        { table: 'items', key: 'k' },
        { table: 'cells', key: '1' },
      ],
    );
    const byItself = found([
      { table: 'items', key: 'k', value: itemOf('another', 1) },
      { table: 'cells', key: '1', value: 'no record' },
    ]);
    for (const replicas of [byStore, byItself]) {
      expect(replicas).to.deep.include({ ...WHOLE, damagedKeys: ['k'], damagedSlots: slots });
      expect([replicas.items, replicas.slots]).to.deep.equal([[], []]);
    }
  });

  it('covers everything if the key of a record, or the list of earlier damage, is unreadable', () => {
    const cases: Lost[] = [
      { table: 'items', key: null },
      { table: 'cells', key: null },
      { table: 'meta', key: null },
      { table: 'cells', key: 'odd' },
      { table: 'meta', key: FORGOTTEN_KEY },
    ];
    for (const lost of cases) {
      expect(found([], [lost]).isAllDamaged, JSON.stringify(lost)).to.equal(true);
    }
    const odd = { table: 'meta', key: FORGOTTEN_KEY, value: [[3, 1]] };
    expect(found([odd]).isAllDamaged).to.equal(true);
    expect(found([], [{ table: 'meta', key: 'place' }]).isAllDamaged).to.equal(false);
  });

  it('includes the slots in the stored list of earlier damage', () => {
    const row = {
      table: 'meta',
      key: FORGOTTEN_KEY,
      value: [
        [2, 3],
        [9, 9],
      ],
    };
    expect(found([row]).damagedSlots).to.deep.equal([2, 3, 9]);
  });

  it('is remembered over a restart, although the damaged record was overwritten', () => {
    const world = new HandmadeReplicas().add('X', { damaged: [{ table: 'cells', key: '0' }] });
    const view = viewOf(3, 'X B C');
    const groups = [{ slots: FIRST_SLOT, view, before: view }];
    world.throwAt('X', { type: 'view.chosen', groups });
    expect(world.stored('X', 0)?.cells).to.deep.equal([{ replica: 0, state: 'lost' }]);
    world.restart('X');
    const other = [{ slots: [[1, 1]] as [number, number][], view, before: view }];
    world.throwAt('X', { type: 'view.chosen', groups: other });
    expect(world.stored('X', 1)?.cells).to.deep.equal([{ replica: 0, state: 'lost' }]);
  });
});
