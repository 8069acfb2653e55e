import { TabringError } from '../../core/kernel/errors.ts';
import type { Clock } from '../../runtime/clock.ts';
import { Deferred } from '../../runtime/wait.ts';
import type { PipePriority } from './pipe.ts';
import { CREDIT_BYTES, FRAME_COST_BYTES, type Frame } from './frames.ts';
import { SendWindow } from './send-window.ts';
import type { UploadBudget, Uploader } from './upload-budget.ts';

/** `ready` resolves below this. Like the next limit, it counts each message with the cost of a frame. */
const READY_BYTES = 64 * 1024;
const QUEUE_BYTES_MAX = 2 * 2 ** 20;

/** A side that only receives measures its round trip this often. What an acknowledgement says holds as long. */
const PROBE_MS = 1_000;

export interface SenderPorts extends Pick<Uploader, 'priority' | 'isLocal'> {
  readonly clock: Clock;
  readonly budget: UploadBudget;
  send(frame: Frame): void;
  /** Called when the last queued message has been sent. */
  onEmpty(): void;
}

type Queued = { rest: Uint8Array; readonly atMs: number };

/** One direction of a pipe: cuts messages into frames, and sends them as credit, window and budget allow. */
export class Sender implements Uploader {
  readonly priority: PipePriority;
  readonly isLocal: boolean;
  readonly window: SendWindow;
  queuedBytes = 0;
  sentBytes = 0;
  readonly #ports: SenderPorts;
  #queue: Queued[] = [];
  #creditBytes = CREDIT_BYTES;
  /** What the last acknowledgement said of the reader, and when it came. */
  #reader = { unreadMs: 0, atMs: 0 };
  #ready: Deferred<void> | null = null;

  constructor(ports: SenderPorts) {
    this.#ports = ports;
    this.priority = ports.priority;
    this.isLocal = ports.isLocal;
    this.window = new SendWindow(ports.priority);
  }

  get isEmpty(): boolean {
    return this.#queue.length === 0;
  }

  get queuedMs(): number {
    const nowMs = this.#ports.clock.now();
    const { unreadMs, atMs } = this.#reader;
    const unsentMs = nowMs - (this.#queue[0]?.atMs ?? nowMs);
    return Math.max(unsentMs, this.window.lateMs(nowMs)) + (nowMs - atMs < PROBE_MS ? unreadMs : 0);
  }

  get ready(): Promise<void> {
    if (this.#heldBytes < READY_BYTES) return Promise.resolve();
    this.#ready ??= new Deferred();
    return this.#ready.reached;
  }

  get #heldBytes(): number {
    return this.queuedBytes + this.#queue.length * FRAME_COST_BYTES;
  }

  /** Throws `busy` when the queue is full. */
  add(message: Uint8Array): void {
    if (this.#heldBytes + message.length > QUEUE_BYTES_MAX) {
      const text = 'a pipe queues at most 2 MiB: await pipe.ready before each send';
      throw new TabringError('busy', text);
    }
    const queued: Queued = { rest: message, atMs: this.#ports.clock.now() };
    this.#queue.push(queued);
    this.queuedBytes += message.length;
    this.#ports.budget.serve(this);
    if (!this.isEmpty) queued.rest = new Uint8Array(queued.rest); // The caller may reuse its buffer.
  }

  sendFrame(payloadBytesMax: number): number {
    const [first] = this.#queue;
    if (!first) return 0;
    const nowMs = this.#ports.clock.now();
    const room = this.window.room(nowMs);
    const payload = first.rest.subarray(0, Math.min(room, payloadBytesMax));
    const cost = payload.length + FRAME_COST_BYTES;
    if (room === 0 || cost > this.#creditBytes) return 0;
    const isLast = payload.length === first.rest.length;
    if (isLast) this.#queue.shift();
    else first.rest = first.rest.subarray(payload.length);
    this.#creditBytes -= cost;
    this.queuedBytes -= payload.length;
    this.sentBytes += payload.length;
    const frameBytes = payload.length + 2;
    const wantsAck = this.window.onSend(frameBytes, { nowMs, queuedAtMs: first.atMs });
    this.#ports.send({ type: 'data', payload, isLast, wantsAck });
    if (this.#heldBytes < READY_BYTES) {
      this.#ready?.reach();
      this.#ready = null;
    }
    if (this.isEmpty) this.#ports.onEmpty();
    return frameBytes;
  }

  /** Measures the round trip, unless that was done recently. */
  probe(): void {
    const nowMs = this.#ports.clock.now();
    if (nowMs - this.window.markedMs < PROBE_MS) return;
    if (this.window.onSend(0, { nowMs, queuedAtMs: nowMs })) this.#ports.send({ type: 'probe' });
  }

  /** Returns false if no acknowledgement was due. */
  onAck({ atMs, unreadMs }: Extract<Frame, { type: 'ack' }>): boolean {
    const nowMs = this.#ports.clock.now();
    if (!this.window.onAck(atMs, nowMs)) return false;
    this.#reader = { unreadMs, atMs: nowMs };
    if (!this.isEmpty) this.#ports.budget.serve(this);
    return true;
  }

  /** Returns false if the credit exceeds what has been used. */
  onCredit(bytes: number): boolean {
    if (this.#creditBytes + bytes > CREDIT_BYTES) return false;
    this.#creditBytes += bytes;
    if (!this.isEmpty) this.#ports.budget.serve(this);
    return true;
  }

  /** Rejects the pending `ready`, because no more messages are accepted. */
  refuse(error: TabringError): void {
    this.#ready?.fail(error);
    this.#ready = null;
  }

  clear(): void {
    this.#queue = [];
    this.queuedBytes = 0;
  }
}
