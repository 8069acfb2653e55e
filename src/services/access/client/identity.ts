import { deleteDB, openDB, type IDBPDatabase } from 'idb';
import { Connection, withinDeadline } from '../../../kit/connection.ts';
import { messageOf } from '../../../kit/errors.ts';
import { postStoredNotice, watchStoredNotices } from '../../../kit/stored-notice.ts';
import type { MemoryRecords } from '../../collections/remote/client-side.ts';
import { AccessError, checks } from '../errors.ts';
import type { User } from '../protocol/levels.ts';
import { CURVE } from '../protocol/proof.ts';

/** The outbox's database has the same store and version. */
const STORE = 'records';

/** A device's key, and the place of what it keeps. */
export interface Identity {
  readonly keys: CryptoKeyPair;
  /** The user that a gateway has named last; null before the first contact. */
  readonly user: User | null;
  /** Begins the name of the outbox's database. Null if the outbox is in memory. */
  readonly storagePrefix: string | null;
  /** The outbox on a simulated disk. */
  readonly records?: MemoryRecords | undefined;
  remember(user: User): Promise<void>;
  /** Deletes the key, the outbox and the copies. */
  forget(): Promise<void>;
  /** Calls back when another client of this device forgets it. Returns an unsubscribe function. */
  onForgotten?(listener: () => void): () => void;
}

/** Counts the pending and the rejected actions that a device has stored, also if its outbox is closed. */
export async function countStoredEdits({ storagePrefix, records }: Identity): Promise<number> {
  const keys =
    storagePrefix === null
      ? [...(records?.records.keys() ?? [])]
      : await withDatabase(`${storagePrefix}offline`, database => database.getAllKeys(STORE));
  return keys.filter(key => typeof key === 'string' && /^(action|rejected)\//.test(key)).length;
}

/** For keys that the application keeps. */
export function givenIdentity(keys: CryptoKeyPair): Identity {
  const { privateKey, publicKey } = checks.object('keys', keys);
  const isValid = (key: CryptoKey | undefined, type: string): boolean =>
    key?.type === type &&
    key.algorithm.name === CURVE.name &&
    (key.algorithm as EcKeyAlgorithm).namedCurve === CURVE.namedCurve;
  if (!isValid(privateKey, 'private') || !isValid(publicKey, 'public')) {
    throw checks.refusal('keys', 'a CryptoKeyPair for ECDSA with the curve P-256', keys);
  }
  return {
    keys,
    user: null,
    storagePrefix: null,
    remember: async () => {},
    forget: async () => {},
  };
}

/** The key of this browser for a network, which scripts cannot export. The first call creates it. */
export async function storedIdentity(network: string, device: string): Promise<Identity> {
  if (typeof indexedDB === 'undefined') {
    throw new AccessError(
      'invalid-argument',
      "there is no IndexedDB here to keep the device's key: pass keys",
    );
  }
  const storagePrefix = `tabring-client/${encodeURIComponent(network)}/${encodeURIComponent(device)}/`;
  const name = `${storagePrefix}identity`;
  const created = await crypto.subtle.generateKey(CURVE, false, ['sign', 'verify']);
  const { keys, user } = await withDatabase(name, async database => {
    // One transaction, so that two new tabs agree on the key.
    const tx = database.transaction(STORE, 'readwrite', { durability: 'strict' });
    const read = async () => {
      const known = (await tx.store.get('keys')) as CryptoKeyPair | undefined;
      if (!known) await tx.store.put(created, 'keys');
      return {
        keys: known ?? created,
        user: ((await tx.store.get('user')) ?? null) as User | null,
      };
    };
    return (await Promise.all([read(), tx.done]))[0];
  });
  return {
    keys,
    user,
    storagePrefix,
    remember: latest =>
      withDatabase(name, async database => void (await database.put(STORE, latest, 'user'))),
    async forget() {
      const channel = new BroadcastChannel(name);
      channel.postMessage(null);
      channel.close();
      postStoredNotice(name, String(Date.now()));

      await withinDeadline('deleting the data', deleteDevice(storagePrefix)).catch(failed);
    },
    onForgotten(listener) {
      const channel = new BroadcastChannel(name);
      channel.onmessage = listener;

      const sinceMs = Date.now();
      const stopStored = watchStoredNotices(name, text => {
        // A late notice must not end a client that has connected after the logout.
        if (Number(text) >= sinceMs) listener();
      });
      return () => {
        channel.close();
        stopStored();
      };
    },
  };
}

/**
 * A new identity must never send the actions of the former one, so the key outlasts the outbox's content. A suspended tab
 * blocks the deletion of the outbox, but not a write. So the outbox is emptied first, and the key need not wait for that tab.
 */
async function deleteDevice(storagePrefix: string): Promise<void> {
  const outbox = `${storagePrefix}offline`;
  const isEmptied = await withDatabase(outbox, database => database.clear(STORE)).then(
    () => true,
    () => false, // A full or damaged database can still be deleted.
  );

  const outboxDeleted = deleteDB(outbox);
  if (!isEmptied) await outboxDeleted;
  await Promise.all([outboxDeleted, deleteDB(`${storagePrefix}identity`)]);
}

async function withDatabase<T>(
  name: string,
  work: (database: IDBPDatabase) => Promise<T>,
): Promise<T> {
  const connection = new Connection(() =>
    openDB(name, 1, { upgrade: opened => void opened.createObjectStore(STORE) }),
  );
  try {
    return await connection.use(work);
  } catch (cause) {
    return failed(cause);
  } finally {
    connection.close();
  }
}

function failed(cause: unknown): never {
  throw new AccessError(
    'store-failed',
    `the browser cannot use the device's database: ${messageOf(cause)}`,
    { cause },
  );
}
