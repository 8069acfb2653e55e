import { randomName } from '../../../kit/claims/index.ts';
import type { SharedTime } from '../../../kit/time/index.ts';
import type { Environment, Transaction } from '../../../index.ts';
import { sizeOf } from '../../../kit/value-size.ts';
import {
  addCounts,
  countBits,
  partitionOf,
  type DeadRow,
  type Head,
  type Parked,
} from '../rows.ts';
import type { HeldSegment, Item, Outcome, Place } from './item.ts';
import type { LanePlace } from './tenure.ts';

/** Bins are small, because each change rewrites the whole bin. */
const BIN_COUNT_MAX = 100;
const BIN_BYTES_MAX = 16 * 2 ** 10;
/** The most that one more outcome can add is a bin or a dead letter, far below a transaction's limit. */
const PLAN_BYTES_MAX = 512 * 2 ** 10;

/** The parked messages of a lane, as of the last commit. */
export interface Bins {
  readonly rows: Map<string, readonly Parked[]>;
  /** The bin that takes the next message, if it has room. */
  spare: string | null;
  messageCount: number;
}

export interface PlanContext extends LanePlace {
  readonly environment: Environment;
  readonly time: SharedTime;
  readonly queue: string;
  readonly head: Head;
  readonly bins: Bins;
  /** The most rows that the plan may write. */
  readonly rowCountMax: number;
}

type BinDraft = { readonly parked: Map<number, Parked>; bytes: number };

function padded(number: number, length: number): string {
  return String(number).padStart(length, '0');
}

/** The writes of one commit of a lane. It changes nothing in memory until `apply`. */
export class Plan {
  readonly #context: PlanContext;
  readonly #taken = new Map<HeldSegment, Uint8Array>();
  readonly #bins = new Map<string, BinDraft>();
  readonly #dead = new Map<string, DeadRow>();
  /** The new places of parked messages. */
  readonly #places = new Map<Item, Place>();
  readonly #counts = { done: 0, dead: 0, expired: 0 };
  #spare: string | null;
  #bytes = 0;
  /** The items of all outcomes, in order. */
  readonly items: Item[] = [];
  /** Number of messages that leave their segments. */
  takenCount = 0;

  constructor(context: PlanContext) {
    this.#context = context;
    this.#spare = context.bins.spare;
  }

  get hasRoom(): boolean {
    const rowCount = this.#taken.size + this.#bins.size + this.#dead.size;
    return rowCount < this.#context.rowCountMax && this.#bytes < PLAN_BYTES_MAX;
  }

  get hasDeadLetters(): boolean {
    return this.#dead.size > 0;
  }

  /** The segments whose last messages leave them. */
  get finished(): HeldSegment[] {
    const isFinished = ([segment, bits]: [HeldSegment, Uint8Array]): boolean =>
      countBits(bits) >= segment.messages.length;
    return [...this.#taken].filter(isFinished).map(([segment]) => segment);
  }

  add(item: Item, outcome: Outcome): void {
    const place = this.#places.get(item) ?? item.place;
    this.items.push(item);
    if ('segment' in place) this.#takeFrom(place.segment, place.index);
    else this.#bin(place.bin).parked.delete(place.order);
    if (outcome.type === 'parked') return this.#park(item, outcome.parked, place);
    this.#counts[outcome.type] += 1;
    if (outcome.type !== 'dead') return;
    const { environment, time, head } = this.#context;
    const atMs = Math.round(time.now());
    const row = { message: item.message, attempts: item.attempts, error: outcome.error, atMs };
    // Letters of one millisecond sort by commit and position, so `retryAll` keeps the order of a key.
    const order = [padded(atMs, 15), padded(head.revision, 12), padded(this.#dead.size, 3)];
    this.#dead.set([...order, randomName(environment)].join('-'), row);
    this.#bytes += sizeOf(row);
  }

  /** The head that goes with the plan's writes. */
  get head(): Head {
    const { head } = this.#context;
    const taken = { ...head.taken };
    for (const [{ sortKey }, bits] of this.#taken) taken[sortKey] = bits;
    for (const { sortKey } of this.finished) delete taken[sortKey];
    return { ...head, taken, counts: addCounts(head.counts, this.#counts) };
  }

  /** Adds all writes but the head to a transaction. */
  write(tx: Transaction): this {
    const { queue, partition, lineage } = this.#context;
    const rows = tx.partition(partition);
    for (const { sortKey } of this.finished) rows.delete(sortKey);
    for (const [sortKey, { parked }] of this.#bins) {
      if (parked.size === 0) rows.delete(sortKey);
      else rows.put(sortKey, { lineage, parked: [...parked.values()] });
    }
    for (const [sortKey, row] of this.#dead) {
      tx.partition(partitionOf(queue, 'dead')).put(sortKey, row);
    }
    return this;
  }

  /** The plan is committed: updates the bins and the items' places. */
  apply(): void {
    const { bins } = this.#context;
    for (const [item, place] of this.#places) item.place = place;
    for (const [sortKey, { parked }] of this.#bins) {
      bins.messageCount += parked.size - (bins.rows.get(sortKey)?.length ?? 0);
      if (parked.size === 0) bins.rows.delete(sortKey);
      else bins.rows.set(sortKey, [...parked.values()]);
    }
    bins.spare = this.#spare !== null && bins.rows.has(this.#spare) ? this.#spare : null;
  }

  #takeFrom(segment: HeldSegment, index: number): void {
    let bits = this.#taken.get(segment);
    if (!bits) {
      bits = new Uint8Array(Math.ceil(segment.messages.length / 8));
      bits.set(this.#context.head.taken[segment.sortKey]?.subarray(0, bits.length) ?? []);
      this.#taken.set(segment, bits);
    }
    bits[index >> 3] = (bits[index >> 3] ?? 0) | (1 << (index & 7));
    this.takenCount += 1;
  }

  #park(item: Item, parked: Parked, from: Place): void {
    const [order] = parked;
    const sortKey = 'bin' in from ? from.bin : this.#binWithRoom();
    const bin = this.#bin(sortKey);
    const bytes = 'bin' in from ? 0 : sizeOf(parked);
    bin.parked.set(order, parked);
    bin.bytes += bytes;
    this.#bytes += bytes;
    this.#places.set(item, { bin: sortKey, order });
  }

  #binWithRoom(): string {
    if (this.#spare !== null) {
      const { parked, bytes } = this.#bin(this.#spare);
      if (parked.size < BIN_COUNT_MAX && bytes < BIN_BYTES_MAX) return this.#spare;
    }
    this.#spare = `w/${randomName(this.#context.environment)}`;
    return this.#spare;
  }

  #bin(sortKey: string): BinDraft {
    const known = this.#bins.get(sortKey);
    if (known) return known;
    const stored = this.#context.bins.rows.get(sortKey) ?? [];
    const bin = { parked: new Map(stored.map(one => [one[0], one])), bytes: sizeOf(stored) };
    this.#bins.set(sortKey, bin);
    this.#bytes += bin.bytes;
    return bin;
  }
}
