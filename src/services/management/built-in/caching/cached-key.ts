import {
  TabringError,
  type CallOptions,
  type Tabring,
  type Value,
  type Versioned,
} from '../../../../index.ts';
import { clamp } from '../../loop/rules.ts';
import { BLOCK_READS, Chooser, type ChooserSettings } from './chooser.ts';
import { isFresh, type Prices, type Read, type Strategy } from './replay.ts';

/** After this many reads from one copy the key is read again, which bounds the trace that awaits a version. */
const UNTRACED_MAX = 256 * BLOCK_READS;

/** An observation ends after this many changes, or this long, without a read. The next read resumes it. */
const UNREAD_CHANGES_MAX = 64;
const UNREAD_MS_MAX = 60_000;

export interface KeyPorts {
  readonly ring: Tabring;
  now(): number;
  /** Reads from the replicas, and measures the delay. */
  fetch(key: string, options: CallOptions): Promise<Versioned>;
  pricesOf(value: Value | undefined): Prices;
}

type Copy = {
  readonly value: Value | undefined;
  readonly counter: number;
  /** The value was current at this time or later. */
  readonly currentMs: number;
};

/** One key of the cache: its copy, its trace and its strategy. */
export class CachedKey {
  readonly chooser: Chooser;
  /** Reads, halved from time to time. The cache keeps the keys with the most. */
  heat = 0;
  readonly #key: string;
  readonly #ports: KeyPorts;
  #strategy: Strategy = 'read';
  #copy: Copy | null = null;
  /** The reads since the last known version. Only the next version tells how many writes they have missed. */
  #untraced: Read[] = [];
  #known: { readonly atMs: number; readonly counter: number } | null = null;
  #prices: Prices | null = null;
  #observation: { readonly stop: () => void; unreadCount: number } | null = null;
  #readMs = 0;
  /** A kept copy is checked after this many reads. More reads than before may mean more writes, which it cannot see. */
  #untracedMax = BLOCK_READS;

  constructor(key: string, settings: ChooserSettings, ports: KeyPorts) {
    this.chooser = new Chooser(settings);
    this.#key = key;
    this.#ports = ports;
  }

  get strategy(): Strategy {
    return this.#strategy;
  }

  use(strategy: Strategy): void {
    this.#strategy = strategy;
    if (strategy !== 'observe') this.#stopObserving();
  }

  /** Ends the observation of a key that is no longer read. */
  expire(nowMs: number): void {
    if (nowMs - this.#readMs > UNREAD_MS_MAX) this.#stopObserving();
  }

  async get(staleMsMax: number, options: CallOptions): Promise<Value | undefined> {
    const read = { atMs: this.#ports.now(), staleMsMax };
    const copy = this.#copy;
    const observation = this.#observation;
    this.#readMs = read.atMs;
    if (observation) observation.unreadCount = 0;
    const mustObserve = this.#strategy === 'observe' && !observation;
    const isHit = copy && !mustObserve && isFresh(this.#strategy, copy.currentMs, read);
    if (isHit && this.#untraced.length < this.#untracedMax) {
      this.#untraced.push(read);
      if (observation) this.#trace(read.atMs, copy.counter);
      return structuredClone(copy.value);
    }
    if (mustObserve) this.#observe();
    this.#untracedMax = clamp(2 * this.#untraced.length, BLOCK_READS, UNTRACED_MAX);
    const { value, version } = await this.#ports.fetch(this.#key, options);
    // A report of a later change may have overtaken this read. A lower counter otherwise means a new lineage.
    const latest = this.#copy;
    const isOvertaken = latest !== null && latest !== copy && latest.counter > version.counter;
    const currentMs = Math.max(read.atMs, isOvertaken ? latest.currentMs : 0);
    this.#copy = isOvertaken
      ? { ...latest, currentMs }
      : { value, counter: version.counter, currentMs };
    this.#prices = this.#ports.pricesOf(value);
    this.#untraced.push(read);
    this.#trace(read.atMs, version.counter);
    return structuredClone(value);
  }

  /** Adds the waiting reads to the trace, as if the writes since the last known version had been evenly spaced. */
  #trace(atMs: number, counter: number): void {
    const known = this.#known ?? { atMs, counter };
    const prices = this.#prices;
    if (!prices) return;
    for (const read of this.#untraced) {
      const share =
        read.atMs >= atMs ? 1 : Math.max(0, (read.atMs - known.atMs) / (atMs - known.atMs || 1));
      this.chooser.add(
        { ...read, counter: known.counter + share * (counter - known.counter) },
        prices,
      );
    }
    this.#untraced = [];
    this.#known = { atMs, counter };
  }

  /** Reports do not prove that the copy is current, because a tab that is cut off gets none. So `currentMs` stays. */
  #observe(): void {
    const onChange = (value: Value | undefined, counter: number): void => {
      if (this.#copy && counter > this.#copy.counter) {
        this.#copy = { ...this.#copy, value, counter };
      }
      if (this.#observation) {
        this.#observation.unreadCount += 1;
        if (this.#observation.unreadCount > UNREAD_CHANGES_MAX) this.#stopObserving();
      }
    };
    try {
      this.#observation = { stop: this.#ports.ring.observe(this.#key, onChange), unreadCount: 0 };
    } catch (error) {
      // The application has used up the peer's observations: the key is read each time instead.
      if (!(error instanceof TabringError && error.code === 'busy')) throw error;
    }
  }

  #stopObserving(): void {
    this.#observation?.stop();
    this.#observation = null;
  }
}
