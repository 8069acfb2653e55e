import { TabringError, type PeerId, type Pipe } from '../../../index.ts';
import type { FileId } from '../types.ts';
import type { Context } from './context.ts';
import {
  decode,
  encode,
  isForHolder,
  pieceOf,
  type HolderMessage,
  type Message,
  type ReaderMessage,
} from './wire.ts';

/** This tab's subscription to a file of the neighbour. */
export interface Incoming {
  onMessage(message: ReaderMessage): void;
  /** Called when `isChoking` has changed. */
  onChoke(): void;
  onEnd(): void;
}

/** The neighbour's subscription to a file of this tab. */
export interface Outgoing {
  readonly isAdmitted: boolean;
  readonly isRepair: boolean;
  onMessage(message: HolderMessage): void;
  /** Begins to read a piece that will soon be needed. */
  preload(piece: number): void;
  /** Resolves to the answer to a request; null if there is none. Never rejects. */
  answer(block: number): Promise<Message | null>;
  onEnd(): void;
}

export interface NeighbourEvents {
  /** The neighbour subscribes to a file. */
  onWant(neighbour: Neighbour, want: Extract<Message, { type: 'want' }>): void;
  onEnd(neighbour: Neighbour): void;
}

type Job = { readonly outgoing: Outgoing; readonly block: number };

/** Pieces are read from the disk this many requests before they are sent. */
const PRELOAD_COUNT = 12;

/** One pipe to another tab. It carries all files that the two tabs exchange, in both directions. */
export class Neighbour {
  readonly pipe: Pipe;
  readonly incoming = new Map<FileId, Incoming>();
  readonly outgoing = new Map<FileId, Outgoing>();
  /** The id of the neighbour's disk, or its peer id until it has named one. */
  disk: string;
  /** Whether the neighbour drops the requests of this tab. */
  isChoking = false;
  /** Whether this tab drops the requests of the neighbour. */
  isChoked = false;
  /** Whether the neighbour has sent a request since the uplink last cleared this flag. */
  didRequest = false;
  /** When the pipe last carried a subscription. */
  usedMs: number;
  /** When the neighbour last sent a block of any file. */
  blockMs = -Infinity;
  readonly #context: Context;
  readonly #events: NeighbourEvents;
  #jobs: Job[] = [];
  #isSending = false;
  /** Bytes given to the pipe that `takeSentBytes` has not reported yet. */
  #unreportedBytes = 0;

  constructor(pipe: Pipe, context: Context, events: NeighbourEvents) {
    this.pipe = pipe;
    this.disk = pipe.peer;
    this.usedMs = context.ring.environment.now();
    this.#context = context;
    this.#events = events;
    this.send({ type: 'hello', disk: context.disk.id });
    context.background(this.#receive());
  }

  get peer(): PeerId {
    return this.pipe.peer;
  }

  /** Whether files are exchanged over the pipe. Only such pipes count towards the tab's limit. */
  get isInUse(): boolean {
    if (this.incoming.size > 0) return true;
    for (const { isAdmitted } of this.outgoing.values()) if (isAdmitted) return true;
    return false;
  }

  get jobCount(): number {
    return this.#jobs.length;
  }

  /** Whether blocks wait to be sent. */
  get isBacklogged(): boolean {
    return this.#jobs.length > 0 || this.pipe.queuedBytes > 0;
  }

  send(message: Message): void {
    try {
      const bytes = encode(message);
      if (this.pipe.send(bytes)) this.#unreportedBytes += bytes.length;
    } catch (error) {
      if (!(error instanceof TabringError && error.code === 'busy')) throw error;
      this.pipe.abort(); // Blocks wait for `ready`, so the queue overflows only if the peer does not read.
    }
  }

  /** The bytes that have left the pipe's queue since the last call. */
  takeSentBytes(): number {
    const sentBytes = this.#unreportedBytes - this.pipe.queuedBytes;
    this.#unreportedBytes = this.pipe.queuedBytes;
    return sentBytes;
  }

  /** Queues the answer to a request. */
  enqueue(outgoing: Outgoing, block: number): void {
    if (this.#jobs.push({ outgoing, block }) <= PRELOAD_COUNT) outgoing.preload(pieceOf(block));
    if (!this.#isSending) this.#context.background(this.#sendBlocks());
  }

  /** Drops queued requests. */
  dequeue(outgoing: Outgoing, matches: (block: number) => boolean): void {
    this.#jobs = this.#jobs.filter(job => job.outgoing !== outgoing || !matches(job.block));
  }

  setChoked(isChoked: boolean): void {
    if (isChoked === this.isChoked) return;
    this.isChoked = isChoked;
    this.#jobs = [];
    this.send({ type: 'choke', isChoked });
  }

  async #sendBlocks(): Promise<void> {
    this.#isSending = true;
    try {
      while (this.#jobs.length > 0) {
        await this.pipe.ready;
        const [job] = this.#jobs;
        const answer = await job?.outgoing.answer(job.block);
        if (job !== this.#jobs[0]) continue; // Cancelled meanwhile.
        this.#jobs.shift();
        if (answer) this.send(answer);
        if (answer?.type === 'block') this.#context.counters.bytesOut += answer.bytes.length;
        const ahead = this.#jobs[PRELOAD_COUNT - 1];
        ahead?.outgoing.preload(pieceOf(ahead.block));
      }
    } catch (error) {
      this.#expectEnd(error);
    } finally {
      this.#isSending = false;
    }
  }

  async #receive(): Promise<void> {
    try {
      for await (const bytes of this.pipe) {
        const message = decode(bytes);
        if (!message) break;
        this.#handle(message);
      }
    } catch (error) {
      this.#expectEnd(error);
    } finally {
      if (this.pipe.isOpen) this.pipe.abort();
      this.#jobs = [];
      this.#events.onEnd(this);
      for (const subscription of [...this.outgoing.values(), ...this.incoming.values()]) {
        subscription.onEnd();
      }
    }
  }

  /** The end of the pipe is no fault: the subscriptions are told, and look for other peers. */
  #expectEnd(error: unknown): void {
    if (this.pipe.isOpen || !(error instanceof TabringError)) throw error;
  }

  /** A message for an unknown file has crossed the end of its subscription, and is ignored. */
  #handle(message: Message): void {
    if (message.type === 'block') {
      this.#context.counters.bytesIn += message.bytes.length;
      this.blockMs = this.#context.ring.environment.now();
    }
    if (message.type === 'hello') {
      this.disk = message.disk;
    } else if (message.type === 'choke') {
      this.isChoking = message.isChoked;
      for (const incoming of this.incoming.values()) incoming.onChoke();
    } else if (!isForHolder(message)) {
      this.incoming.get(message.id)?.onMessage(message);
    } else if (message.type === 'want' && !this.outgoing.has(message.id)) {
      this.#events.onWant(this, message);
    } else {
      this.outgoing.get(message.id)?.onMessage(message);
    }
  }
}
