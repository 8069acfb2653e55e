import { BulkWindow } from './bulk-window.ts';
import { FrameQueue } from './frame-queue.ts';
import {
  channelOf,
  cutIntoFrames,
  isLastFrame,
  Reassembler,
  RECEIPT_MARK,
  type Frame,
} from './framing.ts';
import {
  MEDIA_BYTES_MAX,
  MESSAGE_BYTES_MAX,
  QUEUE_BYTES_MAX,
  type Channel,
  type Link,
  type LinkEnd,
} from './link.ts';

/**
 * An ordered, reliable channel of small frames: all that a `FramedLink` needs of a connection. Its owner sets the
 * three handlers once, before anything can arrive.
 */
export interface FramePort {
  /** Bytes given to `send` that have not left this page yet. */
  readonly bufferedAmount: number;

  /** While true, only `usual` frames may be sent. `onDrain` is called when that may have changed. */
  readonly isCongested?: boolean;

  /** The WebRTC connection of the channel, if there is one. */
  readonly connection?: RTCPeerConnection | null;

  /** Called with all data that arrives; only an `ArrayBuffer` can be a frame. */
  onFrame: ((data: unknown) => void) | null;

  /** Called when `bufferedAmount` has fallen to the level last given to `drainAt`. */
  onDrain: (() => void) | null;

  /** Called when the other side closes the port or it breaks; not after `close`. */
  onClose: ((end: LinkEnd) => void) | null;

  drainAt(bufferedBytes: number): void;

  /**
   * Sends a frame. Returns false when the port is closed for good; it may call `onClose` with the reason first. Never
   * throws.
   */
  send(frame: Frame): boolean;

  /** Sends a frame that may get lost, ahead of all others. Missing if the port does not support this. */
  sendLossy?(frame: Frame): boolean;

  /** Opens a second ordered channel of the connection, which ends with this one. Null if there can be none. */
  openBulk?(): BulkPort | null;

  close(): void;
}

export type BulkPort = Pick<
  FramePort,
  'bufferedAmount' | 'onFrame' | 'onDrain' | 'drainAt' | 'send'
>;

/**
 * How deep the channel's own buffer is filled. Measured: a fresh channel moves its first 16 MiB at
 * 15–35 MiB/s through 64 KiB and at 4 through 1 MiB (a deep first burst is lost and sent again). A
 * warm one moves bulk by half faster through 256 KiB, and twice as many small messages; with more
 * it gains nothing.
 */
const FRESH_BUFFER_BYTES = 64 * 1024;
const WARM_BUFFER_BYTES = 256 * 1024;
const WARM_AFTER_BYTES = 16 * 2 ** 20;

/** Bounds the memory of very many very small messages, each of which costs an object. */
const QUEUE_FRAMES_MAX = 64 * 1024;

/** The same for messages that wait for `onMessage`. */
const INBOX_MESSAGES_MAX = 16 * 1024;

/**
 * The only `Link` implementation: fragments, reassembles and flow-controls messages over any `FramePort`.
 *
 * Messages of a channel keep their order strictly: a small one never overtakes a large one sent before it, for which
 * it may have to wait (1 MiB takes some 50 ms on a fresh channel). Large amounts of data that are not urgent should
 * be sent as `bulk`, behind all other messages.
 *
 * Invariants:
 * 1. Frames of one channel go to the port in the order of their messages, each message in whole.
 * 2. Waiting frames and the port's buffer together stay within `QUEUE_BYTES_MAX` (but for the last
 *    message's headers, and for pipes, which credit limits); so do messages that wait for `onMessage`.
 * 3. `onEnd` is called once, never from within a call of this class, and after every message that
 *    came before the end; after `close` no message comes at all.
 */
export class FramedLink implements Link {
  readonly kind: Link['kind'];
  readonly fingerprints: Link['fingerprints'];
  readonly connection: Link['connection'];
  onDisconnected: (() => void) | null = null;
  onHeard: (() => void) | null = null;
  onBulkProgress: Link['onBulkProgress'] = null;
  readonly #port: FramePort;
  #bulkPort: BulkPort | null = null;
  /** Whether the other side has its end of the bulk channel: frames sent before would be lost. */
  #hasReceipt = false;
  readonly #window = new BulkWindow();
  readonly #reassemblers = {
    usual: new Reassembler(),
    bulk: new Reassembler('bulk'),
    media: new Reassembler('media'),
    pipe: new Reassembler('pipe'),
  };
  #state: 'open' | 'ending' | 'ended' = 'open';
  #end: LinkEnd = 'closed';

  readonly #queues = { usual: new FrameQueue(), bulk: new FrameQueue(), pipe: new FrameQueue() };
  #messageNumber = 0;
  #sentBytes = 0;
  #bufferBytes = FRESH_BUFFER_BYTES;

  #onMessage: Link['onMessage'] = null;
  #onEnd: ((end: LinkEnd) => void) | null = null;
  #inbox: { readonly message: Uint8Array; readonly channel: Channel }[] = [];
  #inboxBytes = 0;
  #isDeliveryDue = false;
  #droppedCount = 0;

  /** Takes over the port: no other code may use it afterwards. */
  constructor(kind: Link['kind'], port: FramePort, fingerprints: Link['fingerprints'] = null) {
    this.kind = kind;
    this.fingerprints = fingerprints;
    this.connection = port.connection ?? null;
    this.#port = port;
    port.onFrame = data => this.#onFrame(data);
    port.onDrain = () => this.#pump();
    port.onClose = end => this.#finish(end);
    port.drainAt(this.#bufferBytes / 2);
  }

  get onMessage(): Link['onMessage'] {
    return this.#onMessage;
  }

  set onMessage(handler: Link['onMessage']) {
    this.#onMessage = handler;
    this.#deliverSoon();
  }

  get onEnd(): ((end: LinkEnd) => void) | null {
    return this.#onEnd;
  }

  set onEnd(handler: ((end: LinkEnd) => void) | null) {
    this.#onEnd = handler;
    this.#deliverSoon();
  }

  get queuedBytes(): number {
    const { usual, bulk } = this.#queues;
    const bufferedBytes = this.#port.bufferedAmount + (this.#bulkPort?.bufferedAmount ?? 0);
    return this.#state === 'open' ? usual.bytes + bulk.bytes + bufferedBytes : 0;
  }

  get malformedCount(): number {
    const counts = Object.values(this.#reassemblers).map(({ malformedCount }) => malformedCount);
    return counts.reduce((sum, count) => sum + count, this.#droppedCount);
  }

  send(message: Uint8Array, channel: Channel = 'usual'): boolean {
    if (this.#state !== 'open') return false;
    if (message.length === 0 || message.length > MESSAGE_BYTES_MAX) return false;
    const isBounded = channel !== 'pipe';
    if (isBounded && this.queuedBytes + message.length > QUEUE_BYTES_MAX) return false;
    if (channel === 'media') return this.#sendLossy(message);
    const queue = this.#queues[channel];
    if (isBounded && queue.length > QUEUE_FRAMES_MAX) return false;
    // Copied at once: the caller may reuse its buffer as soon as this returns.
    for (const frame of cutIntoFrames(message, this.#messageNumber++, channel)) queue.push(frame);
    this.#pump();
    // The port may have turned out to be closed only now.
    return this.#isOpen();
  }

  separateBulk(): void {
    const port = this.#isOpen() ? this.#port.openBulk?.() : null;
    if (!port) return;
    this.#bulkPort = port;
    port.onFrame = data => {
      // Before the message is handled, so that the receipt precedes its answer.
      this.#sendReceipt(data instanceof ArrayBuffer && isLastFrame(new Uint8Array(data)));
      this.#onFrame(data);
    };
    port.onDrain = () => this.#pump();
    port.drainAt(this.#bufferBytes / 2);
    this.#sendReceipt(false);
  }

  #sendReceipt(isLast: boolean): void {
    if (this.#isOpen()) this.#port.send(Uint8Array.of(RECEIPT_MARK, Number(isLast)));
  }

  #sendLossy(message: Uint8Array): boolean {
    const port = this.#port;
    const [frame] = cutIntoFrames(message, this.#messageNumber++, 'media');
    if (!frame || message.length > MEDIA_BYTES_MAX) return false;
    if (port.sendLossy) return port.sendLossy(frame);
    // Sent in order with other frames: if those already wait, this one would arrive too late.
    return port.bufferedAmount < FRESH_BUFFER_BYTES && port.send(frame);
  }

  close(): void {
    if (this.#state !== 'open') return;
    this.#inbox = [];
    this.#port.close();
    this.#finish('closed');
  }

  #isOpen(): boolean {
    return this.#state === 'open';
  }

  #pump(): void {
    while (this.#state === 'open') {
      const frame = this.#next();
      if (frame === null) return;
      const isBulk = channelOf(frame) === 'bulk';
      if (!((isBulk && this.#bulkPort) || this.#port).send(frame)) {
        this.#finish('failed'); // Unless the port has just reported a more precise reason.
        return this.#port.close();
      }
      this.#sentBytes += frame.length;
      this.#deepenOnceWarm();
      if (isBulk && this.#bulkPort) this.#window.onSent(frame.length, performance.now());
      if (!isBulk || this.#bulkPort) continue;
      const count = Number(isLastFrame(frame));
      queueMicrotask(() => this.onBulkProgress?.(count)); // Never from within `send`.
    }
  }

  /** The next frame to send, if the port's buffer has room for it. */
  #next(): Frame | null {
    const hasRoom = (port: BulkPort): boolean => port.bufferedAmount < this.#bufferBytes;
    const { usual, bulk, pipe } = this.#queues;
    const isFree = hasRoom(this.#port);
    const isIdle = isFree && !this.#port.isCongested;
    const isBulkFree = this.#bulkPort
      ? this.#hasReceipt && this.#window.hasRoom && hasRoom(this.#bulkPort)
      : isIdle;
    return (
      (isFree ? usual.shift() : null) ??
      (isBulkFree ? bulk.shift() : null) ??
      (isIdle ? pipe.shift() : null)
    );
  }

  /** Called while the buffer is being filled: `onDrain` fires only for a buffer that was above its new mark. */
  #deepenOnceWarm(): void {
    if (this.#bufferBytes === WARM_BUFFER_BYTES || this.#sentBytes < WARM_AFTER_BYTES) return;
    this.#bufferBytes = WARM_BUFFER_BYTES;
    this.#bulkPort?.drainAt(this.#bufferBytes / 2);
    this.#port.drainAt(this.#bufferBytes / 2);
  }

  #onFrame(data: unknown): void {
    if (this.#state !== 'open') return; // After the end no messages are delivered.
    if (!(data instanceof ArrayBuffer)) {
      this.#droppedCount++; // Text or a blob: not from a link like this one.
      return;
    }
    const frame = new Uint8Array(data);
    if (frame.length === 2 && frame[0] === RECEIPT_MARK) return this.#onReceipt(frame[1] === 1);
    const channel = channelOf(frame);
    const message = this.#reassemblers[channel].take(frame);
    if (message === null) return this.onHeard?.();
    if (this.#onMessage !== null && this.#inbox.length === 0) {
      return this.#onMessage(message, channel);
    }
    this.#keep(message, channel);
  }

  #onReceipt(isLast: boolean): void {
    this.#hasReceipt = true;
    this.#window.onReceipt(performance.now());
    this.#pump();
    this.onHeard?.();
    this.onBulkProgress?.(Number(isLast));
  }

  #keep(message: Uint8Array, channel: Channel): void {
    const isFull = this.#inboxBytes + message.length > QUEUE_BYTES_MAX;
    if (isFull || this.#inbox.length === INBOX_MESSAGES_MAX) {
      this.#droppedCount++; // A page that sets no `onMessage` loses the newest messages, which are counted.
      return;
    }
    this.#inbox.push({ message, channel });
    this.#inboxBytes += message.length;
    this.#deliverSoon();
  }

  #finish(end: LinkEnd): void {
    if (this.#state !== 'open') return;
    this.#state = 'ending';
    this.#end = end;
    for (const queue of Object.values(this.#queues)) queue.clear();
    this.#deliverSoon();
  }

  #deliverSoon(): void {
    if (this.#isDeliveryDue) return;
    this.#isDeliveryDue = true;
    queueMicrotask(() => {
      this.#isDeliveryDue = false;
      this.#deliver();
    });
  }

  #deliver(): void {
    const next = this.#onMessage === null ? undefined : this.#inbox.shift();
    if (next !== undefined) {
      const { message, channel } = next;
      this.#inboxBytes -= message.length;
      this.#deliverSoon(); // Scheduled first, so that a handler that throws does not lose the other messages.
      this.#onMessage?.(message, channel);
    } else if (this.#state === 'ending' && this.#onEnd !== null) {
      this.#state = 'ended';
      this.#inbox = []; // Nothing is delivered after the end.
      this.#onEnd(this.#end);
    }
  }
}
