import { hashOf } from '../read-secret.ts';
import type { SigningKeys } from '../sealed-view.ts';

/*
 * A tag is the number of a publication, the digest of its content, and a proof of both. The hashes begin with the private
 * key. So the server can neither test a guess of the rows, nor make members continue from a number that it has invented.
 */

const NUMBER_CHARS = 12;
const DIGEST_CHARS = 20;
const PROOF_CHARS = 16;

export type Tag = { readonly number: number; readonly digest: string };

/** It includes the version, so that a later page always replaces what an earlier one may still be sending. */
export function digestOf(keys: SigningKeys, version: number, body: Uint8Array): Promise<string> {
  return hashOf(DIGEST_CHARS, keys.privateKey, ` digest ${version} `, body);
}

export async function formatTag(keys: SigningKeys, { number, digest }: Tag): Promise<string> {
  const text = number.toString(16).padStart(NUMBER_CHARS, '0') + digest;
  return text + (await hashOf(PROOF_CHARS, keys.privateKey, ' tag ', text));
}

/** Null unless a member has made this tag. */
export async function parseTag(keys: SigningKeys, text: string): Promise<Tag | null> {
  const number = parseInt(text.slice(0, NUMBER_CHARS), 16);
  const tag = { number, digest: text.slice(NUMBER_CHARS, NUMBER_CHARS + DIGEST_CHARS) };
  return (await formatTag(keys, tag)) === text ? tag : null;
}
