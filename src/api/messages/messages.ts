import type { Id } from '../../core/kernel/identifier.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { Value } from '../../core/kernel/value.ts';

/** A message from another peer's `send`, or from `publish` in a group. */
export class PeerMessageEvent extends Event {
  /** The sender. */
  readonly from: PeerId;
  /** The value that was sent. */
  readonly payload: Value;
  /** The channel that it was sent over; undefined for the default one. */
  readonly channel: 'media' | undefined;
  constructor(from: PeerId, payload: Value, channel?: 'media') {
    super('message');
    this.from = from;
    this.payload = payload;
    this.channel = channel;
  }
}

/** A message from another peer's `broadcast`. */
export class BroadcastEvent extends Event {
  /** The sender. */
  readonly from: PeerId;
  /** The value that was sent. */
  readonly payload: Value;
  /** The number of hops that the message took to reach this peer. */
  readonly hops: number;
  constructor(from: PeerId, payload: Value, hops: number) {
    super('broadcast');
    this.from = from;
    this.payload = payload;
    this.hops = hops;
  }
}

/** Tells a handler how long its reply is of use. */
export interface HandlerContext {
  /**
   * Fires at the deadline, and when this peer is paused, restarts or leaves. Its `reason` is a `TabringError`. It does
   * not fire when the caller aborts the request.
   */
  readonly signal: AbortSignal;
  /** When the caller stops waiting, on the clock of `Tabring.environment.now`. Late by the request's travel time. */
  readonly deadlineMs: number;
}

/** Handles a request. Its return value is the reply; an error that it throws rejects the request. */
export type RequestHandler<Payload = Value, Reply = Value> = (
  payload: Payload,
  from: PeerId,
  context: HandlerContext,
) => Reply | Promise<Reply>;

export interface HandleOptions<Answer = Value, Merged extends Answer = Answer> {
  /** Merges two answers to a question to all peers (`ask`). Must be associative and commutative. */
  readonly merge?: ((a: Answer, b: Answer) => Merged) | undefined;
}

/** The result of a question to all peers. */
export interface AskResult<Answer = Value> {
  /** All answers, merged; undefined when there was none. */
  readonly answer: Answer | undefined;
  /** Number of peers whose answers are included, including this one. */
  readonly answered: number;
  /** Number of peers that received the question, but whose answers are not included. */
  readonly unanswered: number;
  /**
   * Why answers are missing, for the first few peers: `no-handler`, `handler-failed`, or `timeout` if the handler was
   * still running.
   */
  readonly failures: readonly {
    readonly peer: PeerId;
    readonly code: 'no-handler' | 'handler-failed' | 'timeout';
    readonly message: string;
  }[];
  /**
   * Ranges `[from, to)` of the ring that did not report in time. Peers there may not have received the question.
   */
  readonly unreached: readonly { readonly from: Id; readonly to: Id }[];
}

/** The result of a broadcast. */
export interface BroadcastResult {
  /** Number of other peers that have received it. */
  readonly reached: number;
  /** Ranges `[from, to)` of the ring that did not report in time. Peers there may not have received it. */
  readonly unreached: readonly { readonly from: Id; readonly to: Id }[];
}

/** The result of a publication. */
export interface PublishResult {
  /** Number of other members that have received it. */
  readonly delivered: number;
  /** Members that did not acknowledge it. They may have received it, or may be offline. */
  readonly undelivered: readonly PeerId[];
}
