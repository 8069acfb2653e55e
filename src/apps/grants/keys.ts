import { openDB } from 'idb';
import type { Tabring } from '../../index.ts';
import { simulatedStorage } from '../../kit/simulated-storage.ts';
import { GrantError } from './errors.ts';

const STORE = 'keys';
const KEY = 'own';

/** The errors by which Safari's private tabs refuse to store a `CryptoKey`. */
const REFUSALS: ReadonlySet<string> = new Set(['DataCloneError', 'UnknownError']);

const unstored = new WeakMap<Tabring, CryptoKeyPair>();

/** Creates an Ed25519 key pair. Scripts can sign with its private key, but cannot export it. */
export async function generateKeys(): Promise<CryptoKeyPair> {
  try {
    return await crypto.subtle.generateKey('Ed25519', false, ['sign', 'verify']);
  } catch (cause) {
    const text = 'grants need Ed25519 in WebCrypto, on an https or localhost page';
    throw new GrantError('unsupported', text, { cause });
  }
}

/**
 * This browser's key pair for a network, stored by the first call. A ring without a disk stores nothing. If the browser
 * refuses to store a key, the pair lasts as long as the ring.
 */
export async function storedKeys(ring: Tabring): Promise<CryptoKeyPair> {
  const { storagePrefix } = ring;
  // A transaction of IndexedDB cannot wait for WebCrypto, so the candidate is generated first.
  const candidate = await generateKeys();
  if (storagePrefix === null) return simulatedStorage(ring, 'grants', () => candidate) ?? candidate;
  const database = await openDB(`${storagePrefix}grants`, 1, {
    upgrade: created => void created.createObjectStore(STORE),
  });
  let isStoring = false;
  try {
    const tx = database.transaction(STORE, 'readwrite', { durability: 'strict' });
    const work = async (): Promise<CryptoKeyPair> => {
      const stored = (await tx.store.get(KEY)) as CryptoKeyPair | undefined;
      if (stored) return stored;
      isStoring = true;
      await tx.store.put(candidate, KEY);
      return candidate;
    };
    const [pair] = await Promise.all([work(), tx.done]);
    return unstored.get(ring) ?? pair;
  } catch (error) {
    if (!isStoring || !(error instanceof DOMException && REFUSALS.has(error.name))) throw error;
    const pair = unstored.get(ring) ?? candidate;
    unstored.set(ring, pair);
    return pair;
  } finally {
    database.close();
  }
}
