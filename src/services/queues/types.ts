import type { Closable } from '../../kit/closing.ts';
import type { CallOptions, PeerId, Priority, Storable, Transaction, Value } from '../../index.ts';

/** Options of `queue`. Declare a queue in one module, so that all tabs use the same ones. */
export interface QueueOptions {
  /**
   * Number of lanes, 1 to 16. One tab consumes each lane. The number is fixed when the queue is
   * created. Default: that of the existing queue, or 1.
   */
  readonly lanes?: number;
  /** Size of a lane in bytes, 64 KiB to 8 MiB. Default: that of the existing queue, or 8 MiB. */
  readonly capacity?: number;
  /** Number of failed attempts after which a message becomes a dead letter. Default 5. */
  readonly attempts?: number;
  /** Wait after the first failed attempt. It doubles with each further one. Default 1,000. */
  readonly retryDelayMs?: number;
}

/** Options of one message. */
export interface MessageOptions {
  /** Messages with the same key are handled one at a time, in their sender's order. `''` is no key. */
  readonly key?: string;
  /** A second message with this id is not stored, for ten minutes. */
  readonly id?: string;
  /** The message is not handled before this time has passed. */
  readonly delayMs?: number;
  /** No attempt starts after this time has passed since the message was sent. */
  readonly expiresMs?: number;
  /** The message is dropped if its lane is half full. */
  readonly isDroppable?: boolean;
}

/** Options of `send` and `publish`. The default timeout is 10 s. */
export interface SendOptions extends MessageOptions, Pick<CallOptions, 'signal' | 'timeoutMs'> {}

/** `duplicate`: a message with this `id` was stored before. `dropped`: see `isDroppable`. */
export type SendResult = 'stored' | 'duplicate' | 'dropped';

/** A message as a handler receives it. */
export interface Message<T = Value> {
  /** The value that was sent. Each run of a handler gets its own copy. */
  readonly body: T;
  /** The sender's `id`, or a generated one. It is the same in every attempt. */
  readonly id: string;
  /** The sender's `key`; the empty string if there is none. */
  readonly key: string;
  /** The subject of a publication; the empty string for a message that was sent directly. */
  readonly subject: string;
  /** The time of sending by the sender's clock, in ms since the epoch. */
  readonly sentAtMs: number;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
}

/** The second argument of a `work` handler. */
export interface WorkContext {
  /** Fires when `timeoutMs` has passed, or when this tab has lost the lane. */
  readonly signal: AbortSignal;
}

/** Handles a message outside a transaction. Throw to fail the attempt. */
export type WorkHandler<T = Value> = (message: Message<T>, context: WorkContext) => unknown;

/** Handles a message in a transaction, and may run more than once. Throw to fail the attempt. */
export type TransactHandler<T = Value> = (message: Message<T>, tx: Transaction) => unknown;

/** Options of `transact` and `work`. */
export interface ConsumeOptions<T = Value> {
  /** A handler that runs longer has failed. Default 30,000. */
  readonly timeoutMs?: number;
  /** The priority of the consumer's transactions. Default `'background'`. */
  readonly priority?: Priority;
  /** Closes the consumer. */
  readonly signal?: AbortSignal;
  /** Called after each failed attempt. */
  readonly onFailure?: (error: unknown, message: Message<T>) => void;
  /** Called when the consumer or one of its lanes cannot go on. Default: a background error. */
  readonly onError?: (error: unknown) => void;
}

/** Options of `work`. */
export interface WorkOptions<T = Value> extends ConsumeOptions<T> {
  /** Number of handlers that this tab runs at once, 1 to 1,000. Default 1. */
  readonly concurrency?: number;
}

/**
 * A handler that is registered in this tab. After `close` it starts no message. Running handlers finish, and then the
 * lanes are released. `close` does not wait for a running handler, which may be its caller; `stopped` does.
 */
export interface Consumer extends Closable {
  /** The lanes that this tab consumes now, counted from 0. */
  readonly lanes: readonly number[];
  /** Resolves when the consumer has stopped, also because the queue was deleted or the tab left. */
  readonly stopped: Promise<void>;
  /** Calls `close`, and returns `stopped`. */
  stop(): Promise<void>;
}

/** A queue within a transaction. */
export interface TransactionQueue<T = Value> {
  /** With an `id`, the transaction must read: await the result. */
  send(body: T & Storable<T>, options: MessageOptions & { id: string }): Promise<SendResult>;
  /** Stores the message when the transaction commits. Throws `busy` if its lane is full. */
  send(body: T & Storable<T>, options?: Omit<MessageOptions, 'id'>): SendResult;
}

/** Numbers of messages, by how they have ended. */
export interface EndCounts {
  /** Messages whose handler has succeeded. */
  readonly done: number;
  /** Messages that have become dead letters, including those retried or discarded since. */
  readonly dead: number;
  /** Messages that were removed because of `expiresMs`. */
  readonly expired: number;
  /** Messages that `purge` has removed. */
  readonly purged: number;
}

/** The state of one lane. */
export interface LaneStats extends EndCounts {
  /** Messages that have not ended, including delayed ones and those being handled. */
  readonly waiting: number;
  /** How full the lane is: droppable messages are dropped from 0.5, and senders wait from 1. */
  readonly fill: number;
  /** The tab that consumes the lane; null if none answers. */
  readonly consumer: PeerId | null;
  /** Whether the lane was paused. */
  readonly isPaused: boolean;
  /** Whether the lane has stopped because there is no room for another dead letter. */
  readonly isBlocked: boolean;
}

/** The result of `stats`: the sums of all lanes, and each lane. */
export interface QueueStats extends EndCounts {
  /** Messages that have not ended, including delayed ones and those being handled. */
  readonly waiting: number;
  /** Dead letters that are stored now. */
  readonly deadLetters: number;
  /** Whether the queue is paused. */
  readonly isPaused: boolean;
  /** The state of each lane. */
  readonly lanes: readonly LaneStats[];
}

/** A message that has failed on every attempt. */
export interface DeadLetter<T = Value> {
  /** Identifies the letter for `retry` and `discard`. */
  readonly id: string;
  /** The message, with the number of its last attempt. */
  readonly message: Message<T>;
  /** The error of the last attempt. `code` is null unless the error had a string code. */
  readonly error: { readonly name: string; readonly message: string; readonly code: string | null };
  /** The time of the last attempt, in ms since the epoch. */
  readonly failedAtMs: number;
}

/** Options of `dead.list`. */
export interface ListOptions extends CallOptions {
  /** Maximum number of letters, 1 to 1,000. Default 100. */
  readonly limit?: number;
  /** Continues after the letter with this `id`. */
  readonly after?: string;
}

/** The dead letters of a queue. */
export interface DeadLetters<T = Value> {
  /** Lists dead letters, oldest first. */
  list(options?: ListOptions): Promise<DeadLetter<T>[]>;
  /** Moves a letter to the end of the queue, with new attempts. False if there is no such letter. */
  retry(id: string, options?: CallOptions): Promise<boolean>;
  /** Removes a letter. False if there is no such letter. */
  discard(id: string, options?: CallOptions): Promise<boolean>;
}

/** A durable queue of messages; see `queue`. */
export interface Queue<T = Value> {
  /** The name that was given to `queue`. */
  readonly name: string;
  /** The messages that have failed on every attempt. */
  readonly dead: DeadLetters<T>;
  /** Resolves when the queue exists. Other calls wait for this by themselves. */
  ready(options?: CallOptions): Promise<void>;
  /** Stores a message at most once, and resolves when it is durable. Waits while its lane is full. */
  send(body: T & Storable<T>, options?: SendOptions): Promise<SendResult>;
  /** The queue within a transaction: its messages are stored if the transaction commits. */
  in(tx: Transaction): TransactionQueue<T>;
  /** Handles each message exactly once: the handler's writes commit with the acknowledgement. */
  transact(handler: TransactHandler<T>, options?: ConsumeOptions<T>): Consumer;
  /** Handles each message at least once. Use it for effects outside the ring. */
  work(handler: WorkHandler<T>, options?: WorkOptions<T>): Consumer;
  /** Counts the messages. */
  stats(options?: CallOptions): Promise<QueueStats>;
  /** Keeps all tabs from starting handlers, until `resume`. Sending continues. */
  pause(options?: CallOptions): Promise<void>;
  /** Ends a pause. */
  resume(options?: CallOptions): Promise<void>;
  /** Removes all waiting messages, and resolves to their number. Dead letters stay. */
  purge(options?: CallOptions): Promise<number>;
  /** Removes the queue with its messages and dead letters, and stops its consumers in all tabs. */
  delete(options?: CallOptions): Promise<void>;
}

/** Options of `subscribe`. */
export interface SubscribeOptions extends QueueOptions, CallOptions {
  /** Only subjects that start with this are delivered. Default: all. */
  readonly prefix?: string;
  /** Treats every message as droppable, so that this subscription never holds publishers up. */
  readonly isDroppable?: boolean;
}

/** A subscription as `subscriptions` lists it. */
export interface Subscription {
  /** The name that was given to `subscribe`. */
  readonly name: string;
  /** The start of the subjects that it receives. */
  readonly prefix: string;
  /** Whether it drops messages when it is half full. */
  readonly isDroppable: boolean;
}

/** The names of the matching subscriptions, by what has happened to their copy of the message. */
export type PublishResult = { readonly [R in SendResult]: readonly string[] };

/** A topic within a transaction. */
export interface TransactionTopic<T = Value> {
  /** Publishes when the transaction commits. Await it. Rejects with `busy` if a lane is full. */
  publish(subject: string, body: T & Storable<T>, options?: MessageOptions): Promise<PublishResult>;
}

/** Delivers each message to several queues; see `topic`. */
export interface Topic<T = Value> {
  /** The name that was given to `topic`. */
  readonly name: string;
  /** Stores the message in all matching subscriptions, in one transaction. Waits while one is full. */
  publish(subject: string, body: T & Storable<T>, options?: SendOptions): Promise<PublishResult>;
  /** The topic within a transaction. */
  in(tx: Transaction): TransactionTopic<T>;
  /** Creates or updates a durable subscription, and returns its queue. */
  subscribe(name: string, options?: SubscribeOptions): Promise<Queue<T>>;
  /** Removes a subscription and deletes its queue. */
  unsubscribe(name: string, options?: CallOptions): Promise<void>;
  /** Lists the subscriptions by name. */
  subscriptions(options?: CallOptions): Promise<Subscription[]>;
}
