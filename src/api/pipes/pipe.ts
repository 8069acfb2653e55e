import type { PeerId } from '../../core/kernel/machine.ts';

/** `live` pipes are served before `bulk` pipes, which also slow down when they cause queues in the network. */
export type PipePriority = 'live' | 'bulk';

/**
 * Why a pipe ended.
 * - `closed`: this side called `close`, and the other tab has received every message.
 * - `closed-by-peer`: the other side called `close`, and this tab has received every message.
 * - `aborted`: either side called `abort`.
 * - `unreachable`: the other tab is gone or silent, or the link has failed.
 * - `interrupted`: this tab left the ring, was paused or restarted its peer.
 * - `malformed`: one side received a frame that violates the protocol.
 */
export type PipeEnd =
  | 'closed'
  | 'closed-by-peer'
  | 'aborted'
  | 'unreachable'
  | 'interrupted'
  | 'malformed';

/** Options of `Tabring.connect`. */
export interface ConnectOptions {
  /** Applies to both directions. Default `'bulk'`. */
  readonly priority?: PipePriority;
  /** Cancels connecting. It has no effect on the open pipe. */
  readonly signal?: AbortSignal;
  /** Deadline in milliseconds. Default 10,000. */
  readonly timeoutMs?: number;
}

/**
 * Called with each pipe that a peer opens. If it throws or rejects, the pipe is aborted and the error is reported,
 * unless it is the error with which the pipe itself has ended.
 */
export type PipeHandler = (pipe: Pipe) => unknown;

/**
 * A direct, reliable, ordered stream of binary messages in both directions between two peers.
 *
 * `for await` reads the messages. The loop finishes after `close` by either side. After any other end it yields the
 * messages that had arrived, and then throws as `ready` does. Leaving the loop early keeps the pipe open.
 */
export interface Pipe extends AsyncIterable<Uint8Array<ArrayBuffer>> {
  /** The peer at the other end. */
  readonly peer: PeerId;
  /** The name that was given to `connect`. */
  readonly name: string;
  readonly priority: PipePriority;
  /** Whether the bytes stay inside this browser. Such a pipe does not count towards the upload budget. */
  readonly isLocal: boolean;
  /** False once the pipe has ended, or `close` was called. */
  readonly isOpen: boolean;
  /** Bytes that `send` has accepted and that still wait in the pipe. */
  readonly queuedBytes: number;
  /**
   * How far the pipe is behind: the time that messages wait in this tab, in the network and for the reader at the
   * other end. Near 0 while the pipe keeps up.
   */
  readonly queuedMs: number;
  /** The smoothed round trip time, measured while data flows. In a handler it is 0 for the first round trip. */
  readonly roundTripMs: number;
  /**
   * Resolves when less than 64 KiB is queued. Once the pipe is not open it rejects with `TabringError`: `aborted`
   * after `close` or `abort` by either side, otherwise `unreachable`.
   */
  readonly ready: Promise<void>;
  /** Resolves to the reason when the pipe has ended. Never rejects. */
  readonly closed: Promise<PipeEnd>;

  /**
   * Queues a copy of one message of at most 256 KiB. Returns false, and sends nothing, if the pipe is not open.
   * Throws `TabringError` `invalid-argument`; `busy` if more than 2 MiB would be queued.
   */
  send(bytes: Uint8Array): boolean;
  /** Sends the queued messages, and then ends the pipe in both directions. Unread messages are dropped. */
  close(): void;
  /** Ends the pipe at once. Queued and unread messages are dropped. */
  abort(): void;
}

/** The state of an open pipe. */
export interface PipeSnapshot extends Pick<
  Pipe,
  'peer' | 'name' | 'priority' | 'isLocal' | 'queuedBytes' | 'queuedMs' | 'roundTripMs'
> {
  /** Bytes of messages that have been received. */
  readonly bytesIn: number;
  /** Bytes of messages that have left the queue. */
  readonly bytesOut: number;
  /** Bytes that have been received and not read. */
  readonly unreadBytes: number;
}
