import { expect } from 'chai';
import * as v from 'valibot';
import {
  collection,
  exportFile,
  outbox,
  UndoManager,
  type PartitionStore,
} from '../../../../src/services/collections/index.ts';
import { MemoryStore } from '../memory-store.ts';
import { codeOf } from '../tasks.ts';
import { MODES, Site } from './site.ts';

const [PEER, OFFLINE_PEER] = MODES;
const COMMON = { id: v.string(), note: v.optional(v.string()) };

const oldOf = (store: PartitionStore, offline = false) =>
  collection(store, 'people', { row: v.object({ ...COMMON, name: v.string() }), offline });
const newOf = (store: PartitionStore) =>
  collection(store, 'people', {
    row: v.object({ ...COMMON, title: v.string() }),
    version: 1,
    upgrade: ({ name, ...rest }) => ({ ...rest, title: name }),
  });

describe('an old page', () => {
  it('computes nothing from a lost field, exports nothing, and undoes what it can', () =>
    Site.run(PEER, async site => {
      const page = await site.load();
      const [old, undo] = [oldOf(page), new UndoManager(page)];
      await old.insert({ id: 'a', name: 'Anna' });
      await undo.transaction(tx => old.in(tx).update('a', { name: 'Ann' }));
      await undo.transaction(tx => old.in(tx).update('a', { note: 'x' }));
      await newOf(site.office).ready();
      const calls = [
        () => old.update('a', row => ({ ...row, note: `for ${row.name}` })),
        () => page.transaction(async tx => (await old.in(tx).get('a'))?.name),
        () => page.transaction(async tx => (await old.in(tx).where({}).first())?.name),
        () => exportFile(old, { format: 'jsonl' }),
      ];
      for (const call of calls) expect(await codeOf(call), String(call)).to.equal('outdated');
      await undo.undo();
      expect(await codeOf(undo.undo())).to.equal('outdated');
      expect(await newOf(site.office).get('a')).to.deep.equal({ id: 'a', title: 'Ann' });
      await old.update('a', row => ({ ...row, note: row.id }));
    }));

  it('commits an offline edit of an optional field that both versions have', () =>
    Site.run(OFFLINE_PEER, async site => {
      await oldOf(site.office).insert({ id: 'a', name: 'Ann' });
      const page = await site.load();
      const old = oldOf(page, true);
      await old.localRows();
      await site.disconnect();
      await old.update('a', { note: 'x' });
      await newOf(site.office).ready();
      site.sim.heal();
      await site.until(() => outbox(page).state.pending.length === 0, 60_000);
      expect(await newOf(site.office).get('a')).to.include({ note: 'x' });
    }));

  it('does not write rows whose constrained field only a newer page fills with a default', async () => {
    const store = new MemoryStore();
    const old = oldOf(store);
    await old.insert({ id: 'a', name: 'Ann' });
    const row = v.object({ ...COMMON, name: v.string(), site: v.optional(v.string(), 'main') });
    await collection(store.newTab(), 'people', { row, unique: { name: ['site', 'name'] } }).ready();
    const twins = ['b', 'c'].map(id => ({ id, name: 'Ann' }));
    expect(await codeOf(old.insert(twins[0]!))).to.equal('outdated');
    expect(await codeOf(old.insertAll(twins))).to.equal('outdated');
    expect(await codeOf(old.update('a', { name: 'Anna' }))).to.equal('no error');
  });
});
