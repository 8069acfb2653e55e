import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { runInThisContext } from 'node:vm';
import { gunzipSync } from 'node:zlib';
import * as v from 'valibot';
import { collection } from '../../../src/services/collections/index.ts';
import { MemoryStore } from './memory-store.ts';
import { codeOf, task, tasksOf, untilEqual } from './tasks.ts';

const script = gunzipSync(
  readFileSync(new URL('../../system/releases/9cdab27.js.gz', import.meta.url)),
);
const released = runInThisContext(
  `(() => {${script.toString()}; return released.collections.collection})()`,
) as typeof collection;

const NOTE = v.object({ id: v.number(), name: v.string() });
const notesOf = (count: number) =>
  Array.from({ length: count }, (_, id) => ({ id, name: `n${id}` }));

for (const [release, formerCollection] of Object.entries({
  today: collection,
  '9cdab27': released,
})) {
  describe(`a collection that a former page (library of ${release}) keeps writing to`, () => {
    it('has new defaults in reads and indexes', async () => {
      const store = new MemoryStore();
      const former = formerCollection(store, 'notes', { row: NOTE, indexes: { name: ['name'] } });
      await former.insertAll(notesOf(300));
      const row = v.object({ ...NOTE.entries, shelf: v.optional(v.string(), 'inbox') });
      const notes = collection(store, 'notes', { row, indexes: { shelf: ['shelf'] } });
      assert.equal((await notes.get(299))?.shelf, 'inbox');
      await notes.ready();
      const inbox = notes.where({ shelf: 'inbox' });
      let shown = 0;
      const stop = inbox.observe(rows => (shown = rows.length), { size: 1_000 });
      await untilEqual(() => shown, 300);
      await former.insert({ id: 300, name: 'late' });
      await untilEqual(() => shown, 301);
      stop();
      await former.update(1, { name: 'changed' });
      await former.delete(2);
      assert.equal(await inbox.count(), 300);
      assert.equal(await notes.where({ shelf: null as never }).count(), 0);
      assert.equal(await former.where({ name: 'changed' }).count(), 1);
      assert.ok((await notes.localRows()).every(({ shelf }) => shelf === 'inbox'));
      await notes.close();
    });

    it('upgrades each row once', async () => {
      const store = new MemoryStore();
      const former = formerCollection(store, 'notes', { row: NOTE });
      await former.insertAll(notesOf(3));
      const notes = collection(store, 'notes', {
        row: v.object({ id: v.number(), title: v.string() }),
        unique: { title: ['title'] },
        version: 2,
        upgrade: ({ name, ...rest }) => ({ ...rest, title: `${String(name)}!` }),
      });
      await notes.ready();
      // The former page cannot keep the constraint on the renamed field. Earlier releases do not notice that.
      const late = former.insert({ id: 3, name: 'late' });
      if (release === 'today') assert.equal(await codeOf(late), 'outdated');
      else await late;
      await notes.update(0, { title: 'own' });
      const rows = await notes.where({}).orderBy('title').all();
      assert.deepEqual(rows, [
        ...(release === 'today' ? [] : [{ id: 3, title: 'late!' }]),
        { id: 1, title: 'n1!' },
        { id: 2, title: 'n2!' },
        { id: 0, title: 'own' },
      ]);
      if (release === 'today') {
        assert.equal(await codeOf(former.update(1, { name: 'x' })), 'outdated');
      }
    });

    it('orders without regard to case and accents', async () => {
      const store = new MemoryStore();
      const former = formerCollection(store, 'notes', { row: NOTE });
      await former.insertAll(['Zoe', 'émile', 'adam'].map((name, id) => ({ id, name })));
      const notes = collection(store, 'notes', { row: NOTE, unique: { name: ['folded(name)'] } });
      await notes.ready();
      await former.update(2, { name: 'Øystein' });
      await notes.insert({ id: 3, name: 'Bea' });
      const expected = [
        { id: 3, name: 'Bea' },
        { id: 1, name: 'émile' },
        { id: 2, name: 'Øystein' },
        { id: 0, name: 'Zoe' },
      ];
      assert.deepEqual(await notes.where({}).orderBy('folded(name)').all(), expected);
      const plain = collection(store, 'notes', { row: NOTE });
      assert.deepEqual(
        await plain.where({}, { scan: true }).orderBy('folded(name)').all(),
        expected,
      );
      assert.equal(await notes.where({ 'folded(name)': { prefix: 'EM' } }).count(), 1);
      assert.equal(await codeOf(notes.insert({ id: 4, name: 'ZOË' })), 'duplicate');
    });

    it('loses a dropped or failed index entirely', async () => {
      const store = new MemoryStore();
      const former = formerCollection(store, 'notes', { row: NOTE });
      await former.insertAll(notesOf(300));
      const options = { row: NOTE, unique: { name: ['name'] } } as const;
      const leftovers = (): string[] =>
        store
          .partitionNames()
          .filter(name => name.includes('/index/') && !name.endsWith('/claims'));
      const strict = collection(store, 'notes', options);
      await strict.ready();
      assert.equal(
        await collection(store, 'notes', { row: NOTE }).dropIndex(['name'], { unique: true }),
        true,
      );
      await strict.insert({ id: 300, name: 'n0' });
      assert.deepEqual(leftovers(), []);
      assert.equal(await codeOf(collection(store, 'notes', options).ready()), 'duplicate');
      assert.deepEqual(leftovers(), []);
      await former.update(1, { name: 'n0' });
    });

    it('refuses another key field', async () => {
      const store = new MemoryStore();
      await formerCollection(store, 'notes', { row: NOTE }).insertAll(notesOf(2));
      await assert.rejects(
        collection(store, 'notes', { row: NOTE, key: 'name' }).get('n0'),
        /key field of notes is id/,
      );
      assert.equal((await collection(store, 'notes', { row: NOTE }).get(1))?.name, 'n1');
    });
  });
}

describe('deleting by a query', () => {
  it('removes its rows from all indexes, and no others', async () => {
    const tasks = tasksOf(new MemoryStore());
    const all = Array.from({ length: 500 }, (_, at) =>
      task(`t${at}`, { owner: at % 5 ? 'ann' : 'bob', slug: `s${at}` }),
    );
    await tasks.insertAll(all);
    assert.equal(await tasks.where({ owner: 'ann' }).delete(), 400);
    assert.equal(await tasks.where({ slug: { prefix: 's' } }).count(), 100);
    assert.equal(await tasks.clear(), 100);
    assert.equal(await tasks.where({ owner: 'bob' }).count(), 0);
  });
});
