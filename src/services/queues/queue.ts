import { tieTo } from '../../kit/unawaited.ts';
import { leaveSignal } from '../../kit/closing.ts';
import { guarded } from '../../kit/listeners.ts';
import { Semaphore } from '../../kit/semaphore.ts';
import { sharedTime } from '../../kit/time/index.ts';
import { reportOutsideWrite } from '../../kit/transactions.ts';
import { trackWrite } from '../../kit/writes.ts';
import type { CallOptions, Tabring, Transaction, Value } from '../../index.ts';
import { Administration } from './administration.ts';
import {
  checkCall,
  checkQueueName,
  checkQueueOptions,
  checkTransaction,
  prepareMessage,
} from './arguments.ts';
import { QueueConsumer } from './consuming/queue-consumer.ts';
import type { Settings } from './consuming/settings.ts';
import { QueueDeadLetters } from './dead-letters.ts';
import { checks } from './errors.ts';
import { QueueJobs } from './repeating/queue-jobs.ts';
import { senderOf, type Sender } from './sending/sender.ts';
import { TransactionSends } from './sending/transaction-sends.ts';
import type {
  ConsumeOptions,
  Consumer,
  DeadLetters,
  MessageOptions,
  Queue,
  QueueOptions,
  QueueStats,
  RepeatingJobs,
  SendOptions,
  SendResult,
  TransactHandler,
  TransactionQueue,
  WorkHandler,
  WorkOptions,
} from './types.ts';

/**
 * The queue with this name, which is created if it does not exist. The type `T` of its messages is not
 * checked. Throws QueueError `invalid-argument`.
 */
export function queue<T = Value>(
  ring: Tabring,
  name: string,
  options: QueueOptions = {},
): Queue<T> {
  checks.ring(ring);
  checkQueueName(name);
  checkQueueOptions(options);
  sharedTime(ring); // The first message need not wait for the measurement then.
  const sender = senderOf(ring, name, options);
  sender.definition.prefetch();
  return new RingQueue(sender, options) as unknown as Queue<T>;
}

/** Implements `Queue`. It holds nothing that must be closed. */
export class RingQueue implements Queue {
  readonly name: string;
  readonly dead: DeadLetters;
  readonly repeating: RepeatingJobs;
  readonly #ring: Tabring;
  readonly #sender: Sender;
  readonly #options: QueueOptions;

  constructor(sender: Sender, options: QueueOptions) {
    this.name = sender.definition.name;
    this.dead = new QueueDeadLetters(sender);
    this.repeating = new QueueJobs(sender.definition);
    this.#ring = sender.definition.ring;
    this.#sender = sender;
    this.#options = { ...options };
  }

  async ready(options: CallOptions = {}): Promise<void> {
    leaveSignal(this.#ring).throwIfAborted();
    await this.#administer(options).open();
  }

  async send(body: Value, options: SendOptions = {}): Promise<SendResult> {
    reportOutsideWrite('queue.send', { instead: 'queue.in(tx).send', options });
    return trackWrite(this.#ring, () =>
      this.#sender.send(prepareMessage(this.#ring, { body }, options), options),
    );
  }

  in(tx: Transaction): TransactionQueue {
    const sends = TransactionSends.of(this.#ring, checkTransaction(tx));
    const send = (body: Value, options: MessageOptions = {}): SendResult | Promise<SendResult> => {
      const outgoing = prepareMessage(this.#ring, { body }, options);
      if (options.id === undefined) return sends.add(this.#sender, outgoing);
      const results = sends.addAll([{ sender: this.#sender, outgoing }]);
      return tieTo(
        tx,
        results.then(([result = 'stored']) => result),
      );
    };
    return { send } as TransactionQueue;
  }

  transact(handler: TransactHandler, options: ConsumeOptions = {}): Consumer {
    return this.#consume(handler, options, null);
  }

  work(handler: WorkHandler, options: WorkOptions = {}): Consumer {
    const { concurrency = 1 } = checks.object('options', options);
    return this.#consume(handler, options, checks.integer('concurrency', concurrency, [1, 1_000]));
  }

  async stats(options: CallOptions = {}): Promise<QueueStats> {
    return this.#administer(options).stats();
  }

  async pause(options: CallOptions = {}): Promise<void> {
    reportOutsideWrite('queue.pause', { options });
    await trackWrite(this.#ring, this.#administer(options).setPaused(true));
  }

  async resume(options: CallOptions = {}): Promise<void> {
    reportOutsideWrite('queue.resume', { options });
    await trackWrite(this.#ring, this.#administer(options).setPaused(false));
  }

  async purge(options: CallOptions = {}): Promise<number> {
    reportOutsideWrite('queue.purge', { options });
    return trackWrite(this.#ring, this.#administer(options).purge());
  }

  async delete(options: CallOptions = {}): Promise<void> {
    reportOutsideWrite('queue.delete', { options });
    await trackWrite(this.#ring, this.#administer(options).delete());
  }

  #administer(options: CallOptions): Administration {
    return new Administration(this.#sender.definition, options);
  }

  #consume(
    handler: TransactHandler | WorkHandler,
    options: ConsumeOptions,
    concurrency: number | null,
  ): Consumer {
    checks.type('handler', handler, 'function');
    checkCall(options);
    const ring = this.#ring;
    const { onFailure, onError = this.#options.onError } = options;
    checks.optional('function', { onFailure, onError });
    const settings: Settings = {
      ring,
      time: sharedTime(ring),
      sender: this.#sender,
      definition: this.#sender.definition,
      attempts: this.#options.attempts ?? 10,
      retryDelayMs: this.#options.retryDelayMs ?? 1_000,
      timeoutMs: options.timeoutMs ?? null,
      priority: options.priority ?? 'background',
      concurrency,
      trials: new Semaphore(1),
      merged: new Set(),
      onFailure: onFailure ? guarded(ring.environment, onFailure) : null,
      onError: guarded(ring.environment, onError ?? (error => ring.environment.reportError(error))),
    };
    return QueueConsumer.open(settings, handler, options.signal);
  }
}
