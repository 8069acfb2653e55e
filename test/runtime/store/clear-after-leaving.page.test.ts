import { expect } from 'chai';
import { deleteDB, openDB } from 'idb';
import { clearAfterLeaving } from '../../../src/runtime/store/forget-network.ts';
import { holdersKey } from '../../../src/runtime/store/named-holders.ts';
import { openPeerDatabase } from '../../../src/runtime/store/peer-database.ts';
import { createPeerId, storeNameOf } from '../../../src/runtime/store/store-name.ts';

/** The time of a logout that this tab has slept through. */
const LONG_AGO_MS = 0;

async function withStoreAndNote() {
  const network = `late-${crypto.randomUUID()}`;
  const name = storeNameOf(network, createPeerId());
  const created = await openPeerDatabase({ name, mayCreate: true, onLost: () => {} });
  created?.close();

  // Like that of a suspended tab, this connection stays open when a deletion asks it to close.
  const database = await openDB(name);
  localStorage.setItem(holdersKey(network), '[]');
  return { network, name, database };
}

describe('a tab that wakes up after a logout', () => {
  it('removes its notes, also while the browser is still deleting its store', async () => {
    const { network, name, database } = await withStoreAndNote();
    const deleted = deleteDB(name);

    // The deletion goes on only after the tab has listed the stores.
    const cleared = clearAfterLeaving(network, LONG_AGO_MS);
    await indexedDB.databases();
    database.close();
    await Promise.all([deleted, cleared]);

    expect(localStorage.getItem(holdersKey(network))).to.equal(null);
  });

  it('keeps the notes of a later login', async () => {
    const { network, name, database } = await withStoreAndNote();
    await clearAfterLeaving(network, LONG_AGO_MS);
    expect(localStorage.getItem(holdersKey(network))).to.equal('[]');

    database.close();
    await deleteDB(name);
    localStorage.removeItem(holdersKey(network));
  });
});
