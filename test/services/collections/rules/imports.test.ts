import { expect } from 'chai';
import { collection, exportFile, importFile } from '../../../../src/services/collections/index.ts';
import { describeInLabs } from '../labs.ts';
import { codeOf } from '../tasks.ts';
import { keysOf, OK, slot, SLOT } from './bookings.ts';

describeInLabs('a reference', (it, lab) => {
  it('to its own collection lets the rows be imported and cleared in any order', async () => {
    const store = await lab.openTab();
    const source = collection(store, 'source');
    const chain = Array.from({ length: 70 }, (_, id) => ({
      id,
      up: (id * 2) % 101 < 70 && id % 7 > 0 ? (id * 2) % 101 : null,
    }));
    await source.insertAll([...chain, { id: 'a', up: 'z' }, { id: 'z', up: 'a' }]);
    const copy = collection(store, 'copy', { references: { up: 'self' } });
    expect(await importFile(copy, await exportFile(source, { format: 'jsonl' }))).to.equal(72);
    expect(await copy.where({}).all()).to.eql(await source.where({}).all());
    expect(await codeOf(copy.where({ id: 'a' }).delete())).to.equal('referenced');
    expect(await copy.clear()).to.equal(72);
  });

  it('and noOverlap are checked before an import writes, whose rows may trade places', async () => {
    const store = await lab.openTab();
    const rooms = collection(store, 'rooms');
    const slots = collection(store, 'slots', { noOverlap: SLOT, references: { room: rooms } });
    await rooms.insert({ id: 'hall' });
    await slots.insertAll([slot('a', 1, 2), slot('b', 2, 3), slot('c', 3, 4)]);
    const load = (...rows: object[]) =>
      importFile(slots, rows.map(row => JSON.stringify(row)).join('\n'), { replace: true }).then(
        () => OK,
        ({ line, code }: { line: number; code: string }) => `${line} ${code}`,
      );
    const free = slot('x', 10, 20);
    expect(await load(free, slot('y', 3, 5))).to.equal('2 overlap');
    expect(await load(free, slot('y', 30, 31), slot('z', 15, 35), slot('w', 9, 11))).to.equal(
      '3 overlap',
    );
    expect(await load(free, slot('y', 5, 6, 'attic'), slot('z', 1, 2))).to.equal('2 not-found');
    expect(await load(free, slot('y', 6, 5))).to.equal('2 invalid-file');
    expect(await keysOf(slots)).to.equal('a b c');
    expect(await load(slot('y', 3, 4), slot('a', 2, 3), slot('b', 1, 2), slot('c', 4, 5))).to.equal(
      OK,
    );
  });
});
