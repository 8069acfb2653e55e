import { hmac } from '@noble/hashes/hmac.js';
import { scryptAsync } from '@noble/hashes/scrypt.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import { encode } from '../core/kernel/codec.ts';
import type { Value } from '../core/kernel/value.ts';
import type { LinkSecret } from './greeting.ts';
import type { VaultKeys } from './vault/vault-contract.ts';

/**
 * Parameters of scrypt: each guess costs 16 MiB and a tenth of a second. So a short secret is slow to find, and
 * joining takes hardly longer.
 */
const STRETCHING = { N: 2 ** 14, r: 8, p: 1, dkLen: 32 };

export type ClosedNetwork = {
  /**
   * The name for its peers, the signaling server and the browser, which reveals neither the real name nor the secret.
   */
  readonly network: string;
  readonly secret: LinkSecret;
  readonly vaultKeys: VaultKeys;
};

/** The network of this name and secret: another secret gives another network. */
export async function closedNetwork(
  name: string,
  secret: string | Uint8Array,
): Promise<ClosedNetwork> {
  const salt = utf8ToBytes(`tabring closed network: ${name}`);
  const root = await scryptAsync(secret, salt, STRETCHING);
  const derived = (use: string): Uint8Array => hmac(sha256, root, utf8ToBytes(use));
  return {
    network: `closed ${bytesToHex(derived('name'))}`,
    secret: secretOf(derived('links')),
    vaultKeys: { token: derived('vault token'), key: derived('vault key') },
  };
}

function secretOf(key: Uint8Array): LinkSecret {
  const prove = (said: Value): Uint8Array => hmac(sha256, key, encode(said));
  return { prove, isProof: (said, proof) => isSame(prove(said), proof) };
}

/** Compares in constant time, which does not reveal how many bytes are right. */
function isSame(a: Uint8Array, b: Uint8Array): boolean {
  let difference = a.length ^ b.length;
  for (const [i, byte] of a.entries()) difference |= byte ^ (b[i] ?? 0);
  return difference === 0;
}
