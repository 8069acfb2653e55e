import type { Clock } from '../clock.ts';
import { deadline, unlessAborted } from '../wait.ts';

/** ICE servers, and how long their credentials may be used. */
export type IceLease = {
  readonly iceServers: readonly RTCIceServer[];
  /** From this age on they are renewed in the background. */
  readonly renewMs: number;
  /** From this age on a link waits for new ones. */
  readonly validMs: number;
};

export type IceCacheOptions = {
  /** Fetches the servers; must settle in bounded time. */
  readonly load: () => Promise<IceLease>;
  readonly clock: Clock;
  /** How long a link waits for `load`. */
  readonly waitMs: number;
  /** Called when `load` fails, unless the previous attempt failed too. */
  readonly onError?: (error: unknown) => void;
  /** Wall clock; unlike `clock` it runs on while the computer sleeps, as the credentials' expiry does. */
  readonly now?: () => number;
};

/** Minimum pause after a failed attempt. */
const RETRY_MS = 2_000;
/** For this long after a failure links do not wait for the next attempt. */
const OUTAGE_MS = 60_000;

/**
 * Keeps ICE servers whose credentials expire. A relay checks the expiry only when a connection is made, so open links
 * need no renewal. If loading fails, links use the last list, or none: most need no relay.
 */
export class IceCache {
  readonly #options: IceCacheOptions;
  readonly #now: () => number;
  #lease: IceLease = { iceServers: [], renewMs: 0, validMs: 0 };
  #setAtMs = 0;
  #failure: { readonly error: unknown; readonly atMs: number } | null = null;
  #loading: Promise<void> | null = null;

  constructor(options: IceCacheOptions) {
    this.#options = options;
    this.#now = options.now ?? Date.now;
  }

  /** Why the last attempt failed; undefined if it succeeded. */
  get failure(): unknown {
    return this.#failure?.error;
  }

  /** The servers for a link that is opened now. Never rejects. */
  async get(): Promise<readonly RTCIceServer[]> {
    const ageMs = this.#since(this.#setAtMs);
    const failedMs = this.#failure ? this.#since(this.#failure.atMs) : Infinity;
    if (ageMs >= this.#lease.renewMs && failedMs >= RETRY_MS) this.renew();
    if (this.#loading && ageMs >= this.#lease.validMs && failedMs >= OUTAGE_MS) {
      const late = deadline(this.#options.clock, this.#options.waitMs);
      await unlessAborted(this.#loading, late.signal).catch(() => {}); // A late result serves the next link.
      late.stop();
    }
    return this.#lease.iceServers;
  }

  /** Loads the servers, unless that is under way. */
  renew(): void {
    this.#loading ??= this.#options
      .load()
      .then(
        lease => this.set(lease),
        (error: unknown) => this.#fail(error),
      )
      .finally(() => (this.#loading = null));
  }

  /** Takes servers that arrived without `load`. */
  set(lease: IceLease): void {
    this.#lease = lease;
    this.#setAtMs = this.#now();
    this.#failure = null;
  }

  #fail(error: unknown): void {
    const isFirst = this.#failure === null;
    this.#failure = { error, atMs: this.#now() };
    if (isFirst) this.#options.onError?.(error);
  }

  /** If the clock was set back the age is unknown, and counts as unlimited. */
  #since(atMs: number): number {
    const ms = this.#now() - atMs;
    return ms < 0 ? Number.MAX_VALUE : ms;
  }
}
