import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { OwnStore } from '../../../src/runtime/store/own-store.ts';
import { asMap, put } from '../../support/conformance/store.ts';
import { restoredStubs } from '../../support/stubs.ts';

/** Nobody else runs a peer for this page. */
const seek = (): Promise<PeerId | null> => Promise.resolve(null);

describe('the store of a page without Web Locks', () => {
  const stubs = restoredStubs();
  const network = 'without locks';
  beforeEach(() => stubs.replace(navigator, 'locks', undefined));

  it('is in memory, and another one on each page', async () => {
    const claims = [1, 2].map(() => new OwnStore({ network, kind: 'indexeddb' }).acquire(seek));
    const stores = (await Promise.all(claims)).map(({ store }) => store);
    expect(stores.map(({ kind }) => kind)).to.deep.equal(['memory', 'memory']);
    const peers = await Promise.all(stores.map(async store => (await store.open()).peer));
    expect(new Set(peers).size).to.equal(2);
  });

  it('is there for the next run of the peer', async () => {
    const own = new OwnStore({ network, kind: 'indexeddb' });
    const { store } = await own.acquire(seek);
    const { peer } = await store.open();
    await store.write([put('items', 'a', 'kept')], 'strict');
    await own.letGo();
    const again = await (await own.acquire(seek)).store.open();
    expect(again.peer).to.equal(peer);
    expect(asMap(again)).to.deep.equal({ 'items/a': 'kept' });
  });
});
