import { forLaterWrite } from '../../../kit/before-commit.ts';
import { randomName } from '../../../kit/claims/index.ts';
import { sharedTime } from '../../../kit/time/index.ts';
import type { Tabring, Transaction, Value } from '../../../index.ts';
import type { Outgoing } from '../arguments.ts';
import { DROP_FILL, SEGMENT_BYTES_MAX, SEGMENT_MESSAGES_MAX } from '../limits.ts';
import { isSendersId, laneOf, OVERLAPPING, segmentKey, type StoredMessage } from '../rows.ts';
import { corrected, needsTime } from '../stamps.ts';
import type { SendResult } from '../types.ts';
import type { Gauge } from './gauge.ts';
import { OrderedSends } from './ordered-sends.ts';
import { laneFull } from './pending.ts';
import type { Sender } from './sender.ts';
import { readUsedIds, searchLane, type FindWaiting } from './used-ids.ts';

/** The sender of a transaction's messages. */
export interface Origin {
  readonly session: string;
  /** Returns the number of the sender's next segment in a lane. */
  nextNumber(partition: string): number;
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
  const nextNumber = (partition: string): number => {
    const number = (numbers.get(partition) ?? 0) + 1;
    numbers.set(partition, number);
    return number;
  };
  tabOrigins.set(ring, { session, nextNumber });
  return { session, nextNumber };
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
  readonly #searches = new Map<Gauge, FindWaiting>();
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

  /** Adds a message that was stored before, so its id is in use again. Throws `busy` if its lane is full. */
  addAgain(sender: Sender, outgoing: Outgoing): void {
    const { id } = outgoing.message;
    this.add(sender, outgoing);
    if (!isSendersId(id)) return;
    const { partition } = this.#gaugeFor(sender, outgoing.message);
    this.#put(partition, `id/${id}`, Math.round(sharedTime(this.#ring).now()));
  }

  /**
   * Adds each message to its queue, unless its id was used there. Rejects with `busy` if a lane is
   * full, and then adds none.
   */
  async addAll(copies: readonly Copy[]): Promise<SendResult[]> {
    const time = sharedTime(this.#ring);
    const looks = copies.map(async ({ sender, outgoing }) => {
      const gauge = this.#gaugeFor(sender, outgoing.message);
      const { id } = outgoing.message;
      const reading = gauge.isFresh ? undefined : gauge.refresh();
      const findWaiting: FindWaiting = async ids => {
        await reading; // It tells which tab consumes the lane.
        return this.#searchOf(sender, gauge)(ids);
      };
      const rows = this.#tx.partition(gauge.partition);
      const [used] = await Promise.all([
        readUsedIds(rows, [outgoing.message], time, {
          archive: gauge.archive,
          findWaiting,
        }),
        reading,
      ]);
      return { sender, outgoing, gauge, id, used, row: JSON.stringify([gauge.partition, id]) };
    });
    const verdicts = (await Promise.all(looks)).map(look => {
      const { sender, outgoing, gauge, used, row } = look;
      const isUsed = used.size > 0 || this.#ids.has(row);
      const admit = (): SendResult =>
        this.#admits(sender, gauge, outgoing) ? 'stored' : 'dropped';
      return { ...look, result: isUsed ? 'duplicate' : admit() };
    });
    for (const { outgoing, gauge, id, row, result } of verdicts) {
      if (result !== 'stored') continue;
      this.#append(gauge, outgoing);
      if (id === undefined) continue;
      this.#ids.add(row);
      gauge.add(0, 1);
      this.#put(gauge.partition, `id/${id}`, Math.round(time.now()));
    }
    return verdicts.map(({ result }) => result);
  }

  #searchOf({ definition }: Sender, gauge: Gauge): FindWaiting {
    const search = this.#searches.get(gauge) ?? searchLane(definition, gauge);
    this.#searches.set(gauge, search);
    return search;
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

  #append(gauge: Gauge, outgoing: Outgoing): void {
    const isGuess = needsTime(outgoing) && !sharedTime(this.#ring).isReady;
    const ordered = outgoing.message.key !== undefined || isGuess ? this.#ordered(gauge) : null;
    if (ordered) {
      ordered.add(gauge, outgoing);
      if (!this.#isBuffering) ordered.count();
      return;
    }
    const draft = this.#draftFor(gauge, outgoing.bytes);
    draft.messages.push(corrected(this.#ring, outgoing));
    draft.bytes += outgoing.bytes;
    if (!this.#isBuffering) this.#write(draft);
  }

  /** Null if the application has wrapped the transaction in an object of its own. The messages must not be lost then. */
  #ordered({ partition }: Gauge): OrderedSends | null {
    try {
      this.#tx.partition(partition); // Throws where a write would.
      const tx = forLaterWrite(this.#tx);
      return tx && OrderedSends.of(this.#ring, tx, this.#origin.session);
    } catch (error) {
      return this.#tx.abort(error);
    }
  }

  #draftFor(gauge: Gauge, bytes: number): Draft {
    const last = this.#drafts.get(gauge.partition);
    const hasRoom = last && last.messages.length < SEGMENT_MESSAGES_MAX;
    if (hasRoom && last.bytes + bytes <= SEGMENT_BYTES_MAX) return last;
    if (last) this.#write(last);
    const { session, nextNumber } = this.#origin;
    const sortKey = segmentKey({ session, number: nextNumber(gauge.partition) });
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
