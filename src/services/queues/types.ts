import type { Closable } from '../../kit/closing.ts';
import type { CallOptions, PeerId, Priority, Storable, Transaction, Value } from '../../index.ts';

/** Options of `queue`. Declare a queue in one module, so that all tabs use the same ones. */
export interface QueueOptions {
  /**
   * Number of lanes, 1 to 16. One tab consumes each lane. The number is fixed when the queue is
   * created. Default: that of the existing queue, or 1.
   */
  readonly lanes?: number;
  /** Size of a lane in bytes, 64 KiB to 8 MiB. Declaring another size changes it. Default: that of the existing queue, or 8 MiB. */
  readonly capacity?: number;
  /** Number of failed attempts after which a message becomes a dead letter. Default 10, which takes about ten minutes. */
  readonly attempts?: number;
  /** Wait after the first failed attempt. It doubles with each further one. Default 1,000. */
  readonly retryDelayMs?: number;
  /** The `onError` of the consumers that have none of their own. Default: a background error. */
  readonly onError?: (error: unknown) => void;
}

/** Options of one message. */
export interface MessageOptions {
  /** Messages with the same key are handled one at a time, in the order in which they were stored. `''` is no key. */
  readonly key?: string;
  /** A second message with this id is not stored while the first waits, and for at least ten minutes. */
  readonly id?: string;
  /** The message is not handled before this time has passed. */
  readonly delayMs?: number;
  /** No attempt starts after this time has passed since the message was sent. */
  readonly expiresMs?: number;
  /** The message is dropped if its lane is half full. */
  readonly isDroppable?: boolean;
}

/** Options of `send` and `publish`. The default timeout is 10 s. */
export interface SendOptions
  extends MessageOptions, Pick<CallOptions, 'signal' | 'timeoutMs' | 'outside'> {}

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
  /** The subject of a publication, or the name of a repeating job; the empty string for a message that was sent directly. */
  readonly subject: string;
  /** The time of sending, or of a repeating job's occurrence, in ms since the epoch on the shared time. */
  readonly sentAtMs: number;
  /** The number of this attempt, from 1. */
  readonly attempt: number;
}

/** The second argument of a `work` handler. */
export interface WorkContext {
  /** Fires when `timeoutMs` has passed, or when this tab has lost the lane. */
  readonly signal: AbortSignal;
  /**
   * Gives the handler at least this much time from now; by default the consumer's `timeoutMs`. It has no effect once
   * `signal` has fired. Without that option there is no deadline, and it postpones the report of a slow handler.
   */
  readonly extend: (timeoutMs?: number) => void;
}

/** Handles a message outside a transaction. Throw to fail the attempt. */
export type WorkHandler<T = Value> = (message: Message<T>, context: WorkContext) => unknown;

/** Handles a message in a transaction, and may run more than once. Throw to fail the attempt. */
export type TransactHandler<T = Value> = (message: Message<T>, tx: Transaction) => unknown;

/** Options of `transact` and `work`. */
export interface ConsumeOptions<T = Value> {
  /**
   * A handler that runs longer has failed. It keeps its key and its slot until it ends: at most for ten times this
   * long, within one minute and one hour. By default a handler may take any time, and `onError` hears once of one that
   * has run for ten minutes.
   */
  readonly timeoutMs?: number;
  /** The priority of the consumer's transactions. Default `'background'`. */
  readonly priority?: Priority;
  /** Closes the consumer. */
  readonly signal?: AbortSignal;
  /** Called after each failed attempt. Without it, `onError` gets `dead-letter` for each message that is given up. */
  readonly onFailure?: (error: unknown, message: Message<T>) => void;
  /** Hears of dead letters, of slow handlers, and that the consumer or one of its lanes cannot go on. Default: that of the queue. */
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
 * Registering the same handler again returns this consumer with its first options, and either `signal` closes it.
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

/** What a handler has thrown, as a plain object. It also has the error's own properties that are values, up to 4 KiB. */
export interface DeadLetterError {
  /** The name of the error; `'Error'` if it had none. */
  readonly name: string;
  /** The message of the error. */
  readonly message: string;
  /** The code of the error as text; null if it had none. */
  readonly code: string | null;
  /** The stack in the tab that threw the error. Not enumerable. */
  readonly stack?: string;
  /** The cause of the error, if that was an error or a value. Not enumerable. */
  readonly cause?: unknown;
  readonly [field: string]: unknown;
}

/** A message that has failed on every attempt. */
export interface DeadLetter<T = Value> {
  /** Identifies the letter for `retry` and `discard`. */
  readonly id: string;
  /** The message, with the number of its last attempt. */
  readonly message: Message<T>;
  /** The error of the last attempt. */
  readonly error: DeadLetterError;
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
  /**
   * Retries all letters that exist now, oldest first, and resolves to their number. A message that fails again stays
   * dead. Without a `timeoutMs`, it rejects with `busy` after 10 s at a full lane. Repeat it after an error.
   */
  retryAll(options?: CallOptions): Promise<number>;
  /** Removes a letter. False if there is no such letter. */
  discard(id: string, options?: CallOptions): Promise<boolean>;
}

/** Options of `repeating.set`. */
export interface JobOptions<T = Value> extends CallOptions {
  /** A cron expression of five fields, or of six with seconds first, such as `'0 9 * * MON-FRI'`. */
  readonly cron: string;
  /** The body of each message. */
  readonly body: T;
  /** An IANA time zone, such as `'Europe/Berlin'`. Default `'UTC'`. */
  readonly timeZone?: string;
  /** The key of each message. Default: the job's name, so that its messages are handled one at a time; `''` is no key. */
  readonly key?: string;
  /** After a time without a consumer, this many of the latest occurrences are still sent: 0 to 100. Default 1. */
  readonly catchUp?: number;
}

/** A job as `repeating.list` returns it. */
export interface RepeatingJob<T = Value> extends Required<Omit<JobOptions<T>, keyof CallOptions>> {
  /** The name that was given to `set`. */
  readonly name: string;
  /** The first occurrence that has not been sent, in ms since the epoch; null if there is none. */
  readonly nextAtMs: number | null;
}

/** The repeating jobs of a queue. Its consumers send one message for each occurrence. */
export interface RepeatingJobs<T = Value> {
  /** Creates or replaces a job. Every tab may set the same job: that neither repeats nor skips an occurrence. */
  set(name: string, options: JobOptions<T & Storable<T>>): Promise<void>;
  /** Lists the jobs by name. */
  list(options?: CallOptions): Promise<RepeatingJob<T>[]>;
  /** Removes a job. Messages that it has sent stay. False if there is no such job. */
  remove(name: string, options?: CallOptions): Promise<boolean>;
}

/** A durable queue of messages; see `queue`. */
export interface Queue<T = Value> {
  /** The name that was given to `queue`. */
  readonly name: string;
  /** The messages that have failed on every attempt. */
  readonly dead: DeadLetters<T>;
  /** The jobs that send messages on a schedule. */
  readonly repeating: RepeatingJobs<T>;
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
  /** Removes the queue with its messages, dead letters and jobs, and stops its consumers in all tabs. */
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
