import type { Environment } from '../../../index.ts';
import { Semaphore } from '../../../kit/semaphore.ts';
import { sleep } from '../../../kit/waiting.ts';
import type { Limits, PoolLimits } from './limits.ts';

/** A budget saves up for this long. */
const BURST_MS = 2_000;
/** A client waits after `busy`. One that sends this much more is flooding. */
const FLOOD_MS = 16_000;
/** The least that a frame costs, so that a flood of small frames is one, too. */
const FRAME_BYTES_MIN = 1_024;
/** Updates that have waited go out together, so that they share a confirmation of their users. */
const SLOT_MS = 200;

type Clock = Pick<Environment, 'now'>;

/** Spends an amount at a steady rate. */
class Rate {
  readonly #clock: Clock;
  readonly #perSecond: number;
  /** When all that was spent is paid off. */
  #endMs = -Infinity;

  constructor(clock: Clock, perSecond: number) {
    this.#clock = clock;
    this.#perSecond = perSecond;
  }

  get debtMs(): number {
    return Math.max(0, this.#endMs - this.#clock.now());
  }

  get isUsedUp(): boolean {
    return this.debtMs >= BURST_MS;
  }

  spend(amount: number): void {
    this.#endMs = Math.max(this.#endMs, this.#clock.now()) + (1_000 * amount) / this.#perSecond;
  }

  refund(amount: number): void {
    this.#endMs -= (1_000 * amount) / this.#perSecond;
  }
}

/** Counts all frames of one link, including those that a budget refuses. */
export class FloodWatch {
  readonly #bytes: Rate;

  constructor(clock: Clock, { bytesPerSecond }: Limits) {
    this.#bytes = new Rate(clock, bytesPerSecond);
  }

  isFlood(byteCount: number): boolean {
    this.#bytes.spend(Math.max(byteCount, FRAME_BYTES_MIN));
    return this.#bytes.debtMs > FLOOD_MS;
  }

  /** Takes back a frame that the gateway has asked for. */
  excuse(byteCount: number): void {
    this.#bytes.refund(Math.max(byteCount, FRAME_BYTES_MIN));
  }
}

/** What one link has used for its reads, or for its writes. */
export class Budget {
  callCount = 0;
  subscriptionCount = 0;
  readonly #limits: Limits;
  readonly #calls: Rate;
  readonly #bytes: Rate;

  constructor(clock: Clock, limits: Limits) {
    this.#limits = limits;
    this.#calls = new Rate(clock, limits.callsPerSecond);
    this.#bytes = new Rate(clock, limits.bytesPerSecond);
  }

  /** Takes a frame of this size. Returns the limit that refuses it, or null. */
  take(byteCount: number): string | null {
    const { callsPerSecond, bytesPerSecond } = this.#limits;
    if (this.#calls.isUsedUp) return `a client makes at most ${callsPerSecond} calls a second`;
    if (this.#bytes.isUsedUp) return `a client sends at most ${bytesPerSecond} bytes a second`;
    this.#calls.spend(1);
    this.#bytes.spend(byteCount);
    return null;
  }
}

/** What the reads of all visitors, or of all admitted people, use at one gateway. No write waits for it. */
export class Pool {
  readonly reads: Semaphore;
  readonly #environment: Environment;
  readonly #limits: PoolLimits;
  readonly #whom: string;
  readonly #openings: Rate;
  readonly #updates: Rate;
  readonly #slots = new Map<number, Promise<void>>();
  /** The subscriptions of each different query. Denied ones have the empty key. */
  readonly #queries = new Map<string, number>();
  #subscriptionCount = 0;

  constructor(environment: Environment, limits: Limits, whom: 'visitors' | 'people') {
    this.#environment = environment;
    this.#limits = limits[whom];
    this.#whom = whom;
    this.reads = new Semaphore(this.#limits.readsAtOnce);
    this.#openings = new Rate(environment, this.#limits.newQueriesPerSecond);
    this.#updates = new Rate(environment, this.#limits.updatesPerSecond);
  }

  /** The limit that refuses a further subscription with this key, or null. */
  refusal(key: string): string | null {
    const { subscriptions, queries, newQueriesPerSecond } = this.#limits;
    const limit = (text: string): string => `the ${this.#whom} of a gateway ${text}`;
    if (this.#subscriptionCount >= subscriptions) {
      return limit(`have at most ${subscriptions} live queries`);
    }
    if (!this.#isNew(key)) return null;
    if (this.#queries.size - Number(this.#queries.has('')) >= queries) {
      return limit(`have at most ${queries} different live queries`);
    }
    if (!this.#openings.isUsedUp) return null;
    return limit(`open at most ${newQueriesPerSecond} different live queries a second`);
  }

  /** Counts a subscription, until the returned function is called. */
  add(key: string): () => void {
    if (this.#isNew(key)) this.#openings.spend(1);
    this.#count(key, 1);
    return () => this.#count(key, -1);
  }

  /** Resolves when another update may be sent. */
  async pace(): Promise<void> {
    const waitMs = this.#updates.debtMs - BURST_MS;
    this.#updates.spend(1);
    if (waitMs <= 0) return;
    const nowMs = this.#environment.now();
    const endMs = Math.ceil((nowMs + waitMs) / SLOT_MS) * SLOT_MS;
    const slot =
      this.#slots.get(endMs) ??
      sleep(this.#environment, Math.ceil(endMs - nowMs)).then(() => void this.#slots.delete(endMs));
    this.#slots.set(endMs, slot);
    await slot;
  }

  #isNew(key: string): boolean {
    return key !== '' && !this.#queries.has(key);
  }

  #count(key: string, sign: 1 | -1): void {
    const count = (this.#queries.get(key) ?? 0) + sign;
    this.#subscriptionCount += sign;
    if (count > 0) this.#queries.set(key, count);
    else this.#queries.delete(key);
  }
}
