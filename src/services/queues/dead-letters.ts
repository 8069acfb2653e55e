import type { CallOptions, Transaction } from '../../index.ts';
import { sizeOf } from '../../kit/value-size.ts';
import { checkMajority } from './administration.ts';
import { checkCall, checkName } from './arguments.ts';
import { Call } from './call.ts';
import { checks } from './errors.ts';
import { deadSchema, parseRow, partitionOf, toMessage } from './rows.ts';
import type { Sender } from './sending/sender.ts';
import { TransactionSends } from './sending/transaction-sends.ts';
import type { DeadLetter, DeadLetters, ListOptions } from './types.ts';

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
      return { id, message: toMessage(message, attempts), error, failedAtMs: atMs };
    });
  }

  async retry(id: string, options: CallOptions = {}): Promise<boolean> {
    const { definition } = this.#sender;
    const call = new Call(definition.ring, options);
    await call.wait(() => definition.open());
    return this.#remove(id, call.options, (tx, value) => {
      const { dueMs: _dueMs, endMs: _endMs, ...message } = parseRow(deadSchema, id, value).message;
      const outgoing = { message, bytes: sizeOf(message), isDroppable: false };
      TransactionSends.of(definition.ring, tx).add(this.#sender, outgoing);
    });
  }

  discard(id: string, options: CallOptions = {}): Promise<boolean> {
    return this.#remove(id, options, () => undefined);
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
    return ring.transaction(async tx => {
      const letters = tx.partition(this.#partition);
      const value = await letters.get(id);
      if (value === undefined) return false;
      letters.delete(id);
      also(tx, value);
      return true;
    }, options);
  }
}
