import { expect } from 'chai';
import { IndexedDbStore } from '../../../src/runtime/store/indexeddb-store.ts';
import { SELF_KEY } from '../../../src/runtime/store/peer-database.ts';
import { seal } from '../../../src/runtime/store/sealed-record.ts';
import { createPeerId } from '../../../src/runtime/store/store-name.ts';
import { asMap, put } from '../../support/conformance/store.ts';
import { tabringCodeOf } from '../../support/errors.ts';
import { restoredStubs } from '../../support/stubs.ts';

describe('the store of a page that was suspended', () => {
  const stubs = restoredStubs();

  it('refuses its write after the next opener has cut the journal', async () => {
    const options = { network: 'fencing', peer: createPeerId(), layout: { journalBytes: 1 } };
    const former = new IndexedDbStore({ ...options, layout: {} });
    await former.open();
    await former.write([put('items', 'a', 'before')], 'strict');

    const wokeAtMs = Date.now() + 2_000;
    stubs.replace(Date, 'now', () => wokeAtMs);
    const next = new IndexedDbStore(options);
    await next.open();
    // It compacts the journal at once.
    for (const value of ['first', 'second']) await next.makeRoom([put('items', 'a', value)]);

    const late = await tabringCodeOf(former.write([put('items', 'a', 'late')], 'strict'));
    const content = asMap(await next.open());
    await former.close();
    await next.destroy();
    expect(late).to.equal('superseded');
    expect(content).to.deep.equal({ 'items/a': 'second' });
  });

  it('refuses a write if it lost the store between the check of its incarnation and that write', async () => {
    const peer = createPeerId();
    const store = new IndexedDbStore({ network: 'fencing', peer });
    await store.open();
    await store.write([put('items', 'a', 'before')], 'strict');

    let nowMs = Date.now() + 2_000;
    stubs.replace(Date, 'now', () => nowMs);
    const { transaction } = IDBDatabase.prototype;
    stubs.replace(IDBDatabase.prototype, 'transaction', function (this: IDBDatabase, ...args) {
      if (args[1] === 'readwrite') {
        // Later openers have raised the incarnation, and deleted their journal records.
        nowMs += 2_000;
        const self = transaction.call(this, 'self', 'readwrite').objectStore('self');
        self.put(seal('self', SELF_KEY, { peer, incarnation: 3 }), SELF_KEY);
      }
      return transaction.apply(this, args);
    });

    const late = await tabringCodeOf(store.write([put('items', 'a', 'late')], 'strict'));
    stubs.restore();
    const content = asMap(await store.open());
    await store.destroy();
    expect(late).to.equal('superseded');
    expect(content).to.deep.equal({ 'items/a': 'before' });
  });
});
