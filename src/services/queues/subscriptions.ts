import * as v from 'valibot';
import type { Tabring, Transaction, TransactionPartition } from '../../index.ts';
import { SUBSCRIPTION_PREFIX, type Outgoing } from './arguments.ts';
import { shapeSchema, type Shape } from './definition.ts';
import { parseRow } from './rows.ts';
import { senderOf, type Sender } from './sending/sender.ts';
import { TransactionSends } from './sending/transaction-sends.ts';
import type { PublishResult, SendResult, Subscription } from './types.ts';

/** A row of a topic's partition; its sort key is the subscription's name. */
const rowSchema = v.object({
  prefix: v.string(),
  isDroppable: v.boolean(),
  /** That of the subscription's queue, so that publishers need not read it. */
  shape: shapeSchema,
});
export type SubscriptionRow = v.InferOutput<typeof rowSchema>;

export type Subscriber = Subscription & SubscriptionRow;

export function isSameRow(a: SubscriptionRow, b: SubscriptionRow): boolean {
  const isSameShape = a.shape.lanes === b.shape.lanes && a.shape.capacity === b.shape.capacity;
  return isSameShape && a.prefix === b.prefix && a.isDroppable === b.isDroppable;
}

/** The stored subscriptions of a topic, and the way to their queues. */
export class Subscriptions {
  readonly ring: Tabring;
  readonly #topic: string;

  constructor(ring: Tabring, topic: string) {
    this.ring = ring;
    this.#topic = topic;
  }

  rows(tx: Transaction): TransactionPartition {
    return tx.partition(`tabring/topics/${this.#topic}`);
  }

  /** The first `/` ends the topic's name, so no two subscriptions share a queue. */
  queueName(subscription: string): string {
    const topic = this.#topic.replace(/[%/]/g, encodeURIComponent);
    return `${SUBSCRIPTION_PREFIX}${topic}/${subscription}`;
  }

  /** The transaction conflicts with every change of the subscriptions. */
  async read(tx: Transaction): Promise<Subscriber[]> {
    const { entries } = await this.rows(tx).range();
    return entries.map(([name, value]) => ({ ...parseRow(rowSchema, name, value), name }));
  }

  /** Adds a message to every matching queue, or to none: it throws `busy` if one is full. */
  async publish(
    tx: Transaction,
    subscribers: readonly Subscriber[],
    outgoing: Outgoing,
  ): Promise<PublishResult> {
    const sends = TransactionSends.of(this.ring, tx);
    const copies = subscribers
      .filter(({ prefix }) => outgoing.message.subject?.startsWith(prefix))
      .map(({ name, isDroppable, shape }) => {
        const copy = isDroppable ? { ...outgoing, isDroppable } : outgoing;
        return { name, outgoing: copy, sender: this.#senderOf(name, shape) };
      });
    const results: SendResult[] = await sends.addAll(copies);
    const namesOf = (result: SendResult): string[] =>
      copies.filter((_, i) => results[i] === result).map(({ name }) => name);
    return {
      stored: namesOf('stored'),
      duplicate: namesOf('duplicate'),
      dropped: namesOf('dropped'),
    };
  }

  #senderOf(subscription: string, shape: Shape): Sender {
    const sender = senderOf(this.ring, this.queueName(subscription), shape);
    sender.definition.learn(shape);
    return sender;
  }
}
