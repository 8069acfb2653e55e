import { leaveSignal } from '../../../kit/closing.ts';
import { isTransient } from '../../../kit/errors.ts';
import { backoffMs, sleep } from '../../../kit/waiting.ts';
import type { Tabring } from '../../../index.ts';
import type { Outgoing } from '../arguments.ts';
import { Definition } from '../definition.ts';
import { laneOf } from '../rows.ts';
import type { QueueOptions, SendOptions, SendResult } from '../types.ts';
import { Gauge } from './gauge.ts';
import { Outbox, type Send } from './outbox.ts';
import { PendingSends } from './pending.ts';

type Lane = { readonly gauge: Gauge; readonly outbox: Outbox };

const senders = new WeakMap<Tabring, Map<string, Sender>>();

/** Equal declarations in a tab share a sender, so that their messages keep their order and share commits. */
export function senderOf(ring: Tabring, name: string, declared: QueueOptions): Sender {
  const all = senders.get(ring) ?? new Map<string, Sender>();
  const key = JSON.stringify([name, declared.lanes, declared.capacity]);
  const sender = all.get(key) ?? new Sender(new Definition(ring, name, declared));
  senders.set(ring, all.set(key, sender));
  return sender;
}

/** Distributes the messages of one tab over the lanes of a queue. It has no timer while it is idle. */
export class Sender {
  readonly definition: Definition;
  readonly #lanes = new Map<number, Lane>();
  /** Messages that wait for the queue's shape. */
  #early: Send[] = [];
  /** Selects the lane for messages without a key. Tabs start at different ones. */
  #turn: number;

  constructor(definition: Definition) {
    this.definition = definition;
    this.#turn = Math.floor(definition.ring.environment.random() * 2 ** 16);
  }

  send(outgoing: Outgoing, options: SendOptions): Promise<SendResult> | SendResult {
    const pending = PendingSends.of(this.definition.ring);
    if (pending.isFull && outgoing.isDroppable) return 'dropped';
    return pending.add<SendResult>(outgoing, options, send => {
      if (this.definition.known && this.#early.length === 0) this.#route(send);
      else if (this.#early.push(send) === 1) void this.#open();
    });
  }

  gauge(lane: number): Gauge {
    return this.#lane(lane).gauge;
  }

  /** The lane for a transaction's messages without a key. */
  nextLane(): number {
    this.#turn += 1;
    const lane = this.#bestLane({ isDroppable: true }) ?? this.#bestLane({ isDroppable: false });
    return lane ?? this.#turn % this.definition.shape.lanes;
  }

  async #open(): Promise<void> {
    const { ring } = this.definition;
    for (let failureCount = 0; this.#early.length > 0; failureCount++) {
      try {
        await this.definition.open();
        for (const send of this.#early.splice(0)) this.#route(send);
      } catch (error) {
        if (!isTransient(error)) return this.#early.splice(0).forEach(send => send.reject(error));
        for (const send of this.#early) send.obstacle = error;
        await sleep(ring.environment, backoffMs(ring.environment, failureCount), leaveSignal(ring));
        this.#early = this.#early.filter(send => !send.isSettled);
      }
    }
  }

  #route(send: Send): void {
    const { lanes } = this.definition.shape;
    const lane = laneOf(send.message, lanes) ?? this.#bestLane(send) ?? this.#turn % lanes;
    this.#lane(lane).outbox.add(send);
  }

  #divert(send: Send, from: number): boolean {
    const lane = laneOf(send.message, 1) === null ? this.#bestLane(send) : null;
    if (lane === null || lane === from) return false;
    this.#lane(lane).outbox.add(send);
    return true;
  }

  /** The first lane in turn with the lowest penalty; null if none can take the message. */
  #bestLane(send: Pick<Send, 'isDroppable'>): number | null {
    const { lanes } = this.definition.shape;
    let best: number | null = null;
    let lowest: number = Infinity;
    for (let i = 0; i < lanes && lowest > 0; i++) {
      const lane = (this.#turn + i) % lanes;
      const penalty = this.#lane(lane).outbox.penaltyFor(send);
      if (penalty < lowest) {
        best = lane;
        lowest = penalty;
      }
    }
    return best;
  }

  #lane(index: number): Lane {
    const known = this.#lanes.get(index);
    if (known) return known;
    const gauge = new Gauge(this.definition, index);
    const outbox = new Outbox(this.definition, gauge, {
      divert: send => this.#divert(send, index),
      onSegment: () => (this.#turn = index + 1),
    });
    this.#lanes.set(index, { gauge, outbox });
    return { gauge, outbox };
  }
}
