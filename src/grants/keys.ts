import { openDB, type IDBPDatabase } from 'idb';
import { GrantError } from './errors.ts';

const [DATABASE, STORE] = ['tabring-grants', 'keys'];

/** Creates an Ed25519 key pair. Scripts can sign with its private key, but cannot export it. */
export async function generateKeys(): Promise<CryptoKeyPair> {
  try {
    return await crypto.subtle.generateKey('Ed25519', false, ['sign', 'verify']);
  } catch (cause) {
    const text = 'grants need Ed25519 in WebCrypto, on an https or localhost page';
    throw new GrantError('unsupported', text, { cause });
  }
}

/** This browser's key pair of this name. The first call creates it and stores it in IndexedDB. */
export async function storedKeys(name = 'default'): Promise<CryptoKeyPair> {
  // A transaction of IndexedDB cannot wait for WebCrypto, so the candidate is generated first.
  const candidate = await generateKeys();
  return withDatabase(async database => {
    const tx = database.transaction(STORE, 'readwrite', { durability: 'strict' });
    const stored = (await tx.store.get(name)) as CryptoKeyPair | undefined;
    if (!stored) await tx.store.put(candidate, name);
    await tx.done;
    return stored ?? candidate;
  });
}

/** Deletes this browser's key pair of this name. It cannot be recovered. */
export function forgetKeys(name = 'default'): Promise<void> {
  return withDatabase(database => database.delete(STORE, name));
}

async function withDatabase<T>(work: (database: IDBPDatabase) => Promise<T>): Promise<T> {
  const database = await openDB(DATABASE, 1, { upgrade: db => void db.createObjectStore(STORE) });
  try {
    return await work(database);
  } finally {
    database.close();
  }
}
