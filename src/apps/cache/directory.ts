import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import * as v from 'valibot';
import { asService } from '../../kit/transactions.ts';
import type { CallOptions, Tabring, Transaction } from '../../index.ts';
import { Deferred, onAbort } from '../../kit/waiting.ts';

/** The directory has 4,096 keys of at most four entries each, so it cannot fill the ring's store. */
const BUCKET_DIGITS = 3;
const BUCKET_ENTRIES_MAX = 4;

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
 */
export class Slot {
  readonly #ring: Tabring;
  readonly #key: string;
  readonly #hash: string;

  constructor(ring: Tabring, url: string, accept: string | null) {
    this.#ring = ring;
    const name = accept === null ? url : `${url}\n${accept}`;
    this.#hash = digestOf(name);
    this.#key = `cache/${this.#hash.slice(0, BUCKET_DIGITS)}`;
  }

  async read(options: CallOptions): Promise<Entry | undefined> {
    return bucketOf(await this.#ring.get(this.#key, options)).get(this.#hash);
  }

  /** Replaces the entry atomically, unless `change` returns its argument. Resolves to the resulting entry. */
  update(
    change: (former: Entry | undefined) => Entry | undefined,
    options: CallOptions = {},
  ): Promise<Entry | undefined> {
    const work = async (tx: Transaction): Promise<Entry | undefined> => {
      const bucket = bucketOf(await tx.get(this.#key));
      const former = bucket.get(this.#hash);
      const entry = change(former);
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
}
