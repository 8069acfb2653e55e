import { remember, type PeerId, type PeerRef } from '../kernel/machine.ts';
import { Repeats } from './repeats.ts';

/** The rates at which a tab accepts another peer's messages. A rate that is left out is unlimited. */
export interface Budget {
  readonly messagesPerSecond?: number;
  readonly bytesPerSecond?: number;
}

/** The messages of applications that one peer has sent to this tab, directly or through others. */
export interface SenderMetrics {
  readonly peer: PeerId;
  /** All that arrived, including the dropped ones. */
  readonly messages: number;
  /** The size of their payloads. */
  readonly bytes: number;
  /** The number of messages that `Tabring.limit` dropped. */
  readonly dropped: number;
}

/** Maximum number of senders that are counted, and of peers with a budget. */
export const SENDER_COUNT_MAX = 256;

/**
 * Whether a handler or a group of this name belongs to a service of the library. Its messages are neither counted nor
 * limited: a flood of the application must not stop objects, queues or management.
 */
export function isLibraryName(name: string | undefined): boolean {
  return /^(tabring|presence)\//.test(name ?? '');
}

type Bucket = { readonly messages: number; readonly bytes: number; readonly atMs: number };

/**
 * Counts the messages of applications by their origin, and applies a token bucket to origins with a budget. The
 * origin pays, not the link: a peer that only relays a flood must not be limited for it.
 */
export class Budgets {
  readonly #senders = new Map<PeerId, SenderMetrics>();
  readonly #buckets = new Map<PeerId, Bucket>();
  readonly #paidBroadcasts = new Repeats();
  #budgets: ReadonlyMap<PeerId, Budget> = new Map();

  get senders(): SenderMetrics[] {
    return [...this.#senders.values()];
  }

  set(budgets: ReadonlyMap<PeerId, Budget>): void {
    this.#budgets = budgets;
    for (const peer of this.#buckets.keys()) if (!budgets.has(peer)) this.#buckets.delete(peer);
  }

  /** Counts a message, and tells whether it fits its origin's budget. */
  admit(peer: PeerId, size: number, nowMs: number): boolean {
    const isAdmitted = this.#take(peer, size, nowMs);
    const { messages = 0, bytes = 0, dropped = 0 } = this.#senders.get(peer) ?? {};
    const counts = {
      peer,
      messages: messages + 1,
      bytes: bytes + size,
      dropped: dropped + Number(!isAdmitted),
    };
    remember(this.#senders, peer, counts, SENDER_COUNT_MAX);
    return isAdmitted;
  }

  /**
   * Like `admit`, but the origin pays once for a broadcast. Under churn, relays can hand the parts of one broadcast to
   * a peer thousands of times, which would make an honest origin look like a flooder.
   */
  admitBroadcast(
    { peer, incarnation }: Pick<PeerRef, 'peer' | 'incarnation'>,
    number: number,
    size: number,
    nowMs: number,
  ): boolean {
    if (this.#paidBroadcasts.has(peer, incarnation, number)) return true;
    if (!this.admit(peer, size, nowMs)) return false;
    this.#paidBroadcasts.note(peer, incarnation, number);
    return true;
  }

  /** A bucket holds one second of its rate. A message may overdraw it, so that a large one passes eventually. */
  #take(peer: PeerId, size: number, nowMs: number): boolean {
    const budget = this.#budgets.get(peer);
    if (!budget) return true;
    const last = this.#buckets.get(peer) ?? { messages: Infinity, bytes: Infinity, atMs: nowMs };
    const refill = (tokens: number, rate = Infinity): number =>
      rate === Infinity ? rate : Math.min(rate, tokens + (rate * (nowMs - last.atMs)) / 1_000);
    const messages = refill(last.messages, budget.messagesPerSecond);
    const bytes = refill(last.bytes, budget.bytesPerSecond);
    if (messages <= 0 || bytes <= 0) return false;
    this.#buckets.set(peer, { messages: messages - 1, bytes: bytes - size, atMs: nowMs });
    return true;
  }
}
