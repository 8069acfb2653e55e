import type { Tabring } from '../../../index.ts';
import { simulatedStorage } from '../../../kit/simulated-storage.ts';
import { CURVE, hashOf, rawKey } from '../protocol/proof.ts';
import type { Root } from './records.ts';

/** PKCS #8 for a key of P-256, up to its 32 secret bytes. */
const PKCS8_HEAD = [
  48, 65, 2, 1, 0, 48, 19, 6, 7, 42, 134, 72, 206, 61, 2, 1, 6, 8, 42, 134, 72, 206, 61, 3, 1, 7, 4,
  39, 48, 37, 2, 1, 1, 4, 32,
];

/** A new exportable key pair. In a simulation it comes from the seed, because its hash decides where records are stored. */
export function createKeys(ring: Tabring): Promise<CryptoKeyPair> {
  const { environment } = ring;
  const generate = (): Promise<CryptoKeyPair> =>
    crypto.subtle.generateKey(CURVE, true, ['sign', 'verify']);
  if (!simulatedStorage(ring, 'access', () => true)) return environment.external(generate());
  // Some browsers cannot compute the public key. Their simulations work, but do not repeat.
  return environment.external(
    keysFrom(environment.randomBytes(new Uint8Array(32))).catch(generate),
  );
}

export async function keysFrom(secret: Uint8Array): Promise<CryptoKeyPair> {
  const { subtle } = crypto;
  const privateKey = await subtle.importKey(
    'pkcs8',
    Uint8Array.of(...PKCS8_HEAD, ...secret),
    CURVE,
    true,
    ['sign'],
  );
  const { d: _, ...point } = await subtle.exportKey('jwk', privateKey);
  const publicKey = await subtle.importKey('jwk', { ...point, key_ops: ['verify'] }, CURVE, true, [
    'verify',
  ]);
  return { privateKey, publicKey };
}

/** The part of the root record that makes the address. */
export async function createAddress(
  ring: Tabring,
): Promise<Pick<Root, 'address' | 'publicKey' | 'privateKey'>> {
  const keys = await createKeys(ring);
  const exported = async () => {
    const publicKey = await rawKey(keys.publicKey);
    const privateKey = new Uint8Array(await crypto.subtle.exportKey('pkcs8', keys.privateKey));
    return { address: await hashOf(publicKey), publicKey, privateKey };
  };
  return ring.environment.external(exported());
}
