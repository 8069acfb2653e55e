import { packetBytes, type EncodedVideo, type Packet } from '../frame.ts';
import { includes, LevelLoop } from './level-loop.ts';
import { TICK_MS } from './limits.ts';
import type { Address, Message, MessageOf } from './messages.ts';
import type { Link } from './network.ts';
import type { Position } from './position.ts';
import { References } from './references.ts';

/** Behind a longer queue nothing is sent. */
const QUEUE_MS_MAX = 2_000;

/** An edge can save its share of the budget for this long, to pay for key frames. */
const SAVED_MS_MAX = 600;
/** How far each layer may overdraw the share, so that upper layers are dropped first. The base layer of a group that fits the share always passes. */
const OVERDRAFT_MS = [1_400, 450, 300] as const;

const STATUS_MS = 1_000;
/** While the pipe has a queue, more statuses let the child measure it. */
const QUEUED = { ms: 100, statusMs: 150 };

/** A child reports each second. */
const SILENT_MS = 1_600;

/** Who is at the other end of a link. */
export interface Caller {
  readonly link: Link;
  readonly address: Address;
  readonly isLocal: boolean;
}

/** One child of a node. It decides which frames the child gets; no other child depends on that. */
export class Edge implements Caller {
  readonly link: Link;
  readonly address: Address;
  readonly isLocal: boolean;
  readonly sinceMs: number;
  /** The child's places, as it last stated them. */
  places: number;
  report: MessageOf<'report'> | null = null;
  heardAtMs: number;
  /** An orphan has named this child as its failed parent, and it has not reported since. */
  isSuspected = false;
  /** This edge's part of the upload budget. */
  shareKbps = Infinity;
  /** Whether the child came at a lower level, and has not reached the top since. */
  isKnownSlow: boolean;

  readonly #loop: LevelLoop;
  readonly #references: References;
  #sequence: number;
  #sentAtMs: number;
  #savedMs = SAVED_MS_MAX;
  #savedAtMs: number;
  #status: MessageOf<'status'> | null = null;
  #statusAtMs = 0;
  #loweredAtMs = 0;

  constructor(caller: Caller, attach: MessageOf<'attach'>, nowMs: number) {
    this.link = caller.link;
    this.address = caller.address;
    this.isLocal = caller.isLocal;
    this.places = attach.places;
    this.isKnownSlow = attach.level > 0;
    this.#loop = new LevelLoop(attach.level, nowMs);
    this.#references = new References(attach.references);
    this.#sequence = attach.after ?? -1;
    this.sinceMs = this.heardAtMs = this.#sentAtMs = this.#savedAtMs = nowMs;
  }

  get level(): number {
    return this.#loop.level;
  }

  /** Whether the child has probably gone. */
  isSilent(nowMs: number): boolean {
    return this.isSuspected || nowMs - this.heardAtMs > SILENT_MS;
  }

  /** Whether the pipe is too slow although the child lives. */
  get isBehind(): boolean {
    return this.level > 0 && this.heardAtMs > this.#loweredAtMs;
  }

  /** Sends what the child can take of the packet, which has `bytes`. Returns the bytes sent. */
  forward(packet: Packet, bytes: number, nowMs: number): number {
    if (packet.sequence <= this.#sequence || this.link.queuedMs > QUEUE_MS_MAX) return 0;
    this.#savedMs = Math.min(SAVED_MS_MAX, this.#savedMs + nowMs - this.#savedAtMs);
    this.#savedAtMs = nowMs;
    const { video } = packet;
    if (!video) return this.#send(packet, bytes, nowMs);
    if (this.#takes(video)) {
      this.#references.add(video);
      return this.#send(packet, bytes, nowMs);
    }
    // An empty packet still tells the child that the source is there.
    if (packet.audio.length === 0 && nowMs - this.#sentAtMs < TICK_MS / 2) return 0;
    const rest = { ...packet, video: null };
    return this.#send(rest, packetBytes(rest), nowMs);
  }

  /** Runs the edge loop, and keeps the child informed. */
  tick(position: Position, nowMs: number): void {
    const before = this.level;
    this.#loop.update(this.link.queuedMs, nowMs);
    if (before === 0 && this.level > 0) this.#loweredAtMs = nowMs;
    if (this.level === 0) this.isKnownSlow = false;
    this.tellStatus(position, nowMs);
    if (nowMs - this.#sentAtMs > TICK_MS) this.tell({ type: 'beat' });
  }

  /** Sends a status if it has changed, or is due. */
  tellStatus(position: Position, nowMs: number): void {
    const { path, kbps, clockOffsetMs, depthGoal } = position;
    const last = this.#status;
    const edgeLevel = this.level;
    const level = Math.max(position.level, edgeLevel);
    const isSame =
      last?.path === path &&
      last.level === level &&
      last.edgeLevel === edgeLevel &&
      last.kbps === kbps;
    const { queuedMs } = this.link;
    const periodMs = queuedMs > QUEUED.ms ? QUEUED.statusMs : STATUS_MS;
    if (queuedMs > QUEUE_MS_MAX || (isSame && nowMs - this.#statusAtMs < periodMs)) return;
    const stream = { kbps, depthGoal, sentMs: nowMs, clockOffsetMs };
    this.#status = { type: 'status', path, level, edgeLevel, isLocal: this.isLocal, ...stream };
    this.#statusAtMs = nowMs;
    this.link.send(this.#status);
  }

  /** Sends a message that is repeated later, unless the queue is full. */
  tell(message: Message): void {
    if (this.link.queuedMs <= QUEUE_MS_MAX) this.link.send(message);
  }

  #takes(video: EncodedVideo): boolean {
    if (this.#loop.isOverflowing || this.#savedMs < -OVERDRAFT_MS[video.layer]) return false;
    return includes(this.level, video) && this.#references.allows(video);
  }

  #send(packet: Packet, bytes: number, nowMs: number): number {
    this.#sequence = packet.sequence;
    this.#sentAtMs = nowMs;
    this.#savedMs -= (bytes * 8) / this.shareKbps;
    this.link.send(packet);
    return bytes;
  }
}
