import * as v from 'valibot';
import type { CallOptions, Transaction } from '../../index.ts';
import { leaveSignal } from '../../kit/closing.ts';
import { asService, reportOutsideWrite } from '../../kit/transactions.ts';
import { sizeOf } from '../../kit/value-size.ts';
import { sleep } from '../../kit/waiting.ts';
import { trackWrite } from '../../kit/writes.ts';
import { checkMajority } from './administration.ts';
import { checkCall, checkName } from './arguments.ts';
import { Call } from './call.ts';
import { checks, QueueError } from './errors.ts';
import { FULL_WAIT_MS, SEGMENT_BYTES_MAX } from './limits.ts';
import { deadSchema, parseRow, partitionOf, toLetterError, toMessage } from './rows.ts';
import type { Sender } from './sending/sender.ts';
import { TransactionSends } from './sending/transaction-sends.ts';
import type { DeadLetter, DeadLetters, ListOptions } from './types.ts';

/** A letter takes up to two of a transaction's 256 keys: its row and its id. */
const REDRIVE_COUNT_MAX = 100;
/** Like `send`, a redrive without a deadline waits this long for room. */
const FULL_MS_MAX = 10_000;

/** The dead letters of a queue: one partition, ordered by the time of failure. */
export class QueueDeadLetters implements DeadLetters {
  readonly #sender: Sender;
  readonly #partition: string;

  constructor(sender: Sender) {
    this.#sender = sender;
    this.#partition = partitionOf(sender.definition.name, 'dead');
  }

  async list(options: ListOptions = {}): Promise<DeadLetter[]> {
    checkCall(options);
    if (options.limit !== undefined) checks.integer('limit', options.limit, [1, 1_000]);
    if (options.after !== undefined) checkName('after', options.after);
    const { entries } = await this.#sender.definition.ring
      .partition(this.#partition)
      .range(options);
    return entries.map(([id, value]) => {
      const { message, attempts, error, atMs } = parseRow(deadSchema, id, value);
      return {
        id,
        message: toMessage(message, attempts),
        error: toLetterError(error),
        failedAtMs: atMs,
      };
    });
  }

  async retry(id: string, options: CallOptions = {}): Promise<boolean> {
    reportOutsideWrite('queue.dead.retry', { options });
    return trackWrite(this.#sender.definition.ring, async () => {
      const { definition } = this.#sender;
      const call = new Call(definition.ring, options);
      await call.wait(() => definition.open());
      return this.#remove(id, call.options, (tx, value) => this.#resend(tx, id, value));
    });
  }

  async retryAll(options: CallOptions = {}): Promise<number> {
    reportOutsideWrite('queue.dead.retryAll', { options });
    return trackWrite(this.#sender.definition.ring, async () => {
      const { definition } = this.#sender;
      const call = new Call(definition.ring, options);
      checkMajority(definition.ring, 'a change of dead letters');
      await call.wait(() => definition.open());
      // The letters are listed first: those that fail again get new ids, and must not be retried for ever.
      const ids = await this.#listIds(call);
      const fullMsMax = options.timeoutMs ?? FULL_MS_MAX;
      let count = 0;
      for (const batch of ids) count += await this.#resendAll(batch, call, fullMsMax);
      return count;
    });
  }

  discard(id: string, options: CallOptions = {}): Promise<boolean> {
    reportOutsideWrite('queue.dead.discard', { options });
    return trackWrite(
      this.#sender.definition.ring,
      this.#remove(id, options, () => undefined),
    );
  }

  /** The ids of all valid letters, oldest first, in batches of one segment: that fits into any lane that is not full. */
  async #listIds(call: Call): Promise<string[][]> {
    const letters = this.#sender.definition.ring.partition(this.#partition);
    // With a fixed end, the pages do not conflict with new letters.
    const [last] = (await letters.range({ ...call.options, reverse: true, limit: 1 })).entries;
    if (!last) return [];
    const batches: string[][] = [];
    for (let after: string | null | undefined; after !== null;) {
      const range = { to: `${last[0]} `, limit: REDRIVE_COUNT_MAX, ...(after && { after }) };
      const page = await letters.range({ ...call.options, ...range });
      let bytes = Infinity;
      for (const [id, row] of page.entries) {
        if (!v.is(deadSchema, row)) continue;
        bytes += sizeOf(row.message);
        if (bytes > SEGMENT_BYTES_MAX) {
          batches.push([]);
          bytes = sizeOf(row.message);
        }
        batches.at(-1)?.push(id);
      }
      after = page.next;
    }
    return batches;
  }

  /** Moves the letters that still exist, and resolves to their number. Waits while a lane is full. */
  async #resendAll(ids: readonly string[], call: Call, fullMsMax: number): Promise<number> {
    const { ring } = this.#sender.definition;
    const move = async (tx: Transaction): Promise<number> => {
      checkMajority(ring, 'a change of dead letters');
      const letters = tx.partition(this.#partition);
      const found = await Promise.all(ids.map(async id => ({ id, value: await letters.get(id) })));
      const left = found.filter(({ value }) => value !== undefined);
      await TransactionSends.of(ring, tx).buffer(async () => {
        for (const { id, value } of left) {
          letters.delete(id);
          this.#resend(tx, id, value);
        }
      });
      return left.length;
    };
    for (const endMs = ring.environment.now() + fullMsMax; ;) {
      try {
        return await asService(ring).transaction(move, call.options);
      } catch (error) {
        const isFull = error instanceof QueueError && error.code === 'busy';
        if (!isFull || ring.environment.now() >= endMs) throw error;
        await call.wait(() => sleep(ring.environment, FULL_WAIT_MS, leaveSignal(ring)));
      }
    }
  }

  #resend(tx: Transaction, id: string, value: unknown): void {
    const { dueMs: _dueMs, endMs: _endMs, ...message } = parseRow(deadSchema, id, value).message;
    const outgoing = { message, bytes: sizeOf(message), isDroppable: false };
    TransactionSends.of(this.#sender.definition.ring, tx).addAgain(this.#sender, outgoing);
  }

  async #remove(
    id: string,
    options: CallOptions,
    also: (tx: Transaction, value: unknown) => void,
  ): Promise<boolean> {
    const { ring } = this.#sender.definition;
    checkName('id', id);
    checkCall(options);
    checkMajority(ring, 'a change of dead letters');
    return asService(ring).transaction(async tx => {
      const letters = tx.partition(this.#partition);
      const value = await letters.get(id);
      if (value === undefined) return false;
      letters.delete(id);
      also(tx, value);
      return true;
    }, options);
  }
}
