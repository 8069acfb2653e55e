import { expect } from 'chai';
import { openDB } from 'idb';
import type { Change } from '../../../src/core/kernel/machine.ts';
import { IndexedDbStore } from '../../../src/runtime/store/indexeddb-store.ts';
import { createPeerId, storeNameOf } from '../../../src/runtime/store/store-name.ts';
import { expectCode } from '../../support/errors.ts';
import { sleep } from '../../support/promises.ts';

/** Whether any record of the database has this text in it. */
async function holds(name: string, text: string): Promise<boolean> {
  const database = await openDB(name);
  const tables = await Promise.all([...database.objectStoreNames].map(one => database.getAll(one)));
  database.close();
  const records = tables.flat().filter(record => record instanceof Uint8Array);
  return records.some(record => new TextDecoder('latin1').decode(record).includes(text));
}

const item = (key: string, value: string | undefined): Change => ({ table: 'items', key, value });

describe('a store that is not written any more', () => {
  it('removes replaced and deleted values by itself, and still fences its former opener', async function () {
    this.timeout(60_000);
    const options = { network: 'folding', peer: createPeerId() };
    const name = storeNameOf(options.network, options.peer);
    const [former, store] = [new IndexedDbStore(options), new IndexedDbStore(options)];
    await former.open();
    const large = 'private'.repeat(5_000);
    await former.write([item('a', 'private'), item('b', large), item('c', 'kept')], 'strict');
    await former.write([item('a', undefined), item('b', 'replaced')], 'strict');
    await store.open();
    expect(await holds(name, 'private')).to.equal(true);
    while (await holds(name, 'private')) await sleep(500);
    await expectCode(former.write([item('c', 'late')], 'strict'), 'superseded');
    expect((await store.open()).records).to.deep.equal([item('b', 'replaced'), item('c', 'kept')]);
    await former.close();
    await store.destroy();
  });
});

describe('the reserve of a store', () => {
  it('shrinks when the values are deleted, and grows again', async () => {
    const options = { network: 'reserve', peer: createPeerId(), layout: { journalBytes: 1 } };
    const store = new IndexedDbStore(options);
    await store.open();
    const database = await openDB(storeNameOf(options.network, options.peer));
    const pieceCount = () => database.count('self', IDBKeyRange.bound('reserve', 'reserve~'));
    const writeAll = (value: string | undefined) =>
      store.write(
        Array.from({ length: 40 }, (_, i) => item(`key ${i}`, value)),
        'strict',
      );
    await writeAll('x'.repeat(50_000));
    expect(await pieceCount()).to.equal(8);
    await writeAll(undefined);
    while ((await pieceCount()) > 1) await sleep(50);
    expect(await pieceCount()).to.equal(1);
    await writeAll('x'.repeat(50_000));
    expect(await pieceCount()).to.equal(8);
    database.close();
    await store.destroy();
  }).timeout(60_000);
});

describe('a store that is being filled', () => {
  it('writes its items straight into blocks, where the next opener can change them', async () => {
    const options = { network: 'filling', peer: createPeerId() };
    const filled = new IndexedDbStore({ ...options, layout: { isFilling: true } });
    await filled.open();
    await filled.write([item('a', 'private'), item('b', 'kept')], 'relaxed');
    await filled.write([item('c', 'private')], 'strict');
    await filled.close();
    const name = storeNameOf(options.network, options.peer);
    const database = await openDB(name);
    expect(await database.count('blocks').finally(() => database.close())).to.equal(2);
    const store = new IndexedDbStore(options);
    expect((await store.open()).records).to.have.length(3);
    await store.makeRoom([item('a', undefined), item('c', 'replaced')]);
    expect(await holds(name, 'private')).to.equal(false);
    expect((await store.open()).records).to.deep.equal([item('b', 'kept'), item('c', 'replaced')]);
    await store.destroy();
  });
});
