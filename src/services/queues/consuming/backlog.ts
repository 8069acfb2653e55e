import { doubledMs } from '../../../kit/waiting.ts';
import { QueueError } from '../errors.ts';
import {
  describeError,
  toMessage,
  type Parked,
  type ParkState,
  type StoredMessage,
} from '../rows.ts';
import { Fifo } from '../support/fifo.ts';
import type { Inbox } from './inbox.ts';
import { newItem, type Item, type Outcome } from './item.ts';
import type { Bins, Plan } from './plan.ts';
import { Schedule } from './schedule.ts';
import type { Settings } from './settings.ts';

/** How far the consumer looks ahead for a message whose key is free. */
export const WINDOW_COUNT = 4_096;
/** Parked messages are larger than sent ones. This many still fit into the partition. */
const PARKED_COUNT_MAX = 50_000;
const RETRY_MS_MAX = 3_600_000;
/** Right clocks differ by less than this. */
const SKEW_MS_MAX = 60_000;

type Retry = Pick<Item, 'attempts' | 'dueMs'>;

/** The messages that a consumer works on, and their outcomes until these are committed. */
export class Backlog {
  readonly bins: Bins = { rows: new Map(), spare: null, messageCount: 0 };
  /** Committed in this order, which keeps the order of each key across a takeover. */
  readonly outcomes: Fifo<readonly [Item, Outcome]> = new Fifo();
  readonly #settings: Settings;
  readonly #inbox: Inbox;
  readonly #schedule: Schedule;
  readonly #onChange: () => void;
  /** Messages that came from the inbox and are still stored in their segments. */
  #openCount = 0;
  #nextOrder = 0;

  constructor(settings: Settings, inbox: Inbox, onChange: () => void) {
    this.#settings = settings;
    this.#inbox = inbox;
    this.#onChange = onChange;
    this.#schedule = new Schedule({
      environment: settings.ring.environment,
      time: settings.time,
      isBatching: settings.concurrency === null,
      park: (item, state) => this.#park(item, state),
      onDue: onChange,
    });
  }

  /** Takes over the stored bins. Their messages come before all others of their keys. */
  restore(bins: ReadonlyMap<string, readonly Parked[]>): void {
    const all = [...bins].flatMap(([bin, list]) => list.map(parked => ({ bin, parked })));
    for (const [bin, list] of bins) this.bins.rows.set(bin, list);
    this.bins.messageCount = all.length;
    for (const { bin, parked } of all.sort((a, b) => a.parked[0] - b.parked[0])) {
      const [order, state, attempts, storedMs, message] = parked;
      const waitMs = state === 'delayed' ? storedMs - message.atMs : this.#retryWaitMs(attempts, 1);
      const dueMs = this.#atMost(storedMs, waitMs);
      const isSuspect = state === 'suspect';
      const item = { ...newItem(message, { bin, order }), order, attempts, dueMs, isSuspect };
      this.#nextOrder = order + 1;
      // A delayed message that was due when this one was sent has been in line before it.
      this.#schedule.releaseDue(Math.min(message.atMs, this.#settings.time.now()));
      if (state === 'delayed') this.#schedule.delay(item);
      else this.#schedule.add(item);
    }
  }

  /** The messages that are in bins, or on their way there. */
  *parked(): Generator<StoredMessage> {
    for (const list of this.bins.rows.values()) for (const parked of list) yield parked[4];
    for (const [{ message }, { type }] of this.outcomes) if (type === 'parked') yield message;
  }

  /** The next message to handle; null if there is none now. */
  take(): Item | null {
    for (;;) {
      const item = this.#schedule.take();
      if (item && !this.endIfOver(item)) return item;
      if (!item && !this.#admit()) return null;
    }
  }

  /** Ends a message that has expired, or whose last attempt ended with its tab. */
  endIfOver(item: Item): boolean {
    const { time, attempts } = this.#settings;
    if (item.isSuspect && item.attempts >= attempts) {
      const error = new QueueError('crashed', 'the tab stopped while it handled this message');
      this.end(item, { type: 'dead', error: describeError(error), cause: error });
      this.#settings.onFailure?.(error, toMessage(item.message, item.attempts));
    } else if (time.now() >= (item.message.endMs ?? Infinity)) {
      this.end(item, { type: 'expired' });
    }
    return item.hasEnded;
  }

  end(item: Item, outcome: Outcome): void {
    this.#schedule.end(item);
    this.#record(item, outcome);
  }

  /** Ends a message whose outcome was committed with its handler's writes. */
  endCommitted(item: Item): void {
    this.#schedule.end(item);
  }

  fail(item: Item, error: unknown): void {
    item.attempts += 1;
    item.isSuspect = false;
    if (item.attempts >= this.#settings.attempts) {
      this.end(item, { type: 'dead', error: describeError(error), cause: error });
    } else {
      item.dueMs = this.#retryAtMs(item.attempts);
      this.#schedule.retry(item);
    }
    this.#settings.onFailure?.(error, toMessage(item.message, item.attempts));
  }

  /** Records the coming attempt as failed, which stands if the tab stops during it. */
  suspect(item: Item): void {
    const attempts = item.attempts + 1;
    const dueMs = attempts < this.#settings.attempts ? this.#retryAtMs(attempts) : 0;
    this.#park(item, 'suspect', { attempts, dueMs });
  }

  /** The plan has been committed. */
  apply(plan: Plan): void {
    plan.apply();
    this.#openCount -= plan.takenCount;
    for (const segment of plan.finished) this.#inbox.release(segment);
  }

  close(): void {
    this.#schedule.close();
  }

  #admit(): boolean {
    if (this.#openCount >= WINDOW_COUNT || this.bins.messageCount >= PARKED_COUNT_MAX) return false;
    const item = this.#inbox.next();
    if (!item) return false;
    this.#openCount += 1;
    const { atMs, dueMs = -Infinity, endMs = Infinity } = item.message;
    if (dueMs <= this.#settings.time.now()) this.#schedule.add(item);
    else {
      item.dueMs = this.#atMost(Math.min(dueMs, endMs), dueMs - atMs);
      this.#schedule.parkLine(item.message.key);
      this.#park(item, 'delayed');
      this.#schedule.delay(item);
    }
    return true;
  }

  #park(item: Item, state: ParkState, { attempts, dueMs }: Retry = item): void {
    item.order ??= this.#nextOrder++;
    const parked: Parked = [item.order, state, attempts, dueMs, item.message];
    this.#record(item, { type: 'parked', parked });
  }

  #record(item: Item, outcome: Outcome): void {
    this.outcomes.push([item, outcome]);
    this.#onChange();
  }

  #retryAtMs(attempts: number): number {
    const { ring, time } = this.#settings;
    return Math.round(time.now() + this.#retryWaitMs(attempts, ring.environment.random()));
  }

  #retryWaitMs(attempts: number, jitter: number): number {
    const waitMs = doubledMs(this.#settings.retryDelayMs, attempts - 1, RETRY_MS_MAX);
    return waitMs * (1 + jitter / 4);
  }

  /** A time that a wrong clock has put far ahead must not make a message wait for longer than its whole wait. */
  #atMost(dueMs: number, waitMs: number): number {
    const { time } = this.#settings;
    const latestMs = Math.ceil(time.now() + waitMs);
    return dueMs > latestMs + SKEW_MS_MAX && time.isConfirmed ? latestMs : dueMs;
  }
}
