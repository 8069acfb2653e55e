import * as v from 'valibot';
import type { RangeOptions, RangePage, Value } from '../../../index.ts';
import type { Segment } from '../protocol.ts';
import {
  damaged,
  hasBit,
  OVERLAPPING,
  parseSegmentKey,
  segmentKey,
  segmentSchema,
  type SegmentName,
} from '../rows.ts';
import { Fifo } from '../support/fifo.ts';
import { newItem, type HeldSegment, type Item } from './item.ts';

/** Senders that take turns message by message. Each one keeps a partly handled segment in the head. */
const TURN_COUNT_MAX = 32;
const READ_COUNT_MAX = 16;
const READ_ROWS_MAX = 200;
/** How far back a read begins for transactions that overlap, and so may commit out of order. */
const OVERLAP_COUNT = 64;
const IDLE_SOURCE_COUNT_MAX = 1_000;

export interface InboxPorts {
  /** Reads a range of the lane, and retries until it succeeds. */
  read(range: RangeOptions): Promise<RangePage>;
  /** Runs a task for as long as the lane runs. */
  spawn(task: Promise<void>): void;
  /** The bits of the segment's messages that have left it. */
  takenOf(sortKey: string): Uint8Array | undefined;
  /** Whether rows of this lineage may be handled. */
  admits(lineage: string): boolean;
  onChange(): void;
  onError(error: unknown): void;
}

/** What the consumer knows of one sender. */
type Source = {
  readonly session: string;
  /** Numbers of segments that the observer has reported, and that have not been read. */
  readonly hints: Set<number>;
  /** Numbers of segments that are in memory and not deleted yet. */
  readonly held: Set<number>;
  /** The held segments that have messages left to take. */
  readonly segments: Fifo<HeldSegment>;
  /** The next message of the first of them. */
  index: number;
  /** All segments up to this number have been seen. */
  floor: number;
  /** The segment that this tab is storing now; 0 if none. */
  expected: number;
  isReading: boolean;
};

/**
 * The segments of a lane, taken sender by sender in turn.
 *
 * An observer can report a segment late, out of order, or after it was deleted. So its reports are only
 * hints: a segment enters memory from this tab's own commit, or from a read of its sender's range up
 * to the hint. That range ends before the rows that are being written, so it does not conflict.
 */
export class Inbox {
  readonly #ports: InboxPorts;
  readonly #sources = new Map<string, Source>();
  /** Sources with messages to take: those whose turn it is, and the others. */
  readonly #inTurn = new Fifo<Source>();
  readonly #queued = new Fifo<Source>();
  /** Sources that have run out of messages and have hints. */
  readonly #unread = new Set<Source>();
  #readCount = 0;

  constructor(ports: InboxPorts) {
    this.#ports = ports;
  }

  get isEmpty(): boolean {
    return this.#inTurn.size + this.#queued.size + this.#unread.size + this.#readCount === 0;
  }

  hint(names: readonly SegmentName[]): void {
    const sources = new Set<Source>();
    for (const { session, number } of names) {
      const source = this.#source(session);
      const isSeen = number <= source.floor && !session.startsWith(OVERLAPPING);
      if (!isSeen && !source.held.has(number)) source.hints.add(number);
      sources.add(source);
    }
    for (const source of sources) this.#review(source);
  }

  /** This tab is about to store the segment, so its hint needs no read. */
  expect({ session, number }: SegmentName): void {
    this.#source(session).expected = number;
  }

  /** The commit has ended. `added` is what it wrote, and the number of the sender's segment before. */
  settle(session: string, added: { segment: Segment; previous: number } | null): void {
    const source = this.#source(session);
    source.expected = 0;
    if (added && added.previous <= source.floor && added.segment.number > source.floor) {
      const { number, messages } = added.segment;
      source.floor = number;
      source.hints.delete(number);
      if (messages.length > 0) this.#hold(source, added.segment);
    }
    this.#review(source);
    this.#ports.onChange();
  }

  /** The segment has been deleted. */
  release({ session, number }: SegmentName): void {
    const source = this.#source(session);
    source.held.delete(number);
    this.#review(source);
  }

  /** Takes the next message; null if none is in memory. */
  next(): Item | null {
    for (;;) {
      const entering = this.#inTurn.size < TURN_COUNT_MAX ? this.#queued.shift() : undefined;
      if (entering) this.#inTurn.push(entering);
      const source = this.#inTurn.shift();
      const segment = source?.segments.at(0);
      if (!source || !segment) return null;
      const index = source.index++;
      if (source.index < segment.messages.length) this.#inTurn.push(source);
      else this.#onSegmentTaken(source);
      const message = segment.messages[index];
      if (!message || hasBit(segment.takenBefore, index)) continue;
      const id = message.id ?? `${segment.session}-${segment.number}-${index}`;
      return newItem({ ...message, id }, { segment, index });
    }
  }

  #onSegmentTaken(source: Source): void {
    source.segments.shift();
    source.index = 0;
    if (source.segments.size > 0) this.#queued.push(source);
    else this.#review(source);
  }

  #hold(source: Source, { number, messages }: Pick<Segment, 'number' | 'messages'>): void {
    const name = { session: source.session, number };
    source.held.add(number);
    const sortKey = segmentKey(name);
    source.segments.push({ ...name, sortKey, messages, takenBefore: this.#ports.takenOf(sortKey) });
    if (source.segments.size === 1) this.#queued.push(source);
  }

  /** Notes whether the source needs a read, or forgets it if it is idle. Then starts reads. */
  #review(source: Source): void {
    const { hints, held, expected, isReading, segments } = source;
    const hasHints = hints.size > (hints.has(expected) ? 1 : 0);
    if (hasHints && !isReading && segments.size === 0) this.#unread.add(source);
    else this.#unread.delete(source);
    const isIdle = !isReading && hints.size + held.size + segments.size + expected === 0;
    if (isIdle && this.#sources.size > IDLE_SOURCE_COUNT_MAX) this.#sources.delete(source.session);
    for (const next of this.#unread) {
      if (this.#readCount >= READ_COUNT_MAX) break;
      this.#unread.delete(next);
      this.#ports.spawn(this.#read(next));
    }
  }

  async #read(source: Source): Promise<void> {
    const { session } = source;
    const isOverlapping = session.startsWith(OVERLAPPING);
    const hints = [...source.hints];
    source.isReading = true;
    this.#readCount += 1;
    // A held segment can be deleted during the read, and must not come back with its result.
    const held = new Set(source.held);
    let last = Math.max(...hints);
    const { entries, next } = await this.#ports.read({
      from: segmentKey({ session, number: Math.min(source.floor + 1, ...hints) }),
      to: segmentKey({ session, number: last + 1 }),
      limit: READ_ROWS_MAX,
    });
    for (const [sortKey, value] of entries) {
      const number = parseSegmentKey(sortKey)?.number;
      if (number === undefined) continue;
      if (next !== null) last = number;
      source.hints.delete(number);
      const isSeen = held.has(number) || (!isOverlapping && number <= source.floor);
      if (!isSeen) this.#accept(source, { sortKey, number, value });
    }
    for (const number of hints) if (number <= last) source.hints.delete(number);
    source.floor = Math.max(source.floor, last - (isOverlapping ? OVERLAP_COUNT : 0));
    source.isReading = false;
    this.#readCount -= 1;
    this.#review(source);
    this.#ports.onChange();
  }

  #accept(source: Source, row: { sortKey: string; number: number; value: Value }): void {
    const { sortKey, number, value } = row;
    if (!v.is(segmentSchema, value)) this.#ports.onError(damaged(sortKey));
    else if (this.#ports.admits(value.lineage)) this.#hold(source, { ...value, number });
  }

  #source(session: string): Source {
    const source = this.#sources.get(session) ?? {
      session,
      hints: new Set<number>(),
      held: new Set<number>(),
      segments: new Fifo<HeldSegment>(),
      index: 0,
      floor: 0,
      expected: 0,
      isReading: false,
    };
    this.#sources.set(session, source);
    return source;
  }
}
