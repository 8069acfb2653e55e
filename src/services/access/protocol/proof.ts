import { toHex } from '../../../kit/bytes.ts';
import { encode } from '../../../kit/codec.ts';
import { AccessError } from '../errors.ts';

export const CURVE = { name: 'ECDSA', namedCurve: 'P-256' } as const;
const SIGNATURE = { name: 'ECDSA', hash: 'SHA-256' } as const;
const LABEL = 'tabring/access/1';
const HASH_BYTES = 20;

/** What both ends of a link sign, each with its role. */
export interface Transcript {
  readonly address: string;
  readonly deviceKey: Uint8Array;
  readonly clientNonce: Uint8Array;
  readonly gatewayNonce: Uint8Array;
  /** See `Channel.binding`. */
  readonly binding: string;
}

type Role = 'client' | 'gateway';

export function checkCrypto(): void {
  if (globalThis.crypto?.subtle) return;
  throw new AccessError(
    'unsupported',
    'clients and gateways need WebCrypto: serve the page over https or from localhost',
  );
}

/** The address of a gateway key, the id of a device key, or that of an invitation. */
export async function hashOf(bytes: Uint8Array): Promise<string> {
  return toHex(new Uint8Array(await crypto.subtle.digest('SHA-256', bytes.slice()), 0, HASH_BYTES));
}

export async function rawKey(publicKey: CryptoKey): Promise<Uint8Array<ArrayBuffer>> {
  return new Uint8Array(await crypto.subtle.exportKey('raw', publicKey));
}

export async function sign(
  key: CryptoKey,
  role: Role,
  transcript: Transcript,
): Promise<Uint8Array<ArrayBuffer>> {
  return new Uint8Array(await crypto.subtle.sign(SIGNATURE, key, bytesOf(role, transcript)));
}

/** False also if `key` is no point of the curve. */
export async function verify(
  key: Uint8Array,
  signature: Uint8Array,
  role: Role,
  transcript: Transcript,
): Promise<boolean> {
  const imported = await crypto.subtle
    .importKey('raw', key.slice(), CURVE, false, ['verify'])
    .catch(() => null);
  return (
    imported !== null &&
    crypto.subtle.verify(SIGNATURE, imported, signature.slice(), bytesOf(role, transcript))
  );
}

function bytesOf(role: Role, transcript: Transcript): Uint8Array<ArrayBuffer> {
  const { address, deviceKey, clientNonce, gatewayNonce, binding } = transcript;
  return encode([LABEL, role, address, deviceKey, clientNonce, gatewayNonce, binding]).slice();
}
