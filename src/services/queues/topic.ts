import { tieTo } from '../../kit/unawaited.ts';
import { sharedTime } from '../../kit/time/index.ts';
import { asService, reportOutsideWrite } from '../../kit/transactions.ts';
import { trackWrite } from '../../kit/writes.ts';
import type { CallOptions, Tabring, Transaction, Value } from '../../index.ts';
import { checkMajority } from './administration.ts';
import {
  checkCall,
  checkName,
  checkQueueOptions,
  checkTransaction,
  prepareMessage,
} from './arguments.ts';
import { Call } from './call.ts';
import { checks, QueueError } from './errors.ts';
import { SUBSCRIPTION_COUNT_MAX } from './limits.ts';
import { Publisher } from './publisher.ts';
import { RingQueue } from './queue.ts';
import { senderOf } from './sending/sender.ts';
import {
  isSameRow,
  Subscriptions,
  type Subscriber,
  type SubscriptionRow,
} from './subscriptions.ts';
import type {
  PublishResult,
  Queue,
  QueueOptions,
  SendOptions,
  SubscribeOptions,
  Subscription,
  Topic,
  TransactionTopic,
} from './types.ts';

const topics = new WeakMap<Tabring, Map<string, RingTopic>>();

/**
 * The topic with this name. It need not be created. The type `T` of its messages is not checked.
 * Throws QueueError `invalid-argument`.
 */
export function topic<T = Value>(ring: Tabring, name: string): Topic<T> {
  checks.ring(ring);
  checkName('name', name);
  sharedTime(ring); // The first message need not wait for the measurement then.
  const all = topics.get(ring) ?? new Map<string, RingTopic>();
  const found = all.get(name) ?? new RingTopic(ring, name);
  topics.set(ring, all.set(name, found));
  return found as unknown as Topic<T>;
}

/** The queue of a subscription. Without the subscription it would fill up and hold publishers up. */
class SubscriptionQueue extends RingQueue {
  readonly #subscriptions: Subscriptions;
  readonly #subscription: string;

  constructor(subscriptions: Subscriptions, name: string, options: QueueOptions) {
    super(senderOf(subscriptions.ring, subscriptions.queueName(name), options), options);
    this.#subscriptions = subscriptions;
    this.#subscription = name;
  }

  override async delete(options: CallOptions = {}): Promise<void> {
    reportOutsideWrite('removal of a subscription', { options });
    return trackWrite(this.#subscriptions.ring, async () => {
      const { ring } = this.#subscriptions;
      const call = new Call(ring, options);
      checkMajority(ring, 'delete');
      await asService(ring).transaction(
        tx => this.#subscriptions.rows(tx).delete(this.#subscription),
        call.options,
      );
      await super.delete({ ...call.options, outside: true });
    });
  }
}

class RingTopic implements Topic {
  readonly name: string;
  readonly #ring: Tabring;
  readonly #subscriptions: Subscriptions;
  readonly #publisher: Publisher;

  constructor(ring: Tabring, name: string) {
    this.name = name;
    this.#ring = ring;
    this.#subscriptions = new Subscriptions(ring, name);
    this.#publisher = new Publisher(this.#subscriptions);
  }

  async publish(subject: string, body: Value, options: SendOptions = {}): Promise<PublishResult> {
    reportOutsideWrite('topic.publish', { instead: 'topic.in(tx).publish', options });
    const outgoing = prepareMessage(this.#ring, { subject, body }, options);
    return trackWrite(this.#ring, this.#publisher.publish(outgoing, options));
  }

  in(tx: Transaction): TransactionTopic {
    checkTransaction(tx);
    const publish: TransactionTopic['publish'] = async (subject, body, options = {}) => {
      const outgoing = prepareMessage(this.#ring, { subject, body }, options);
      return this.#subscriptions.publish(tx, await this.#subscriptions.read(tx), outgoing);
    };
    return { publish: (...values) => tieTo(tx, publish(...values)) };
  }

  async subscribe(name: string, options: SubscribeOptions = {}): Promise<Queue> {
    reportOutsideWrite('topic.subscribe', { options });
    return trackWrite(this.#ring, async () => {
      checkName('name', name);
      checkQueueOptions(options);
      const { prefix = '', isDroppable = false } = options;
      const call = new Call(this.#ring, options);
      if (prefix !== '') checkName('prefix', prefix);
      checks.type('isDroppable', isDroppable, 'boolean');
      const subscriptions = this.#subscriptions;
      // Checked first too, so that a refused subscription leaves no queue behind.
      const before = await asService(this.#ring).transaction(
        tx => subscriptions.read(tx),
        call.options,
      );
      this.#checkRoom(before, name);
      const { definition } = senderOf(this.#ring, subscriptions.queueName(name), options);
      const shape = await call.wait(() => definition.verify());
      const row: SubscriptionRow = { prefix, isDroppable, shape };
      // Every page subscribes when it starts, and a write would conflict with all publishers.
      if (!before.some(one => one.name === name && isSameRow(one, row))) {
        await asService(this.#ring).transaction(async tx => {
          this.#checkRoom(await subscriptions.read(tx), name);
          subscriptions.rows(tx).put(name, row);
        }, call.options);
      }
      return new SubscriptionQueue(subscriptions, name, options);
    });
  }

  async unsubscribe(name: string, options: CallOptions = {}): Promise<void> {
    await new SubscriptionQueue(this.#subscriptions, checkName('name', name), {}).delete(options);
  }

  async subscriptions(options: CallOptions = {}): Promise<Subscription[]> {
    checkCall(options);
    const all = await asService(this.#ring).transaction(
      tx => this.#subscriptions.read(tx),
      options,
    );
    return all.map(({ name, prefix, isDroppable }) => ({ name, prefix, isDroppable }));
  }

  #checkRoom(all: readonly Subscriber[], name: string): void {
    if (all.length < SUBSCRIPTION_COUNT_MAX || all.some(one => one.name === name)) return;
    throw new QueueError(
      'busy',
      `a topic can have at most ${SUBSCRIPTION_COUNT_MAX} subscriptions`,
    );
  }
}
