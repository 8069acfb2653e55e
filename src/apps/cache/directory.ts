import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import * as v from 'valibot';
import { randomHex } from '../../kit/bytes.ts';
import { asService } from '../../kit/transactions.ts';
import type { CallOptions, Tabring, Transaction } from '../../index.ts';
import { Deferred, onAbort } from '../../kit/waiting.ts';

/** The directory has 4,096 keys of at most four entries each, so it cannot fill the ring's store. */
const BUCKET_DIGITS = 3;
const BUCKET_ENTRIES_MAX = 4;

/** In the name of a mark, this follows the URL's hash. */
const MARK = '#';

const TIMES = { bornAt: v.number(), expiresAt: v.number() };

const ENTRY = v.variant('type', [
  v.object({
    type: v.literal('stored'),
    ...TIMES,
    id: v.string(),
    headers: v.record(v.string(), v.string()),
    /** See `audienceOf`. Stored: missing up to 0.9.0. */
    audience: v.exactOptional(v.string()),
    /** The most recent first. */
    holders: v.array(v.string()),
  }),
  /** One request is fetching from the origin, and the others wait for it. */
  v.object({ type: v.literal('claim'), ...TIMES, token: v.number() }),
  /** The response may not be shared, so nobody needs to wait. */
  v.object({ type: v.literal('pass'), ...TIMES }),
]);

const BUCKET = v.array(v.tuple([v.string(), ENTRY]));

export type Entry = v.InferOutput<typeof ENTRY>;
type Pass = Extract<Entry, { type: 'pass' }>;
export type Stored = Extract<Entry, { type: 'stored' }>;

/** The first 128 bits of a text's hash. */
export function digestOf(text: string): string {
  return bytesToHex(sha256(utf8ToBytes(text))).slice(0, 32);
}

/** A value that is no bucket counts as empty, and the next write replaces it. */
function bucketOf(value: unknown): Map<string, Entry> {
  return new Map(v.is(BUCKET, value) ? value : []);
}

/**
 * The ring's entry for one URL and one value of `Accept`. The ring sees only a hash of them. `Accept` counts even
 * without `Vary`, because CORS may hide that header.
 *
 * All entries of a URL are in one bucket, so that one transaction invalidates them. It leaves a mark with a random name,
 * by which a request that began earlier sees that its response may be out of date.
 */
export class Slot {
  readonly #ring: Tabring;
  readonly #key: string;
  readonly #urlHash: string;
  readonly #hash: string;
  /** The URL's mark at the first read; null if it had none. */
  #firstMark: string | null | undefined;

  constructor(ring: Tabring, url: string, accept: string | null) {
    this.#ring = ring;
    this.#urlHash = digestOf(url);
    this.#hash = accept === null ? this.#urlHash : `${this.#urlHash}/${digestOf(accept)}`;
    this.#key = `cache/${this.#urlHash.slice(0, BUCKET_DIGITS)}`;
  }

  async read(options: CallOptions): Promise<Entry | undefined> {
    const bucket = bucketOf(await this.#ring.get(this.#key, options));
    if (this.#firstMark === undefined) this.#firstMark = this.#markIn(bucket);
    return bucket.get(this.#hash);
  }

  /** Replaces all entries of the URL with a new mark. No response is stored while `pass` lasts. */
  invalidate(pass: Pass): Promise<void> {
    const mark = `${this.#urlHash}${MARK}${randomHex(this.#ring.environment, 8)}`;
    const work = async (tx: Transaction): Promise<void> => {
      const bucket = bucketOf(await tx.get(this.#key));
      const others = [...bucket].filter(([name]) => !name.startsWith(this.#urlHash));
      tx.put(this.#key, [...others, [mark, pass]].slice(-BUCKET_ENTRIES_MAX));
    };
    return asService(this.#ring).transaction(work);
  }

  /**
   * Replaces the entry atomically, unless `change` returns its argument. Resolves to the resulting entry. `change` also
   * gets the URL's mark: `changed` if it is another than at the first read, or else its entry.
   */
  update(
    change: (former: Entry | undefined, mark: Entry | 'changed' | undefined) => Entry | undefined,
    options: CallOptions = {},
  ): Promise<Entry | undefined> {
    const work = async (tx: Transaction): Promise<Entry | undefined> => {
      const bucket = bucketOf(await tx.get(this.#key));
      const former = bucket.get(this.#hash);
      const mark = this.#markIn(bucket);
      const isChanged = mark !== (this.#firstMark ?? null);
      const entry = change(former, isChanged ? 'changed' : bucket.get(mark ?? ''));
      if (entry === undefined || entry === former) return former;
      bucket.delete(this.#hash);
      tx.put(this.#key, [...bucket.set(this.#hash, entry)].slice(-BUCKET_ENTRIES_MAX));
      return entry;
    };
    return asService(this.#ring).transaction(work, options);
  }

  /** Resolves to the entry once it is no longer a claim, or to undefined after `limitMs` or when `signal` fires. */
  afterClaim(limitMs: number, signal: AbortSignal): Promise<Entry | undefined> {
    const result = new Deferred<Entry | undefined>();
    const stops = [
      this.#ring.observe(this.#key, value => {
        const entry = bucketOf(value).get(this.#hash);
        if (entry?.type !== 'claim') result.reach(entry);
      }),
      this.#ring.environment.after(limitMs, () => result.reach(undefined)),
      onAbort(signal, () => result.reach(undefined)),
    ];
    return result.reached.finally(() => stops.forEach(stop => stop()));
  }

  #markIn(bucket: ReadonlyMap<string, Entry>): string | null {
    return [...bucket.keys()].find(name => name.startsWith(this.#urlHash + MARK)) ?? null;
  }
}
