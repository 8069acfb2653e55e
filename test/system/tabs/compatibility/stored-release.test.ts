import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { long } from '../../../support/scale.ts';
import { OLD, withRelease } from '../../releases/page.ts';
import type { Tab } from '../harness.ts';
import type {} from '../pages/collections.ts';
import { exportOf } from '../rings.ts';

const TODAY = '/test/system/tabs/pages/collections.html';

/** Joins, and declares a collection with two indexes. Runs in pages of both releases. */
async function open(): Promise<void> {
  window.ring = await window.Tabring.join({ network: 'test' });
  const validate = (value: unknown) => ({ value });
  const tasks = window.collections.collection(window.ring, 'tasks', {
    row: { '~standard': { version: 1, vendor: 'test', validate } },
    indexes: { agenda: ['owner', 'due'] },
    unique: { slug: ['slug'] },
  } as never);
  Object.assign(window, { tasks });
}

async function write(): Promise<void> {
  const { tasks } = window;
  const ring = window.ring!;
  await ring.put('value', { text: 'één', list: [1.5, null, true], bytes: Uint8Array.of(0, 255) });
  await ring.put('large', 'x'.repeat(100_000)); // In its table, not in the journal.
  for (const key of ['deleted', 'replaced']) await ring.put(key, 'y'.repeat(50_000));
  await ring.delete('deleted');
  await ring.put('replaced', 'small');
  for (const name of ['a', 'b', 'c']) {
    await ring.set('tags').add(name);
    await ring.partition('log').put(name, name.toUpperCase());
  }
  await ring.set('tags').remove('b');
  await ring.partition('log').delete('a');
  for (let id = 0; id < 6; id++) {
    await tasks.insert({ id, owner: id % 2 ? 'ann' : 'bob', due: 10 - id, slug: `slug ${id}` });
  }
  await tasks.update(1, { due: 0 });
  await tasks.delete(3);
}

async function read(): Promise<unknown> {
  const { tasks } = window;
  const ring = window.ring!;
  const { bytes, ...value } = (await ring.get<{ bytes: Uint8Array }>('value'))!;
  const idsOf = async (owner: string) =>
    (await tasks.where({ owner }).orderBy('due').all()).map(({ id }) => id);
  return {
    value: { ...value, bytes: [...bytes] },
    large: (await ring.get('large')) === 'x'.repeat(100_000),
    changed: [(await ring.get('deleted')) ?? null, await ring.get('replaced')],
    tags: (await ring.set<string>('tags').values()).sort(),
    log: (await ring.partition('log').range()).entries,
    agenda: [await idsOf('ann'), await idsOf('bob')],
    duplicate: await tasks
      .insert({ id: 9, owner: 'cy', due: 1, slug: 'slug 0' })
      .catch((error: { code: string }) => error.code),
  };
}

const WRITTEN = {
  value: { text: 'één', list: [1.5, null, true], bytes: [0, 255] },
  large: true,
  changed: [null, 'small'],
  tags: ['a', 'c'],
  log: [
    ['b', 'B'],
    ['c', 'C'],
  ],
  agenda: [
    [1, 5],
    [4, 2, 0],
  ],
  duplicate: 'duplicate',
};

function recordCount(tab: Tab, table: string): Promise<number> {
  return tab.evaluate(async records => {
    const result = <T>(request: IDBRequest<T>): Promise<T> =>
      new Promise(resolve => (request.onsuccess = () => resolve(request.result)));
    const [{ name = '' } = {}] = await indexedDB.databases();
    const database = await result(indexedDB.open(name));
    const count = await result(database.transaction(records).objectStore(records).count());
    database.close();
    return count;
  }, table);
}

describe('what release 9cdab27 has stored', () => {
  long(it)(
    'stays with a tab of that release while a new tab of the same browser comes and goes',
    () =>
      withRelease('9cdab27', {}, async browser => {
        const old = await browser.openTab(`${OLD}?wait`);
        await old.evaluate(open);
        await old.evaluate(() => window.ring!.put('large', 'x'.repeat(100_000)));
        const peer = await old.evaluate(() => String(window.ring!.id));
        const today = await browser.openTab(TODAY);
        await today.evaluate(open);
        await today.evaluate(() => window.ring!.put('new', 'y'.repeat(100_000)));
        await today.close();
        const found = await old.evaluate(async () => ({
          peer: String(window.ring!.id),
          lengths: [
            await window.ring!.get<string>('large'),
            await window.ring!.get<string>('new'),
          ].map(text => text?.length),
          version: (await indexedDB.databases()).find(({ name }) => name?.includes(window.ring!.id))
            ?.version,
        }));
        assert.deepEqual(found, { peer, lengths: [100_000, 100_000], version: 4 });
      }),
  );

  it('opens whole, from IndexedDB and from an exported file', () =>
    withRelease('9cdab27', {}, async browser => {
      const old = await browser.openTab(`${OLD}?wait`);
      await old.evaluate(open);
      await old.evaluate(write);
      const peer = await old.evaluate(() => window.ring!.id);
      const file = await exportOf(old);
      assert.ok((await recordCount(old, 'journal')) > 20, 'the journal has not been compacted');
      const today = await browser.openTab(TODAY);
      await old.close();

      const imported = await browser.openTab(TODAY, await browser.newContext());
      await imported.evaluate(
        bytes => window.Tabring.import(Uint8Array.from(bytes), { network: 'test' }),
        file,
      );
      for (const tab of [today, imported]) {
        await tab.evaluate(open);
        assert.equal(await tab.evaluate(() => window.ring!.id), peer);
        assert.deepEqual(await tab.evaluate(read), WRITTEN);
        await tab.evaluate(() =>
          window.tasks.insert({ id: 7, owner: 'cy', due: 1, slug: 'slug 3' }),
        );
      }
      // The first compaction converts the items; only the large one keeps a record of its own.
      await untilTrue(
        () => recordCount(today, 'blocks'),
        count => count > 0,
        20_000,
      );
      assert.equal(await recordCount(today, 'items'), 1);
      await today.page.reload();
      await today.evaluate(open);
      assert.deepEqual(await today.evaluate(read), WRITTEN);
    }));
});

/** Uses what release 9cdab27 added to the API, as its documentation shows. Runs in pages of both releases. */
async function program(): Promise<unknown[]> {
  const options = { network: `program ${Math.random()}`, store: 'memory' } as const;
  const [ring, other] = [await window.Tabring.join(options), await window.Tabring.join(options)];
  const room = ring.partition('room');
  await Promise.all(['a', 'b', 'c'].map(key => room.put(key, { key })));
  const { entries, next } = await room.range({ reverse: true, limit: 2 });
  const older = await other.partition('room').range({ reverse: true, after: next! });
  const count = await ring.transaction(async tx => {
    const { length } = (await tx.partition('room').range({ prefix: 'a' })).entries;
    tx.partition('room').put('d', length);
    return length;
  });
  for (const one of [ring, other]) {
    one.handle('count/1', () => 1, { merge: (a, b) => a + b });
    one.handle('double/1', payload => 2 * Number(payload));
  }
  const { answer, answered } = await ring.ask(null, { handler: 'count/1' });
  const replies = [
    await ring.request(other.id, 2, { handler: 'double/1' }),
    await ring.requestOwner('key', 3, { handler: 'double/1' }),
  ];
  const validate = (value: unknown) => ({ value });
  const row = { '~standard': { version: 1, vendor: 'test', validate } };
  const tasks = window.collections.collection(ring, 'tasks', { row } as never);
  await tasks.insert({ id: 'one', title: 'old' });
  await tasks.update('one', { title: 'new' });
  const rows = [await tasks.get('one'), await room.get('d')];
  await other.leave();
  await ring.leave();
  return [entries, older.entries, older.next, count, answer, answered, replies, rows];
}

describe('a program written for release 9cdab27', () => {
  it('has the same results today', () =>
    withRelease('9cdab27', {}, async browser => {
      const [old, today] = [await browser.openTab(`${OLD}?wait`), await browser.openTab(TODAY)];
      assert.deepEqual(await today.evaluate(program), await old.evaluate(program));
    }));
});
