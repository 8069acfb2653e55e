import type { Files } from '../../services/files/index.ts';
import type { Environment, PeerId } from '../../index.ts';
import { codeOf } from '../../kit/errors.ts';
import type { Reporter } from '../../kit/listeners.ts';
import { Recent } from '../../kit/recent.ts';
import { Semaphore } from '../../kit/semaphore.ts';
import { sharedTime, type SharedTime } from '../../kit/time/index.ts';
import { sleep, unlessAborted, withSignals } from '../../kit/waiting.ts';
import { Slot, type Entry, type Stored } from './directory.ts';
import { matchesIntegrity } from './integrity.ts';
import { Patience } from './patience.ts';
import {
  audienceOf,
  BODY_BYTES_MAX,
  freshnessOf,
  isActive,
  isFresh,
  isInAudience,
  sharedHeaders,
} from './responses.ts';

const HOLDERS_MAX = 8;

/** A claim lasts this many periods of patience, and other requests wait for it as long. */
const CLAIM_FACTOR = 20;

/** Requests that compete for a claim are this much more patient: their transactions conflict, and they share one holder. */
const CROWD_FACTOR = 5;

/**
 * A tab makes this many claims at a time, in random order. Tabs that want the same URLs then claim different ones,
 * instead of conflicting on each.
 */
const CLAIMING_COUNT_MAX = 3;

/** How long a URL whose response was not shared is left to the origin. */
export const PASS_MS = 10_000;

/** Readers enter themselves as holders at a random time within this period, so that their transactions seldom conflict. */
const HOLDER_DELAY_MS_MAX = 10_000;

const OUTDATED_COUNT_MAX = 10_000;

/** An invalidation that has not committed. */
interface Invalidation {
  readonly passMs: number;
  hasFailed: boolean;
}

/** By ring and URL, because the caches of a ring share their responses. */
const invalidations = new WeakMap<object, Recent<string, Invalidation>>();

/** Counters of one cache. Requests that may not be shared are not counted. */
export interface CacheMetrics {
  readonly fromDisk: number;
  readonly fromPeers: number;
  readonly fromOrigin: number;
  /** Calls of the ring or of files that failed or took too long. No request fails because of them. */
  readonly failures: number;
}

/** A request that may be shared. */
interface Wanted {
  /** Identifies the request's claim. */
  readonly token: number;
  readonly url: string;
  /** The `Accept` header; null for the default. */
  readonly accept: string | null;
  readonly integrity: string;
  readonly signal: AbortSignal;
}

export interface CacheSettings {
  readonly patienceMs: number;
  readonly fetch: typeof fetch;
  readonly reporter: Reporter;
  /** Fires at `close`. Requests that wait for the ring or a peer then go to the origin. */
  readonly closed: AbortSignal;
}

/** Answers requests from the own disk, from a peer or from the origin, in this order. */
export class SharedCache {
  readonly metrics = { fromDisk: 0, fromPeers: 0, fromOrigin: 0, failures: 0 };
  readonly #files: Files;
  readonly #environment: Environment;
  readonly #time: SharedTime;
  readonly #patience: Patience;
  readonly #settings: CacheSettings;
  readonly #claiming: Semaphore;
  readonly #invalidations: Recent<string, Invalidation>;

  constructor(files: Files, settings: CacheSettings) {
    this.#files = files;
    this.#environment = files.ring.environment;
    this.#time = sharedTime(files.ring);
    this.#patience = new Patience(files);
    this.#settings = settings;
    this.#claiming = new Semaphore(CLAIMING_COUNT_MAX, () => this.#environment.random());
    this.#invalidations = invalidations.get(files.ring) ?? new Recent(OUTDATED_COUNT_MAX);
    invalidations.set(files.ring, this.#invalidations);
  }

  async get(given: Omit<Wanted, 'token'>): Promise<Response> {
    const wanted = {
      ...given,
      url: withoutFragment(given.url),
      token: this.#environment.random(),
    };
    const slot = new Slot(this.#files.ring, wanted.url, wanted.accept);

    const pending = this.#invalidations.get(wanted.url);
    if (pending?.hasFailed) void this.#invalidate(wanted.url, pending.passMs);
    if (pending) return this.#fromOrigin(slot, wanted);

    const shared = await withSignals([wanted.signal, this.#settings.closed], signal =>
      this.#share(slot, { ...wanted, signal }).catch((error: unknown) =>
        signal.aborted ? null : this.#onFailure(error),
      ),
    );
    return shared ?? this.#fromOrigin(slot, wanted);
  }

  /**
   * Ends the stored responses of a URL: in this tab at once, and for the others when the ring answers. None is stored for
   * `passMs`. Never rejects, and waits only while the ring makes progress.
   */
  async invalidate(url: string, signal: AbortSignal, passMs = 0): Promise<void> {
    const committed = this.#invalidate(withoutFragment(url), passMs);
    const periodMs = CROWD_FACTOR * this.#settings.patienceMs;
    await this.#patience
      .run(periodMs, signal, own => unlessAborted(committed, own))
      .catch(() => {}); // The invalidation goes on, and counts its own failure.
  }

  async #invalidate(url: string, passMs: number): Promise<void> {
    const invalidation: Invalidation = { passMs, hasFailed: false };
    this.#invalidations.set(url, invalidation);

    try {
      const slot = new Slot(this.#files.ring, url, null);
      await slot.invalidate({ type: 'pass', ...this.#lasting(passMs) });
      if (this.#invalidations.get(url) === invalidation) this.#invalidations.delete(url);
    } catch (error) {
      invalidation.hasFailed = true;
      this.#onFailure(error);
    }
  }

  /** Resolves to null if this request must ask the origin. */
  async #share(slot: Slot, wanted: Wanted): Promise<Response | null> {
    const run = <T>(factor: number, work: (signal: AbortSignal) => Promise<T>): Promise<T> =>
      this.#patience.run(factor * this.#settings.patienceMs, wanted.signal, work);
    const read = (factor: number, entry: Entry | undefined): Promise<Response | null> =>
      run(factor, signal => this.#read(slot, entry, { ...wanted, signal }));
    const [first] = await run(1, signal =>
      Promise.all([slot.read({ signal }), unlessAborted(this.#time.ready(), signal)]),
    );
    if (first?.type !== 'claim' && this.#isFresh(first)) return read(1, first);
    const claimMs = CLAIM_FACTOR * this.#settings.patienceMs;
    const entry = this.#isFresh(first)
      ? first
      : await run(CROWD_FACTOR, signal => this.#claim(slot, { ...wanted, signal }, claimMs));
    if (entry?.type !== 'claim') return read(CROWD_FACTOR, entry);
    if (entry.token === wanted.token) return null;
    return read(CROWD_FACTOR, await slot.afterClaim(claimMs, wanted.signal));
  }

  /** Enters the request's claim, unless there is a fresh entry. Resolves to the entry that then stands. */
  #claim(slot: Slot, { token, signal }: Wanted, claimMs: number): Promise<Entry | undefined> {
    const claim = (former: Entry | undefined): Entry | undefined =>
      this.#isFresh(former) ? former : { type: 'claim', token, ...this.#lasting(claimMs) };
    return this.#claiming.run(async didWait => {
      // Another tab has probably claimed the URL meanwhile, and a read costs less than a transaction.
      const entry = didWait ? await slot.read({ signal }) : undefined;
      return this.#isFresh(entry) ? entry : slot.update(claim, { signal });
    }, signal);
  }

  /** The whole body is read first, so that the origin can still take over. */
  async #read(slot: Slot, entry: Entry | undefined, wanted: Wanted): Promise<Response | null> {
    const { integrity, signal } = wanted;
    if (entry?.type !== 'stored' || !this.#isFresh(entry)) return null;
    if (!isInAudience(entry.audience)) return null;
    if (integrity === '' && isActive(entry.headers)) return null;
    const files = this.#files;
    const isOwn = await files.has(entry.id);
    const holders = entry.holders as PeerId[];
    const body = await files.blob(entry.id, { holders, signal, to: BODY_BYTES_MAX });
    const isGenuine =
      integrity === '' || (await this.#environment.external(matchesIntegrity(body, integrity)));
    if (!isGenuine || !this.#isFresh(entry)) return null;
    this.metrics[isOwn ? 'fromDisk' : 'fromPeers']++;
    if (!holders.includes(files.ring.id)) {
      this.#enterLater(slot, entry.id).catch((error: unknown) => this.#onFailure(error));
    }
    const age = String(Math.max(0, Math.floor((this.#time.now() - entry.bornAt) / 1000)));
    const headers = sharedHeaders(Object.entries(entry.headers));
    return new Response(body, {
      headers: { ...headers, age, 'content-length': String(body.size) },
    });
  }

  async #fromOrigin(slot: Slot, wanted: Wanted): Promise<Response> {
    const { url, accept, integrity, signal, token } = wanted;
    // A response that is stamped by a clock that is ahead would be fresh at a later time.
    const requestedAt = this.#time.isReady ? this.#time.now() : null;
    let response: Response | undefined;
    try {
      signal.throwIfAborted();
      this.metrics.fromOrigin++;
      // With `no-cache` the browser revalidates its own copy, whose age it may hide, and the service worker stays out.
      response = await this.#settings.fetch.call(undefined, url, {
        credentials: 'omit',
        cache: 'no-cache',
        ...(accept !== null && { headers: { accept } }),
        integrity,
        signal,
      });
      return response;
    } finally {
      const entering = response
        ? this.#store(slot, response, { requestedAt, token })
        : this.#withdraw(slot, token);
      entering.catch((error: unknown) => this.#onFailure(error));
    }
  }

  /** Enters the response, or else that there is none to share: that ends the wait of others. */
  async #store(
    slot: Slot,
    response: Response,
    { requestedAt, token }: { readonly requestedAt: number | null; readonly token: number },
  ): Promise<void> {
    const freshness = requestedAt === null ? null : freshnessOf(response, requestedAt);
    const body = freshness && response.clone().body;
    const added =
      body &&
      (await this.#files
        .add(body.pipeThrough(atMost(BODY_BYTES_MAX)), { cache: true })
        .catch(() => void this.metrics.failures++)); // The caller's copy of the body reports a broken transfer.
    await slot.update((former, mark) => {
      // The origin may have answered before the resource changed.
      const isOutdated = mark === 'changed' || isWithin(mark, requestedAt);
      if (isOutdated) return this.#withoutClaim(former, token);

      if (!added) {
        // Only a successful response that may not be shared ends a stored one.
        const isKept =
          former?.type === 'pass' || (former?.type === 'stored' && (freshness || !response.ok));
        return isKept && this.#isFresh(former)
          ? former
          : { type: 'pass', ...this.#lasting(PASS_MS) };
      }
      const holders = former?.type === 'stored' && former.id === added.id ? former.holders : [];
      const headers = sharedHeaders(response.headers);
      const audience = audienceOf(response);
      return this.#withSelf({
        type: 'stored',
        ...freshness,
        id: added.id,
        headers,
        audience,
        holders,
      });
    });
  }

  /** Ends the claim of a request that has failed or was aborted. */
  async #withdraw(slot: Slot, token: number): Promise<void> {
    await slot.update(former => this.#withoutClaim(former, token));
  }

  #withoutClaim(entry: Entry | undefined, token: number): Entry | undefined {
    const isOwn = entry?.type === 'claim' && entry.token === token;
    return isOwn ? { type: 'pass', ...this.#lasting(0) } : entry;
  }

  async #enterLater(slot: Slot, id: string): Promise<void> {
    const enter = (entry: Entry | undefined): Entry | undefined =>
      entry?.type === 'stored' && entry.id === id ? this.#withSelf(entry) : entry;
    const { closed } = this.#settings;
    await sleep(this.#environment, this.#environment.random() * HOLDER_DELAY_MS_MAX, closed);
    if (!closed.aborted) await slot.update(enter, { priority: 'background' });
  }

  #withSelf(entry: Stored): Stored {
    const holders = [...new Set([this.#files.ring.id, ...entry.holders])];
    return { ...entry, holders: holders.slice(0, HOLDERS_MAX) };
  }

  #isFresh(entry: Entry | undefined): boolean {
    return entry !== undefined && isFresh(entry, this.#time.now());
  }

  #lasting(durationMs: number): { bornAt: number; expiresAt: number } {
    const bornAt = this.#time.now();
    return { bornAt, expiresAt: bornAt + durationMs };
  }

  /** Errors with a code are those of the ring, of files and of signals. Any other is a defect. */
  #onFailure(error: unknown): null {
    this.metrics.failures++;
    if (codeOf(error) === undefined) this.#settings.reporter.reportError(error);
    return null;
  }
}

function withoutFragment(url: string): string {
  return url.replace(/#.*/s, '');
}

/** Whether a request was made while a mark's pass lasted. A pass of no length holds none, whatever the clocks say. */
function isWithin(mark: Entry | undefined, requestedAt: number | null): boolean {
  if (mark === undefined || requestedAt === null) return false;
  return mark.expiresAt > mark.bornAt && isFresh(mark, requestedAt);
}

function atMost(bytesMax: number): TransformStream<Uint8Array, Uint8Array> {
  let bytes = 0;
  return new TransformStream({
    transform(chunk, controller) {
      bytes += chunk.length;
      if (bytes > bytesMax) {
        throw new RangeError(`a shared body must have at most ${bytesMax} bytes`);
      }
      controller.enqueue(chunk);
    },
  });
}
