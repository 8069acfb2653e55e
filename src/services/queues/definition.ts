import * as v from 'valibot';
import { countSchema } from '../../kit/claims/index.ts';
import { codeOf, retryReasonOf } from '../../kit/errors.ts';
import { asUpkeep } from '../../kit/transactions.ts';
import type { Tabring, Transaction, Value } from '../../index.ts';
import { QueueError } from './errors.ts';
import { CAPACITY_BYTES_MAX, LANE_COUNT_MAX } from './limits.ts';
import { parseRow, partitionOf } from './rows.ts';
import type { QueueOptions } from './types.ts';

/** What all tabs must agree on. */
export type Shape = { readonly lanes: number; readonly capacity: number };

export const shapeSchema: v.GenericSchema<Shape> = v.object({
  lanes: v.pipe(countSchema, v.minValue(1), v.maxValue(LANE_COUNT_MAX)),
  capacity: v.pipe(countSchema, v.minValue(1)),
});

const RECHECK_MS = 30_000;

/** The sort key of the shape in the queue's control partition. */
export const SHAPE_KEY = 'shape';

/**
 * The number of lanes that may hold messages, from the sort keys of the control partition. It exceeds
 * the shape's if a tab sent with another number before it knew the shape, or in another network.
 */
export function usedLaneCount(sortKeys: Iterable<string>): number {
  const counts = [...sortKeys].map(sortKey => Number(/^lanes\/(\d+)$/.exec(sortKey)?.[1] ?? 1));
  return Math.min(Math.max(1, ...counts), LANE_COUNT_MAX);
}

/** The stored shape of a queue, as this tab knows it. The first use creates the queue. */
export class Definition {
  readonly ring: Tabring;
  readonly name: string;
  readonly control: string;
  readonly #declared: Pick<QueueOptions, 'lanes' | 'capacity'>;
  #known: Shape | null = null;
  #knownAtMs = 0;
  #mismatch: QueueError | null = null;
  #reading: Promise<Shape> | null = null;

  constructor(ring: Tabring, name: string, declared: Pick<QueueOptions, 'lanes' | 'capacity'>) {
    this.ring = ring;
    this.name = name;
    this.control = partitionOf(name, 'control');
    this.#declared = { ...declared };
  }

  /** Null until the shape has been read. */
  get known(): Shape | null {
    return this.#known;
  }

  /** The known shape, or else the declared one. */
  get shape(): Shape {
    const { lanes = 1, capacity = CAPACITY_BYTES_MAX } = this.#declared;
    return this.#known ?? { lanes, capacity };
  }

  async open(): Promise<Shape> {
    return this.#known ?? this.verify();
  }

  /** Reads the shape again, and creates the queue if it does not exist. Rejects with `mismatch`. */
  verify(): Promise<Shape> {
    this.#reading ??= this.#read().finally(() => (this.#reading = null));
    return this.#reading;
  }

  /** Starts to read the shape if it is unknown or old. That restores it if another tab has deleted it. */
  prefetch(): void {
    if (this.#known && this.ring.environment.now() - this.#knownAtMs < RECHECK_MS) return;
    // Without a known shape, the next call reads again and rejects with the error.
    this.verify().catch((error: unknown) => {
      if (this.#known) this.report(error);
    });
  }

  /** Reports the error of a read that no call awaits, unless a later read may succeed. */
  report(error: unknown): void {
    if (!retryReasonOf(codeOf(error))) this.ring.environment.reportError(error);
  }

  /** Takes over a shape that has just been read. */
  learn(shape: Shape): Shape {
    this.#knownAtMs = this.ring.environment.now();
    this.#known = shape;
    return this.#known;
  }

  /** Forgets the shape, once a read under way has ended. */
  async forget(): Promise<void> {
    await Promise.allSettled([this.#reading]);
    this.#known = null;
  }

  /** The shape for a transaction, which cannot wait for it. If it is a guess, that is recorded. */
  shapeIn(tx: Transaction): Shape {
    this.prefetch();
    if (this.#known) return this.#known;
    if (this.#mismatch) throw this.#mismatch;
    const { shape } = this;
    if (shape.lanes > 1) tx.partition(this.control).put(`lanes/${shape.lanes}`, true);
    return shape;
  }

  async #read(): Promise<Shape> {
    const expected = this.#declared.lanes ?? this.#known?.lanes;
    const shape = await asUpkeep(this.ring).transaction(async tx => {
      const control = tx.partition(this.control);
      const found: Value | undefined = await control.get(SHAPE_KEY);
      const stored = found === undefined ? null : parseRow(shapeSchema, SHAPE_KEY, found);
      // Only the first read applies the declared capacity, or two declarations would take turns.
      const declared = this.#known ? undefined : this.#declared.capacity;
      const wanted = stored ? { ...stored, capacity: declared ?? stored.capacity } : this.shape;
      const isOther = wanted.lanes !== (expected ?? wanted.lanes);
      if (isOther || wanted.capacity === stored?.capacity) return wanted;
      control.put(SHAPE_KEY, wanted);
      control.put(`lanes/${wanted.lanes}`, true);
      return wanted;
    });
    if (shape.lanes === (expected ?? shape.lanes)) {
      this.#mismatch = null;
      return this.learn(shape);
    }
    const text = `the queue ${JSON.stringify(this.name)} has ${shape.lanes} lanes, not ${expected}; the number is fixed until the queue is deleted`;
    this.#known = null;
    this.#mismatch = new QueueError('mismatch', text);
    throw this.#mismatch;
  }
}
