import { utf8ToBytes } from '@noble/hashes/utils.js';
import { utf8Length } from '../../kernel/bytes.ts';
import { DIGEST_CHARS, digestOf, PARTITION_PREFIX } from './partition-key.ts';

/** A set of values is a partition whose elements are the digests of the values. */

const WORD_CHARS = 8;

/**
 * Longer names are cut, and prefixed with their digest, so that an element's key stays within the length limit of keys.
 */
const NAME_BYTES_MAX = 900;
const CUT_CHARS = 200;

/** The key of the set of this name as a whole. */
export function setKey(name: string): string {
  if (utf8Length(name) <= NAME_BYTES_MAX) return `${PARTITION_PREFIX}=${name}/`;
  // The cut may leave half of a surrogate pair at the end, which is not valid text.
  const cut = name.slice(0, CUT_CHARS).toWellFormed();
  return `${PARTITION_PREFIX}~${digestOf(utf8ToBytes(name))}${cut}/`;
}

/** The key of an element, by its bytes as they are stored. */
export function elementKey(set: string, element: Uint8Array): string {
  return set + digestOf(element);
}

/**
 * A digest of a set's content, whatever the versions of its elements: the XOR of their digests. Detects changes since a
 * read; not safe against malicious peers.
 */
export function contentOf(elementKeys: Iterable<string>): string {
  const words = new Int32Array(DIGEST_CHARS / WORD_CHARS);
  let count = 0;
  for (const key of elementKeys) {
    const digest = key.slice(-DIGEST_CHARS);
    count += 1;
    for (let i = 0; i < words.length; i++) {
      const word = Number.parseInt(digest.slice(i * WORD_CHARS, (i + 1) * WORD_CHARS), 16);
      words[i] = (words[i] ?? 0) ^ word;
    }
  }
  return [count, ...words].join(' ');
}
