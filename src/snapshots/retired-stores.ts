import { deleteDB } from 'idb';
import type { Tabring } from '../api/tabring.ts';
import { TabringError } from '../core/kernel/errors.ts';
import type { PeerId } from '../core/kernel/machine.ts';
import type { Session } from '../runtime/session-contract.ts';
import { withinDeadline } from '../runtime/store/deadline.ts';
import { IndexedDbStore } from '../runtime/store/indexeddb-store.ts';
import { lineageInLog } from '../runtime/store/log-export.ts';
import { storeError } from '../runtime/store/peer-database.ts';
import { isRetired, takeBack } from '../runtime/store/set-aside.ts';
import { listStores } from '../runtime/store/store-claims.ts';
import { STORE_FILE_TYPE } from '../runtime/store/store-file.ts';
import { storeNameOf } from '../runtime/store/store-name.ts';
import { exportStore } from '../runtime/store/transfer.ts';
import { partsOf } from './back-up.ts';

/** The store of a peer whose network a restore has replaced, or a rollback has set back. It may have later writes. */
export interface RetiredStore {
  readonly peer: PeerId;
  /** The file that `ring.export` would have made before the restore. Rejects with TabringError `store-failed`. */
  export(): Promise<Blob>;
  /** Deletes the store. Rejects with TabringError `store-failed`. */
  discard(): Promise<void>;
}

/**
 * The stores that this browser has set aside because the ring's network was restored or rolled back. They stay until they are
 * discarded, or `Tabring.forget` is called. Empty for a tab that keeps nothing in IndexedDB.
 */
export async function retiredStores(ring: Tabring): Promise<RetiredStore[]> {
  const { tab, supervisor } = partsOf(ring);
  const { network, storagePrefix } = tab;
  const peers = storagePrefix ? await listStores(network) : [];
  return peers
    .filter(peer => isRetired(network, peer))
    .map(peer => ({
      peer,
      export: () => exportRetired(network, peer, supervisor.session),
      discard: () => discard(network, peer, supervisor.session),
    }));
}

async function withStore<T>(
  network: string,
  peer: PeerId,
  use: (store: IndexedDbStore) => Promise<T>,
): Promise<T> {
  const store = new IndexedDbStore({ network, peer });
  try {
    if (!(await store.connect({ mayCreate: false }))) {
      throw new TabringError('store-failed', 'the store has been discarded');
    }
    await store.open();
    return await use(store);
  } finally {
    await store.close();
  }
}

async function exportRetired(
  network: string,
  peer: PeerId,
  session: Session | null,
): Promise<Blob> {
  const bytes = await withStore(network, peer, store => exportStore(store, { network, session }));
  return new Blob([bytes as Uint8Array<ArrayBuffer>], { type: STORE_FILE_TYPE });
}

async function discard(network: string, peer: PeerId, session: Session | null): Promise<void> {
  // A store that cannot be read must still be deleted.
  const image = await withStore(network, peer, store => store.read()).catch(() => null);
  const lineage = image && lineageInLog(image);
  if (lineage) await (await session?.vaultCopy())?.discard(lineage);
  try {
    await withinDeadline('deleting the store', deleteDB(storeNameOf(network, peer)));
  } catch (error) {
    throw storeError(error, 'the store cannot be deleted');
  }
  takeBack(network, peer);
}
