import type { Item } from '../replica-message.ts';
import { hash } from './hash.ts';

/** The digest of a set of items: equal for the same versions of the same keys. */
export class Digest {
  count = 0;
  high = 0;
  low = 0;

  /** Adds (1) or removes (-1) an item, here and in `also`. A second XOR removes its hash. */
  change(key: string, version: Item['version'], sign: 1 | -1, also?: Digest | null): void {
    const text = textOfItem(key, version);
    const high = hash(text, 0x811c9dc5);
    const low = hash(text, 0x01000193);
    this.#mix(sign, high, low);
    if (also) also.#mix(sign, high, low);
  }

  #mix(sign: number, high: number, low: number): void {
    this.count += sign;
    this.high ^= high;
    this.low ^= low;
  }
}

export function textOfDigest({ count, high, low }: Pick<Digest, 'count' | 'high' | 'low'>): string {
  return `${count}.${(high >>> 0).toString(36)}.${(low >>> 0).toString(36)}`;
}

export function digestOfItems(items: Iterable<Pick<Item, 'key' | 'version'>>): string {
  const digest = new Digest();
  for (const { key, version } of items) digest.change(key, version, 1);
  return textOfDigest(digest);
}

/** Names one version of one item. */
function textOfItem(key: string, { counter, writer, incarnation }: Item['version']): string {
  return `${key}\u0000${counter}.${writer}.${incarnation}`;
}
