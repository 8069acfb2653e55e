import { hmac } from '@noble/hashes/hmac.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';

/** The server gets only the token. */
export type VaultKeys = {
  readonly token: Uint8Array;
  readonly key: Uint8Array;
  /** The roots of the network's secrets so far, the first one first. The keys come from the last. */
  readonly roots?: readonly Uint8Array[];
};

type Use = 'name' | 'links' | 'vault token' | 'vault key' | 'key id';

/** Each secret gives one root of 32 bytes, from which all else is derived. */
export function derive(root: Uint8Array, use: Use): Uint8Array {
  return hmac(sha256, root, utf8ToBytes(use));
}

/** The derived name of the network whose first secret has this root. */
export function nameOf(root: Uint8Array): string {
  return `closed ${bytesToHex(derive(root, 'name'))}`;
}

/** Names a key without revealing it. */
export function idOf(root: Uint8Array): string {
  return bytesToHex(derive(root, 'key id'));
}

export function vaultKeysOf(root: Uint8Array, earlier: readonly Uint8Array[]): Required<VaultKeys> {
  const token = derive(root, 'vault token');
  const key = derive(root, 'vault key');
  return { token, key, roots: [...earlier, root] };
}

/** The keys that these have superseded, the latest first. */
export function earlierKeys({ roots = [] }: VaultKeys): VaultKeys[] {
  const earlier = roots.slice(0, -1);
  return earlier.map((root, at) => vaultKeysOf(root, earlier.slice(0, at))).reverse();
}
