import type { SharedTime } from '../../../kit/time/index.ts';
import type { Environment } from '../../../index.ts';
import type { ParkState } from '../rows.ts';
import { Fifo } from '../support/fifo.ts';
import { Heap } from '../support/heap.ts';
import type { Item } from './item.ts';

/** Timers stand still while a device sleeps, so a long wait is checked at this interval. */
const TIMER_MS_MAX = 60_000;

export interface SchedulePorts {
  readonly environment: Environment;
  readonly time: SharedTime;
  /** Whether the caller takes several messages of one key at once, and runs them in order. */
  readonly isBatching: boolean;
  /** The message must be moved to a bin, or be updated there. */
  park(item: Item, state: ParkState): void;
  /** A message has become due. */
  onDue(): void;
}

/** The messages of one key in order, or one message without a key. */
type Line = {
  readonly items: Fifo<Item>;
  /** Number of leading items that have been taken. */
  takenCount: number;
  /** The first item waits for a retry. */
  isBlocked: boolean;
  isReady: boolean;
};

/**
 * Decides which message runs next.
 *
 * 1. Messages of one key are taken in order, and only one at a time unless the caller batches.
 * 2. While a message waits for a retry, all later ones of its key are parked behind it. So they
 *    do not keep their segments alive, and a new consumer finds them in order.
 * 3. A delayed message joins the line of its key when it is due.
 */
export class Schedule {
  readonly #ports: SchedulePorts;
  readonly #lines = new Map<string | Item, Line>();
  readonly #ready = new Fifo<Line>();
  readonly #waiting = new Heap<{ readonly item: Item; readonly blocked: Line | null }>(
    (a, b) => a.item.dueMs - b.item.dueMs || (a.item.order ?? 0) - (b.item.order ?? 0),
  );
  readonly #stopListening: () => void;
  #timer: { readonly dueMs: number; readonly cancel: () => void } | null = null;

  constructor(ports: SchedulePorts) {
    this.#ports = ports;
    this.#stopListening = ports.time.on('step', () => {
      this.#clearTimer();
      ports.onDue();
    });
  }

  add(item: Item): void {
    const name = item.message.key ?? item;
    const line = this.#lines.get(name) ?? {
      items: new Fifo<Item>(),
      takenCount: 0,
      isBlocked: false,
      isReady: false,
    };
    this.#lines.set(name, line);
    line.items.push(item);
    if (line.isBlocked && item.order === null) this.#ports.park(item, 'waiting');
    this.#offer(line);
  }

  /** Parks the messages of a key that are in line, so that a new consumer finds them before one that is parked next. */
  parkLine(key: string | undefined): void {
    const line = key === undefined ? undefined : this.#lines.get(key);
    if (line && !line.isBlocked) this.#parkAll(line);
  }

  /** Adds a parked message when its `dueMs` has come. */
  delay(item: Item): void {
    this.#waiting.push({ item, blocked: null });
  }

  /** The next message that may run; null if there is none now. */
  take(): Item | null {
    const nowMs = this.#ports.time.now();
    this.releaseDue(nowMs);
    for (let line = this.#ready.shift(); line; line = this.#ready.shift()) {
      line.isReady = false;
      const item = this.#nextOf(line);
      if (!item) continue;
      if (item.dueMs > nowMs) {
        if (line.takenCount === 0) this.#block(line, item);
        continue;
      }
      line.takenCount += 1;
      this.#offer(line);
      if (!item.hasEnded) return item;
      this.end(item); // It expired in a batch that was cut short.
    }
    this.#setTimer(nowMs);
    return null;
  }

  /** Removes a message that was taken. */
  end(item: Item): void {
    const name = item.message.key ?? item;
    const line = this.#lines.get(name);
    item.hasEnded = true;
    if (!line) return;
    for (; line.takenCount > 0 && line.items.at(0)?.hasEnded; line.takenCount--) line.items.shift();
    if (line.items.size === 0) this.#lines.delete(name);
    else this.#offer(line);
  }

  /** The first message of a key waits until its `dueMs`. Later ones that were taken are taken back. */
  retry(item: Item): void {
    const line = this.#lines.get(item.message.key ?? item);
    if (!line) return;
    line.takenCount = 0;
    this.#ports.park(item, 'waiting');
    this.#block(line, item);
  }

  close(): void {
    this.#stopListening();
    this.#clearTimer();
  }

  #clearTimer(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #block(line: Line, first: Item): void {
    line.isBlocked = true;
    this.#waiting.push({ item: first, blocked: line });
    this.#parkAll(line);
  }

  #parkAll(line: Line): void {
    for (const item of line.items) {
      if (item.order === null && !item.hasEnded) this.#ports.park(item, 'waiting');
    }
  }

  #nextOf(line: Line): Item | undefined {
    const mayGive = !line.isBlocked && (this.#ports.isBatching || line.takenCount === 0);
    return mayGive ? line.items.at(line.takenCount) : undefined;
  }

  #offer(line: Line): void {
    if (line.isReady || !this.#nextOf(line)) return;
    line.isReady = true;
    this.#ready.push(line);
  }

  /** Puts the messages that are due at this time in line. */
  releaseDue(nowMs: number): void {
    for (let next = this.#waiting.first; next && next.item.dueMs <= nowMs;) {
      this.#waiting.shift();
      if (next.blocked) {
        next.blocked.isBlocked = false;
        this.#offer(next.blocked);
      } else this.add(next.item);
      next = this.#waiting.first;
    }
  }

  #setTimer(nowMs: number): void {
    const dueMs = this.#waiting.first?.item.dueMs;
    if (dueMs === undefined || dueMs === this.#timer?.dueMs) return;
    this.#timer?.cancel();
    const delayMs = Math.min(Math.max(1, dueMs - nowMs), TIMER_MS_MAX);
    const cancel = this.#ports.environment.after(delayMs, () => {
      this.#timer = null;
      this.#ports.onDue();
    });
    this.#timer = { dueMs, cancel };
  }
}
