import { randomName } from '../../../kit/claims/index.ts';
import type { Tabring, Transaction, Value } from '../../../index.ts';
import type { Outgoing } from '../arguments.ts';
import { DROP_FILL, SEGMENT_BYTES_MAX, SEGMENT_MESSAGES_MAX } from '../limits.ts';
import { laneOf, OVERLAPPING, segmentKey, type SegmentName, type StoredMessage } from '../rows.ts';
import type { SendResult } from '../types.ts';
import type { Gauge } from './gauge.ts';
import { laneFull } from './pending.ts';
import type { Sender } from './sender.ts';
import { isRecentId } from './store-segments.ts';

/** The sender of a transaction's messages. */
export interface Origin {
  /** Returns the name of the sender's next segment in a lane. */
  nextSegment(partition: string): SegmentName;
  /** The queue whose consumer runs the transaction. Waiting for room in it would never end. */
  readonly queue?: string;
}

/** A message and the queue that it goes to. */
export type Copy = { readonly sender: Sender; readonly outgoing: Outgoing };

type Draft = {
  readonly gauge: Gauge;
  readonly sortKey: string;
  readonly messages: StoredMessage[];
  bytes: number;
  writtenBytes: number;
};

const byTransaction = new WeakMap<Transaction, TransactionSends>();
const tabOrigins = new WeakMap<Tabring, Origin>();

/** The tab as a sender. Every run of a transaction draws new numbers, so a name is never reused. */
function originOf(ring: Tabring): Origin {
  const known = tabOrigins.get(ring);
  if (known) return known;
  const session = OVERLAPPING + randomName(ring.environment);
  const numbers = new Map<string, number>();
  const nextSegment = (partition: string): SegmentName => {
    const number = (numbers.get(partition) ?? 0) + 1;
    numbers.set(partition, number);
    return { session, number };
  };
  tabOrigins.set(ring, { nextSegment });
  return { nextSegment };
}

/** The messages that one run of a transaction sends: one segment for each lane, more if it is full. */
export class TransactionSends {
  readonly #ring: Tabring;
  readonly #tx: Transaction;
  readonly #origin: Origin;
  /** The latest segment of each lane. */
  readonly #drafts = new Map<string, Draft>();
  /** The lane of each queue for messages without a key. */
  readonly #anyLanes = new Map<Sender, number>();
  /** The `id/` rows written here. Two reads that overlap do not see each other's write. */
  readonly #ids = new Set<string>();
  #isBuffering = false;

  static of(ring: Tabring, tx: Transaction): TransactionSends {
    return byTransaction.get(tx) ?? new TransactionSends(ring, tx, originOf(ring));
  }

  constructor(ring: Tabring, tx: Transaction, origin: Origin) {
    this.#ring = ring;
    this.#tx = tx;
    this.#origin = origin;
    byTransaction.set(tx, this);
  }

  /** Runs `work`, and writes each segment once at its end instead of after every message. */
  async buffer<T>(work: () => Promise<T>): Promise<T> {
    this.#isBuffering = true;
    try {
      const result = await work();
      for (const draft of this.#drafts.values()) this.#write(draft);
      return result;
    } finally {
      this.#isBuffering = false;
    }
  }

  /** Adds a message without checking its id. Throws `busy` if its lane is full. */
  add(sender: Sender, outgoing: Outgoing): SendResult {
    const gauge = this.#gaugeFor(sender, outgoing.message);
    gauge.prefetch();
    if (!this.#admits(sender, gauge, outgoing)) return 'dropped';
    this.#append(gauge, outgoing);
    return 'stored';
  }

  /**
   * Adds each message to its queue, unless its id was used there. Rejects with `busy` if a lane is
   * full, and then adds none.
   */
  async addAll(copies: readonly Copy[]): Promise<SendResult[]> {
    const nowMs = Math.round(this.#ring.environment.wallMs());
    const looks = copies.map(async ({ sender, outgoing }) => {
      const gauge = this.#gaugeFor(sender, outgoing.message);
      const { id } = outgoing.message;
      const [usedAtMs] = await Promise.all([
        id === undefined ? undefined : this.#tx.partition(gauge.partition).get(`id/${id}`),
        gauge.isFresh || gauge.refresh(),
      ]);
      return { sender, outgoing, gauge, id, usedAtMs, row: JSON.stringify([gauge.partition, id]) };
    });
    const verdicts = (await Promise.all(looks)).map(look => {
      const { sender, outgoing, gauge, usedAtMs, row } = look;
      const isUsed = isRecentId(usedAtMs, nowMs) || this.#ids.has(row);
      const admit = (): SendResult =>
        this.#admits(sender, gauge, outgoing) ? 'stored' : 'dropped';
      return { ...look, result: isUsed ? 'duplicate' : admit() };
    });
    for (const { outgoing, gauge, id, row, result } of verdicts) {
      if (result !== 'stored') continue;
      this.#append(gauge, outgoing);
      if (id === undefined) continue;
      this.#ids.add(row);
      this.#put(gauge.partition, `id/${id}`, nowMs);
    }
    return verdicts.map(({ result }) => result);
  }

  #gaugeFor(sender: Sender, message: StoredMessage): Gauge {
    const { lanes } = sender.definition.shapeIn(this.#tx);
    const lane = laneOf(message, lanes);
    if (lane !== null) return sender.gauge(lane);
    if (!this.#anyLanes.has(sender)) this.#anyLanes.set(sender, sender.nextLane());
    return sender.gauge(this.#anyLanes.get(sender) ?? 0);
  }

  /** False if the message is to be dropped. Throws `busy` if it has to wait. */
  #admits({ definition: { name } }: Sender, { fill }: Gauge, { isDroppable }: Outgoing): boolean {
    if (isDroppable) return fill < DROP_FILL;
    if (fill >= 1 && name !== this.#origin.queue) throw laneFull(name);
    return true;
  }

  #append(gauge: Gauge, { message, bytes }: Outgoing): void {
    const draft = this.#draftFor(gauge, bytes);
    draft.messages.push(message);
    draft.bytes += bytes;
    if (!this.#isBuffering) this.#write(draft);
  }

  #draftFor(gauge: Gauge, bytes: number): Draft {
    const last = this.#drafts.get(gauge.partition);
    const hasRoom = last && last.messages.length < SEGMENT_MESSAGES_MAX;
    if (hasRoom && last.bytes + bytes <= SEGMENT_BYTES_MAX) return last;
    if (last) this.#write(last);
    const sortKey = segmentKey(this.#origin.nextSegment(gauge.partition));
    const draft: Draft = { gauge, sortKey, messages: [], bytes: 0, writtenBytes: 0 };
    this.#drafts.set(gauge.partition, draft);
    return draft;
  }

  #write(draft: Draft): void {
    const { gauge, sortKey, messages, bytes, writtenBytes } = draft;
    if (bytes === writtenBytes) return;
    this.#put(gauge.partition, sortKey, { lineage: this.#ring.lineage.id, messages });
    gauge.add(bytes - writtenBytes, writtenBytes === 0 ? 1 : 0);
    draft.writtenBytes = bytes;
  }

  /** A refused write ends the transaction, even if the caller catches it: half a send must not commit. */
  #put(partition: string, sortKey: string, value: Value): void {
    try {
      this.#tx.partition(partition).put(sortKey, value);
    } catch (error) {
      this.#tx.abort(error);
    }
  }
}
