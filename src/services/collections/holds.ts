import type { Environment, Tabring, Value } from '../../index.ts';
import { randomHex } from '../../kit/bytes.ts';
import { isRecord } from '../../kit/checks.ts';
import { codeOf, TabringError } from '../../kit/errors.ts';
import { Deferred } from '../../kit/waiting.ts';
import { environmentOf } from './environment.ts';
import { compareKeys } from './runs/sort-key.ts';
import { isRing, perStore, type PartitionStore, type StoreTransaction } from './store.ts';
import { within } from './waiting.ts';

const HANDLER = 'tabring/holds/1';

/** Most transactions commit within a few attempts, and a hold costs every tab a message. */
const CONFLICTS_BEFORE_HOLD = 3;
/** How long a hold lasts at most, and how long one attempt of a write waits for all holds together. */
const HOLD_MS = 1_000;
/** How long a tab delays its answer for writes that are under way. */
const DRAIN_MS = 200;
/** A silent tab must leave the holder enough time to read and commit. */
const ASK_MS = 500;
/** Further holds are ignored, as are further ranges of one hold. */
const COUNT_MAX = 256;

/** The keys of a map from `from` to below `to`. */
export type HeldRange = { readonly map: string; readonly from: string; readonly to: string };

/** A key that is about to be written. */
export type WrittenKey = { readonly map: { readonly name: string }; readonly key: string };

/** Adds a range to a hold. Without a range, it ends the hold. */
type Announcement = { readonly id: string; readonly range?: HeldRange };

interface Hold {
  readonly ranges: HeldRange[];
  readonly endMs: number;
}

const holdsOf = /* @__PURE__ */ perStore<Holds>();

/**
 * Keeps queries in transactions from starving. Priority only decides between locks, so it cannot help a transaction
 * whose range changes before each commit. Such a transaction asks all tabs to delay their writes to that range.
 *
 * 1. A hold ends with its attempt, or after `HOLD_MS`. It is not stored.
 * 2. A holder ignores all holds, so two holders never wait for each other.
 * 3. The commit validates the range in any case. A lost or ignored hold can only cause another conflict.
 */
export class Holds {
  readonly #environment: Environment;
  /** Null if this tab takes no part. */
  readonly #ring: Tabring | null;
  /** The holds of all tabs, by their ids. */
  readonly #known = new Map<string, Hold & { readonly released: Deferred<void> }>();
  readonly #own = new WeakMap<StoreTransaction, Hold & { readonly id: string }>();
  readonly #waitEndsMs = new WeakMap<StoreTransaction, number>();
  /** The ends of the attempts that have written, and are not waiting for a hold. */
  readonly #writing = new Map<StoreTransaction, Promise<void>>();

  constructor(store: PartitionStore) {
    this.#environment = environmentOf(store);
    this.#ring = isRing(store) && this.#listen(store) ? store : null;
  }

  /** All collections of a ring share one object. It has no timers, and its handler ends with the ring. */
  static of(store: PartitionStore): Holds {
    return holdsOf(store, HANDLER, () => new Holds(store));
  }

  /** To be awaited before a transaction reads a range. Does nothing in its first attempts. */
  async announce(
    tx: StoreTransaction,
    range: HeldRange,
    conflictCount = CONFLICTS_BEFORE_HOLD,
  ): Promise<void> {
    const { attempt } = tx;
    if (!this.#ring || !attempt || attempt.conflictCount < conflictCount) return;
    const nowMs = this.#environment.now();
    let hold = this.#own.get(tx);
    if (!hold) {
      const id = randomHex(this.#environment, 8);
      this.#own.set(tx, (hold = { id, ranges: [], endMs: nowMs + HOLD_MS }));
      this.#writing.delete(tx);
      void attempt.ended.then(() => this.#tell({ id }));
    }
    if (nowMs >= hold.endMs || hold.ranges.some(held => includes(held, range))) return;
    await this.#tell({ id: hold.id, range });
    hold.ranges.push(range);
  }

  /** To be awaited before a transaction writes these keys. */
  async admit(tx: StoreTransaction, keysOf: () => readonly WrittenKey[]): Promise<void> {
    if (this.#own.has(tx)) return;
    if (this.#known.size > 0) await this.#wait(tx, keysOf());
    if (!tx.attempt || this.#writing.has(tx)) return;
    const ended = tx.attempt.ended.then(() => void this.#writing.delete(tx));
    this.#writing.set(tx, ended);
  }

  async #wait(tx: StoreTransaction, keys: readonly WrittenKey[]): Promise<void> {
    for (;;) {
      const nowMs = this.#dropExpired();
      const hold = [...this.#known.values()].find(({ ranges }) =>
        ranges.some(range => keys.some(key => contains(range, key))),
      );
      const endMs = this.#waitEndsMs.get(tx) ?? nowMs + HOLD_MS;
      if (!hold || nowMs >= endMs) return;
      this.#waitEndsMs.set(tx, endMs);
      this.#writing.delete(tx);
      const leftMs = Math.ceil(Math.min(hold.endMs, endMs) - nowMs);
      await within(this.#environment, hold.released.reached, leftMs);
    }
  }

  /** Returns false if another copy of the library in this page has the handler. */
  #listen(ring: Tabring): boolean {
    try {
      ring.handle(HANDLER, question => this.#onAnnouncement(question), { merge: () => null });
      return true;
    } catch (error) {
      if (codeOf(error) === 'invalid-argument') return false;
      throw error;
    }
  }

  async #onAnnouncement(question: Value): Promise<null> {
    if (!isAnnouncement(question)) return null;
    const { id, range } = question;
    const endMs = this.#dropExpired() + HOLD_MS;
    const hold = this.#known.get(id) ?? { ranges: [], endMs, released: new Deferred<void>() };
    if (!range) {
      this.#known.delete(id);
      hold.released.reach();
    } else if (this.#known.size < COUNT_MAX && hold.ranges.length < COUNT_MAX) {
      this.#known.set(id, hold);
      hold.ranges.push(range);
      // The holder reads after this answer, so these writes are then part of what it reads.
      await within(this.#environment, Promise.all(this.#writing.values()), DRAIN_MS);
    }
    return null;
  }

  /** Returns the time. */
  #dropExpired(): number {
    const nowMs = this.#environment.now();
    for (const [id, { endMs }] of this.#known) if (endMs <= nowMs) this.#known.delete(id);
    return nowMs;
  }

  async #tell(announcement: Announcement): Promise<void> {
    try {
      await this.#ring?.ask(announcement, { handler: HANDLER, timeoutMs: ASK_MS });
    } catch (error) {
      // See 3. If the fault of the ring lasts, the transaction itself reports it.
      if (!(error instanceof TabringError)) this.#environment.reportError(error);
    }
  }
}

function isAnnouncement(value: unknown): value is Announcement {
  if (!isRecord(value) || typeof value['id'] !== 'string') return false;
  const { range } = value;
  if (range === undefined) return true;
  return isRecord(range) && ['map', 'from', 'to'].every(name => typeof range[name] === 'string');
}

function contains({ map, from, to }: HeldRange, written: WrittenKey): boolean {
  const { key } = written;
  return written.map.name === map && compareKeys(from, key) <= 0 && compareKeys(key, to) < 0;
}

function includes(outer: HeldRange, { map, from, to }: HeldRange): boolean {
  return outer.map === map && compareKeys(outer.from, from) <= 0 && compareKeys(to, outer.to) <= 0;
}
