import { chacha20poly1305 } from '@noble/ciphers/chacha.js';
import { x25519 } from '@noble/curves/ed25519.js';
import { hkdf } from '@noble/hashes/hkdf.js';
import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, hexToBytes, utf8ToBytes } from '@noble/hashes/utils.js';

const KEY_BYTES = 32;
const NONCE_BYTES = 12;
const LABEL = utf8ToBytes('tabring tunnel 1');

/** Seals the frames of one tunnel, and opens those of its other end. */
export interface Cipher {
  /** The two public keys. */
  readonly fingerprints: { readonly own: string; readonly other: string };
  seal(frame: Uint8Array): Uint8Array;
  /** Null unless this is exactly the next frame that the other end has sealed. */
  open(sealed: Uint8Array): Uint8Array | null;
}

/**
 * One side of the key exchange of one tunnel. It is synchronous, unlike WebCrypto: a closing page can then still seal
 * its goodbye, and pages on plain HTTP have tunnels too.
 */
export class KeyExchange {
  readonly #pair = x25519.keygen();
  readonly key: string = bytesToHex(this.#pair.publicKey);

  /** Null if the other key is not a usable one. */
  finish(other: string, side: 'caller' | 'called'): Cipher | null {
    const own = this.key;
    let shared: Uint8Array;
    try {
      shared = x25519.getSharedSecret(this.#pair.secretKey, hexToBytes(other));
    } catch {
      return null; // A point of low order, which would give a known secret.
    }
    const salt = hexToBytes(side === 'caller' ? own + other : other + own);
    const keys = hkdf(sha256, shared, salt, LABEL, 2 * KEY_BYTES);
    const ofCaller = keys.subarray(0, KEY_BYTES);
    const ofCalled = keys.subarray(KEY_BYTES);
    const sealing = counted(side === 'caller' ? ofCaller : ofCalled);
    const opening = counted(side === 'caller' ? ofCalled : ofCaller);
    return {
      fingerprints: { own, other },
      seal: frame => sealing().encrypt(frame),
      open(sealed) {
        try {
          return opening().decrypt(sealed);
        } catch {
          return null; // The tag does not match.
        }
      },
    };
  }
}

/** Returns the cipher for each next frame of one direction. Its nonce is the frame's number. */
function counted(key: Uint8Array): () => ReturnType<typeof chacha20poly1305> {
  let count = 0n;
  return () => {
    const nonce = new Uint8Array(NONCE_BYTES);
    new DataView(nonce.buffer).setBigUint64(0, count++);
    return chacha20poly1305(key, nonce);
  };
}
