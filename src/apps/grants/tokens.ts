import {
  base64url,
  calculateJwkThumbprint,
  CompactSign,
  compactVerify,
  EmbeddedJWK,
  exportJWK,
  type JWK,
} from 'jose';
import * as v from 'valibot';

const ALGORITHM = 'Ed25519';
const TOKEN_LENGTH_MAX = 16_384;

/** The JWS header `typ`. It prevents the use of a signature for another purpose. */
export type TokenType = 'tabring-grant' | 'tabring-revocation' | 'tabring-proof';

/** A token with a valid signature. */
export interface Verified<Claims> {
  readonly id: string;
  /** The hash of the key that signed. */
  readonly signer: string;
  readonly claims: Claims;
}

/** Signs and verifies compact JWS (RFC 7515) that carry their public key and name their network. */
export class Tokens {
  /** The hash of the own public key: its JWK thumbprint (RFC 7638). */
  readonly key: string;
  readonly #network: string;
  readonly #privateKey: CryptoKey;
  readonly #jwk: JWK;

  private constructor(network: string, privateKey: CryptoKey, jwk: JWK, key: string) {
    this.key = key;
    this.#network = network;
    this.#privateKey = privateKey;
    this.#jwk = jwk;
  }

  static async create(network: string, keys: CryptoKeyPair): Promise<Tokens> {
    const jwk = await exportJWK(keys.publicKey);
    return new Tokens(network, keys.privateKey, jwk, await calculateJwkThumbprint(jwk));
  }

  async sign(typ: TokenType, claims: object): Promise<{ id: string; token: string }> {
    const token = await new CompactSign(utf8(JSON.stringify({ ...claims, aud: this.#network })))
      .setProtectedHeader({ alg: ALGORITHM, typ, jwk: this.#jwk })
      .sign(this.#privateKey);
    return { id: await idOf(token), token };
  }

  /** Returns null for anything but a valid token of this type and network. */
  async verify<Claims>(
    typ: TokenType,
    schema: v.GenericSchema<unknown, Claims>,
    token: unknown,
  ): Promise<Verified<Claims> | null> {
    if (typeof token !== 'string' || token.length > TOKEN_LENGTH_MAX) return null;
    try {
      const options = { algorithms: [ALGORITHM] };
      const { protectedHeader, payload } = await compactVerify(token, EmbeddedJWK, options);
      const content: unknown = JSON.parse(new TextDecoder().decode(payload));
      const isForHere = v.is(v.object({ aud: v.literal(this.#network) }), content);
      if (protectedHeader.typ !== typ || !protectedHeader.jwk || !isForHere) return null;
      const signer = await calculateJwkThumbprint(protectedHeader.jwk);
      return {
        id: await idOf(token),
        signer,
        claims: v.parse(schema, content, { abortEarly: true }),
      };
    } catch {
      return null; // Each step throws for a malformed token, and any member can store one.
    }
  }
}

/** Hashes only the signed text: a signature has several encodings, and each would evade a revocation. */
async function idOf(token: string): Promise<string> {
  const signed = utf8(token.slice(0, token.lastIndexOf('.')));
  return base64url.encode(new Uint8Array(await crypto.subtle.digest('SHA-256', signed)));
}

function utf8(text: string): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(text);
}
