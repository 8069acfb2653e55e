import { leaveSignal } from '../../kit/closing.ts';
import { codeOf, isTransient, mayTakeEffect } from '../../kit/errors.ts';
import { asService } from '../../kit/transactions.ts';
import { backoffMs, sleep } from '../../kit/waiting.ts';
import { TabringError } from '../../index.ts';
import type { Outgoing } from './arguments.ts';
import { QueueError } from './errors.ts';
import { FULL_WAIT_MS, SEGMENT_MESSAGES_MAX } from './limits.ts';
import { gather, outcomeUnknown, PendingSends, type Pending } from './sending/pending.ts';
import { TransactionSends } from './sending/transaction-sends.ts';
import type { Subscriptions } from './subscriptions.ts';
import type { PublishResult, SendOptions } from './types.ts';

type Publication = Pending<PublishResult>;

/** The publications of one tab to one topic. One commit is under way; what is published meanwhile forms the next. */
export class Publisher {
  readonly #subscriptions: Subscriptions;
  #waiting: Publication[] = [];
  #isRunning = false;
  /** The most publications in one commit. What they cost depends on the subscriptions, so it adapts. */
  #size = SEGMENT_MESSAGES_MAX;
  #failureCount = 0;

  constructor(subscriptions: Subscriptions) {
    this.#subscriptions = subscriptions;
  }

  publish(outgoing: Outgoing, options: SendOptions): Promise<PublishResult> {
    return PendingSends.of(this.#subscriptions.ring).add(outgoing, options, publication => {
      this.#waiting.push(publication);
      if (!this.#isRunning) void this.#run();
    });
  }

  async #run(): Promise<void> {
    this.#isRunning = true;
    for (await gather(); this.#waiting.length > 0; await gather()) {
      const batch = this.#waiting.slice(0, this.#size).filter(({ isSettled }) => !isSettled);
      try {
        if (batch.length > 0) await this.#commit(batch);
        this.#failureCount = 0;
      } catch (error) {
        await this.#onError(error, batch);
      }
      this.#waiting = this.#waiting.filter(({ isSettled }) => !isSettled);
    }
    this.#isRunning = false;
  }

  /** Commits the publications up to the first one that finds a full lane. */
  async #commit(batch: readonly Publication[]): Promise<void> {
    const subscriptions = this.#subscriptions;
    const { ring } = subscriptions;
    const results = await asService(ring).transaction(async tx => {
      const subscribers = await subscriptions.read(tx);
      return TransactionSends.of(ring, tx).buffer(async () => {
        const published = new Map<Publication, PublishResult>();
        for (const publication of batch) {
          if (publication.isSettled) continue;
          try {
            published.set(publication, await subscriptions.publish(tx, subscribers, publication));
          } catch (error) {
            if (published.size === 0 || !isFull(error)) throw error;
            break;
          }
        }
        const publications = [...published.keys()];
        // A caller that has been told of a timeout meanwhile must not have its message stored.
        if (publications.some(({ isSettled }) => isSettled)) {
          throw new TabringError('conflict', 'a publication has ended before its commit');
        }
        for (const publication of publications) publication.isUnderWay = true;
        return published;
      });
    });
    for (const [publication, result] of results) publication.resolve(result);
    for (const publication of batch) publication.isUnderWay = false;
    this.#size = Math.min(Math.ceil(1.1 * this.#size), SEGMENT_MESSAGES_MAX);
  }

  async #onError(error: unknown, batch: readonly Publication[]): Promise<void> {
    const { ring } = this.#subscriptions;
    for (const publication of batch) {
      // Unlike a sender's segment, this commit cannot be repeated safely.
      if (publication.isUnderWay && mayTakeEffect(error)) publication.reject(outcomeUnknown(error));
      publication.isUnderWay = false;
    }
    if (codeOf(error) === 'invalid-argument' && batch.length > 1) {
      this.#size = Math.ceil(batch.length / 2);
    } else if (isFull(error) || isTransient(error)) {
      for (const publication of this.#waiting) publication.obstacle = error;
      const delayMs = isFull(error)
        ? FULL_WAIT_MS
        : backoffMs(ring.environment, this.#failureCount++);
      await sleep(ring.environment, delayMs, leaveSignal(ring));
    } else for (const publication of batch) publication.reject(error);
  }
}

function isFull(error: unknown): boolean {
  return error instanceof QueueError && error.code === 'busy';
}
