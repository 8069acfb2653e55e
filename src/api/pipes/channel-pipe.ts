import { TabringError } from '../../core/kernel/errors.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { Clock } from '../../runtime/clock.ts';
import { Deferred } from '../../runtime/wait.ts';
import type { Pipe, PipeEnd, PipePriority, PipeSnapshot } from './pipe.ts';
import type { Channel } from './channel.ts';
import { MESSAGE_BYTES_MAX, type EndReason, type Frame, type Refusal } from './frames.ts';
import { Receiver } from './receiver.ts';
import { Sender } from './sender.ts';
import type { UploadBudget } from './upload-budget.ts';

export interface ChannelPipeOptions extends Pick<Pipe, 'peer' | 'name' | 'priority' | 'isLocal'> {
  readonly channel: Channel;
  readonly clock: Clock;
  readonly budget: UploadBudget;
  onEnd(end: PipeEnd): void;
}

/** For each end: the last frame that this side sends, and the text of its error. */
const ENDS: Readonly<Record<PipeEnd, readonly [EndReason, string]>> = {
  closed: ['close', 'the pipe was closed'],
  'closed-by-peer': ['closed', 'the peer has closed the pipe'],
  aborted: ['aborted', 'the pipe was aborted'],
  unreachable: ['unreachable', 'the pipe broke: the peer is gone or silent, or its link failed'],
  interrupted: ['unreachable', 'the pipe broke: this peer has left, was paused or restarted'],
  malformed: ['malformed', 'the pipe broke: a frame violated the protocol'],
};

/** One end of a pipe, on any channel. */
export class ChannelPipe implements Pipe {
  readonly peer: PeerId;
  readonly name: string;
  readonly priority: PipePriority;
  readonly isLocal: boolean;
  readonly closed: Promise<PipeEnd>;
  readonly #options: ChannelPipeOptions;
  readonly #sender: Sender;
  readonly #receiver: Receiver;
  readonly #answer = new Deferred<'accepted' | Refusal | 'ended'>();
  readonly #closed = new Deferred<PipeEnd>();
  readonly #createdMs: number;
  #state: 'opening' | 'open' | 'closing' | 'ended' = 'opening';
  /** Why the pipe is not open any more. */
  #error: TabringError | null = null;

  constructor(options: ChannelPipeOptions) {
    const { peer, name, priority, isLocal, channel, clock } = options;
    this.peer = peer;
    this.name = name;
    this.priority = priority;
    this.isLocal = isLocal;
    this.closed = this.#closed.reached;
    this.#options = options;
    this.#createdMs = clock.now();
    this.#sender = new Sender({
      ...options,
      send: frame => channel.send(frame),
      onEmpty: () => {
        if (this.#state === 'closing') channel.end('close');
      },
    });
    this.#receiver = new Receiver(clock, bytes => channel.send({ type: 'credit', bytes }));
    channel.onFrame = frame => {
      if (this.#state !== 'ended' && !(frame && this.#handle(frame))) this.end('malformed');
    };
    channel.onLost = () => this.end('unreachable');
  }

  get isOpen(): boolean {
    return this.#state === 'open';
  }

  get queuedBytes(): number {
    return this.#sender.queuedBytes;
  }

  get queuedMs(): number {
    return this.#state === 'ended' ? 0 : this.#sender.queuedMs;
  }

  get roundTripMs(): number {
    return this.#sender.window.roundTripMs;
  }

  get ready(): Promise<void> {
    if (!this.#error) return this.#sender.ready;
    const refused = new Deferred<void>();
    refused.fail(this.#error);
    return refused.reached;
  }

  send(bytes: Uint8Array): boolean {
    if (!(bytes instanceof Uint8Array)) {
      const given = Object.prototype.toString.call(bytes).slice(8, -1);
      throw new TabringError('invalid-argument', `message must be a Uint8Array, got ${given}`);
    }
    if (bytes.length > MESSAGE_BYTES_MAX) {
      const text = `message must be at most ${MESSAGE_BYTES_MAX} bytes, got ${bytes.length}`;
      throw new TabringError('invalid-argument', text);
    }
    if (this.isOpen) this.#sender.add(bytes);
    return this.isOpen;
  }

  [Symbol.asyncIterator](): AsyncIterator<Uint8Array<ArrayBuffer>> {
    return { next: () => this.#receiver.next() };
  }

  close(): void {
    this.#receiver.dropUnread();
    if (!this.isOpen) return;
    this.#state = 'closing';
    this.#shut('closed');
    if (this.#sender.isEmpty) this.#options.channel.end('close');
  }

  abort(): void {
    this.end('aborted');
    this.#receiver.dropUnread();
  }

  /** Asks the other side to accept the pipe. */
  request(): Promise<'accepted' | Refusal | 'ended'> {
    this.#options.channel.send({ type: 'open', name: this.name, priority: this.priority });
    return this.#answer.reached;
  }

  /** Accepts the pipe that the other side has requested. */
  accept(): void {
    this.#options.channel.send({ type: 'accept' });
    this.#open();
  }

  /** Only the first call counts. */
  end(end: PipeEnd): void {
    if (this.#state === 'ended') return;
    this.#state = 'ended';
    this.#options.channel.end(ENDS[end][0]);
    this.#shut(end);
    this.#sender.clear();
    this.#answer.reach('ended');
    this.#closed.reach(end);
    this.#options.onEnd(end);
  }

  /** Whether this is the error that reading and `ready` throw. */
  hasEndedWith(error: unknown): boolean {
    return error !== null && error === this.#error;
  }

  snapshot(): PipeSnapshot {
    const { peer, name, priority, isLocal, queuedBytes, queuedMs, roundTripMs } = this;
    const { receivedBytes: bytesIn, unreadBytes } = this.#receiver;
    const traffic = { bytesIn, bytesOut: this.#sender.sentBytes, unreadBytes };
    return { peer, name, priority, isLocal, queuedBytes, queuedMs, roundTripMs, ...traffic };
  }

  #open(): void {
    this.#state = 'open';
    this.#answer.reach('accepted');
    this.#sender.probe();
  }

  /** Ends sending and reading for the application. */
  #shut(end: PipeEnd): void {
    const isClean = end === 'closed' || end === 'closed-by-peer';
    const code = isClean || end === 'aborted' ? 'aborted' : 'unreachable';
    this.#error ??= new TabringError(code, ENDS[end][1]);
    this.#sender.refuse(this.#error);
    this.#receiver.end(isClean ? null : this.#error);
  }

  /** Returns false for a frame that violates the protocol. */
  #handle(frame: Frame): boolean {
    if (this.#state === 'opening') return this.#onAnswer(frame);
    switch (frame.type) {
      case 'data':
        if (frame.wantsAck) this.#acknowledge();
        this.#sender.probe();
        return this.#receiver.onData(frame.payload, frame.isLast);
      case 'probe':
        this.#acknowledge();
        return true;
      case 'ack':
        return this.#sender.onAck(frame);
      case 'credit':
        return this.#sender.onCredit(frame.bytes);
      case 'end':
        if (frame.reason === 'closed' && this.#state !== 'closing') return false;
        this.end(frame.reason === 'close' ? 'closed-by-peer' : frame.reason);
        return true;
      default:
        return false;
    }
  }

  #onAnswer(frame: Frame): boolean {
    if (frame.type === 'refuse') {
      this.#answer.reach(frame.reason);
      this.end('aborted');
    } else if (frame.type === 'accept') {
      this.#sender.window.roundTripMs = this.#options.clock.now() - this.#createdMs;
      this.#open();
    } else return false;
    return true;
  }

  #acknowledge(): void {
    const { channel, clock } = this.#options;
    channel.send({ type: 'ack', atMs: clock.now(), unreadMs: this.#receiver.unreadMs });
  }
}
