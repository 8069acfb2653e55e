import { concatBytes } from '@noble/hashes/utils.js';
import type { PeerId } from '../kernel/machine.ts';
import {
  RELAY_FRAME_BYTES,
  type RelayAck,
  type RelayFrame,
  type RelayMessage,
} from '../ring/relay-message.ts';
import { BulkQueue, type BulkReport } from './bulk-queue.ts';
import { encodeMessage, type PeerMessage } from './protocol.ts';

/** The unacknowledged bytes of one channel. A relay holds no more than this for it. */
export const RELAY_WINDOW_BYTES = 256 * 1024;

/** As on a direct link, further messages are refused, and no message is larger. */
const QUEUE_BYTES_MAX = 16 * 2 ** 20;

/** Bulk without progress for this long was lost, and no later frame may come to show the gap. */
const STALL_MS = 60_000;

/** What all messages of one end of a link have in common. */
export type RelayAddress = Pick<RelayFrame, 'from' | 'to' | 'depth' | 'link'>;

/** One channel, in both directions. The numbers are offsets in its stream of bytes. */
class Channel {
  readonly waiting: RelayFrame[] = [];
  /** Where each unacknowledged message ends; only for bulk. */
  readonly ends: number[] = [];
  queued = 0;
  acknowledged = 0;
  received = 0;
  reported = 0;
  /** The message that is being received, and where it began. */
  parts: Uint8Array[] = [];
  start = 0;
}

/**
 * One end of a link through a relay. Like a direct link, it has one channel for bulk and one for all other messages.
 *
 * Invariants: 1. the messages of a channel are delivered whole and in order, or the link is broken; 2. at most
 * `RELAY_WINDOW_BYTES` and one frame of a channel are on their way, so messages wait here and not at the relay.
 */
export class RelayedLink {
  readonly address: RelayAddress;
  readonly relay: PeerId;
  readonly traffic = { messagesIn: 0, messagesOut: 0, bytesIn: 0, bytesOut: 0 };
  readonly #usual = new Channel();
  readonly #bulk = new Channel();
  readonly #bulkQueue: BulkQueue;
  readonly #pass: (message: RelayMessage) => void;
  #progressMs = 0;

  constructor(
    address: RelayAddress,
    relay: PeerId,
    ports: { pass(message: RelayMessage): void; report(report: BulkReport): void },
  ) {
    this.address = address;
    this.relay = relay;
    this.#pass = ports.pass;
    this.#bulkQueue = new BulkQueue(ports.report);
  }

  /** Bytes that `send` has accepted, and that wait for the window. */
  get queuedBytes(): number {
    const waiting = ({ queued, waiting: [first] }: Channel): number =>
      queued - (first?.offset ?? queued);
    return waiting(this.#usual) + waiting(this.#bulk);
  }

  isStalled(nowMs: number): boolean {
    return this.#bulk.ends.length > 0 && nowMs - this.#progressMs > STALL_MS;
  }

  /** Returns false, and sends nothing, if the queue is full. */
  send(message: PeerMessage, nowMs: number): boolean {
    const all = encodeMessage(message);
    const way = this.#bulkQueue.classify(message, all);
    if (way === 'duplicate') return true;
    if (this.queuedBytes + all.length > QUEUE_BYTES_MAX) return false;
    const isBulk = way === 'bulk';
    const channel = isBulk ? this.#bulk : this.#usual;
    for (let at = 0; at < all.length; at += RELAY_FRAME_BYTES) {
      const bytes = all.subarray(at, at + RELAY_FRAME_BYTES);
      const part = { offset: channel.queued + at, bytes, isLast: at + bytes.length === all.length };
      channel.waiting.push({ type: 'relay.frame', ...this.address, isBulk, ...part });
    }
    channel.queued += all.length;
    this.traffic.messagesOut += 1;
    this.traffic.bytesOut += all.length;
    if (isBulk) {
      if (channel.ends.push(channel.queued) === 1) this.#progressMs = nowMs;
      this.#bulkQueue.add(message, all);
    }
    this.#pump(channel);
    return true;
  }

  /** Returns the message that the frame completes, if any; `broken` if a frame is missing. */
  onFrame({ isBulk, offset, bytes, isLast }: RelayFrame): Uint8Array | null | 'broken' {
    const channel = isBulk ? this.#bulk : this.#usual;
    if (offset !== channel.received || offset - channel.start > QUEUE_BYTES_MAX) return 'broken';
    channel.received += bytes.length;
    channel.parts.push(bytes);
    this.traffic.bytesIn += bytes.length;
    // The progress of bulk postpones the sender's timeouts, so it hears of every frame.
    if (isBulk || channel.received - channel.reported > RELAY_WINDOW_BYTES / 4) {
      channel.reported = channel.received;
      this.#pass({ type: 'relay.ack', ...this.address, isBulk, offset: channel.received });
    }
    if (!isLast) return null;
    channel.start = channel.received;
    this.traffic.messagesIn += 1;
    return concatBytes(...channel.parts.splice(0));
  }

  onAck({ isBulk, offset }: RelayAck, nowMs: number): void {
    const channel = isBulk ? this.#bulk : this.#usual;
    channel.acknowledged = offset;
    this.#pump(channel);
    if (!isBulk) return;
    this.#progressMs = nowMs;
    const done = channel.ends.splice(0, channel.ends.findLastIndex(end => end <= offset) + 1);
    this.#bulkQueue.onProgress(done.length, nowMs);
  }

  #pump({ waiting, acknowledged }: Channel): void {
    const count = waiting.findIndex(({ offset }) => offset - acknowledged >= RELAY_WINDOW_BYTES);
    for (const frame of waiting.splice(0, count < 0 ? waiting.length : count)) this.#pass(frame);
  }
}
