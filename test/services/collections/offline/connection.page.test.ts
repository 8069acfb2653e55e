import { expect } from 'chai';
import { Tabring } from '../../../../src/index.ts';
import { PageShelf } from '../../../../src/runtime/vault/copy/page-shelf.ts';
import { collection, outbox } from '../../../../src/services/collections/index.ts';
import { Stubs } from '../../../support/stubs.ts';

describe('a page whose IndexedDB connections were closed without an event', () => {
  const [network, stubs] = [`connection-${crypto.randomUUID()}`, new Stubs()];
  afterEach(() => stubs.restore());
  after(() => Tabring.forget({ network }));

  it('saves and commits its next edit and its next write, without a restart', async function () {
    this.timeout(60_000);
    const used = new Set<IDBDatabase>();
    const { transaction } = IDBDatabase.prototype;
    stubs.replace(IDBDatabase.prototype, 'transaction', function (this: IDBDatabase, ...args) {
      used.add(this);
      return transaction.apply(this, args);
    });
    const closeAll = (): void => used.forEach(database => database.close());
    const ring = await Tabring.join({ network });
    const [notes, events] = [collection(ring, 'notes', { offline: true }), [] as string[]];
    ring.on('problem', ({ error }) => events.push(error.message));
    ring.on('statuschange', ({ status }) => events.push(status));
    await notes.localRows();

    closeAll();
    await notes.insert({ id: 'a' });
    await outbox(ring).flush();
    closeAll();
    await ring.put('key', 1);
    expect(events).to.deep.equal([]);

    await ring.close();
    const back = await Tabring.join({ network });
    expect(await collection(back, 'notes').get('a')).to.deep.equal({ id: 'a' });
    expect(await back.get('key')).to.equal(1);
    await back.close();
  });

  it("still reads and writes the vault's cache", async () => {
    const ended = new AbortController();
    const shelf = new PageShelf(`${network}/`, ended.signal);
    const { transaction } = IDBDatabase.prototype;
    // Each connection serves one transaction.
    stubs.replace(IDBDatabase.prototype, 'transaction', function (this: IDBDatabase, ...args) {
      const begun = transaction.apply(this, args);
      this.close();
      return begun;
    });
    expect(await shelf.get(['key'])).to.deep.equal([undefined]);
    await shelf.write({ puts: new Map([['key', 1]]), deletions: [] });
    expect(await shelf.get(['key'])).to.deep.equal([1]);
    ended.abort();
  });
});

describe('a page whose dialog has held a transaction open until the browser has aborted it', () => {
  const [network, stubs] = [`dialog-${crypto.randomUUID()}`, new Stubs()];
  afterEach(() => stubs.restore());
  after(() => Tabring.forget({ network }));

  it('saves the edit of that transaction, once', async function () {
    this.timeout(60_000);
    const ring = await Tabring.join({ network });
    const notes = collection(ring, 'notes', { offline: true });
    await notes.localRows();
    let abortCount = 0;
    const { put } = IDBObjectStore.prototype;
    stubs.replace(IDBObjectStore.prototype, 'put', function (this: IDBObjectStore, value, key) {
      const request = put.call(this, value, key);
      if (abortCount > 0 || typeof key !== 'string' || !key.startsWith('action/')) return request;
      abortCount += 1;
      const error = new DOMException('Transaction timed out due to inactivity.', 'TimeoutError');
      Object.defineProperty(this.transaction, 'error', { value: error });
      request.addEventListener('success', () => this.transaction.abort());
      return request;
    });

    await notes.insert({ id: 'a' });
    await outbox(ring).flush();
    expect(abortCount).to.equal(1);
    expect(outbox(ring).state.rejected).to.deep.equal([]);
    expect(await notes.get('a', { consistency: 'linearizable' })).to.deep.equal({ id: 'a' });
    await ring.close();
  });
});
