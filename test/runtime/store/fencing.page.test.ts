import { expect } from 'chai';
import { IndexedDbStore } from '../../../src/runtime/store/indexeddb-store.ts';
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
});
