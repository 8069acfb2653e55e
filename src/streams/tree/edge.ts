import { packetBytes, type EncodedVideo, type Packet } from '../frame.ts';
import { includes, LevelLoop } from './level-loop.ts';
import { TICK_MS } from './limits.ts';
import type { Address, Message, MessageOf } from './messages.ts';
import type { Link } from './network.ts';
import type { Position } from './position.ts';
import type { RateMeter } from './rate-meter.ts';
import { References } from './references.ts';
import type { UploadWindow } from './upload-window.ts';

/** Behind a longer queue nothing is sent. */
const QUEUE_MS_MAX = 2_000;

/** An edge can save its share of the budget for this long, to pay for key frames. */
const SAVED_MS_MAX = 600;
/** How far each layer may overdraw the share, so that upper layers are dropped first. The base layer of a group that fits the share always passes. */
const OVERDRAFT_MS = [1_400, 450, 300] as const;

/** A base frame or audio waits this long for room in the node's budget. Upper layers do not wait. */
const HOLD_MS_MAX = 600;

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

/** What the edges of one node count their bytes in. */
export interface Upload {
  readonly window: UploadWindow;
  readonly meter: RateMeter;
}

/** One child of a node. It decides which frames the child gets, and when. */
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
  /** Null within a browser. */
  readonly #upload: Upload | null;
  /** The packets that wait for room in the budget, oldest first. */
  #held: { readonly packet: Packet; readonly untilMs: number }[] | null = null;
  #sequence: number;
  #sentAtMs: number;
  #savedMs = SAVED_MS_MAX;
  #savedAtMs: number;
  #status: MessageOf<'status'> | null = null;
  #statusAtMs = 0;
  #loweredAtMs = 0;

  constructor(caller: Caller, attach: MessageOf<'attach'>, upload: Upload, nowMs: number) {
    this.#upload = caller.isLocal ? null : upload;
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

  /** Sends what the child can take of the packet, which has `bytes`. */
  forward(packet: Packet, bytes: number, nowMs: number): void {
    this.#release(nowMs);
    if (!this.#held && this.#offer(packet, bytes, nowMs, true)) return;
    (this.#held ??= []).push({ packet, untilMs: nowMs + HOLD_MS_MAX });
  }

  /** Runs the edge loop, and keeps the child informed. */
  tick(position: Position, nowMs: number): void {
    this.#release(nowMs);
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

  #release(nowMs: number): void {
    if (!this.#held) return;
    const waiting = this.#held.findIndex(
      ({ packet, untilMs }) => !this.#offer(packet, packetBytes(packet), nowMs, nowMs < untilMs),
    );
    this.#held = waiting < 0 ? null : this.#held.slice(waiting);
  }

  /** Sends the packet, or its audio, or nothing. Returns false if the packet should wait instead. */
  #offer(packet: Packet, bytes: number, nowMs: number, canWait: boolean): boolean {
    if (packet.sequence <= this.#sequence || this.link.queuedMs > QUEUE_MS_MAX) return true;
    this.#savedMs = Math.min(SAVED_MS_MAX, this.#savedMs + nowMs - this.#savedAtMs);
    this.#savedAtMs = nowMs;
    const { video } = packet;
    if (!video) return this.#send(packet, bytes, nowMs) || !canWait;
    if (this.#takes(video, bytes, nowMs)) {
      if (this.#send(packet, bytes, nowMs)) return true;
      if (video.layer === 0 && canWait) return false;
    }
    // An empty packet still tells the child that the source is there.
    if (packet.audio.length === 0 && nowMs - this.#sentAtMs < TICK_MS / 2) return true;
    const rest = { ...packet, video: null };
    return this.#send(rest, packetBytes(rest), nowMs) || !canWait;
  }

  #takes(video: EncodedVideo, bytes: number, nowMs: number): boolean {
    if (this.#loop.isOverflowing || this.#savedMs < -OVERDRAFT_MS[video.layer]) return false;
    if (!includes(this.level, video) || !this.#references.allows(video)) return false;
    return video.layer === 0 || (this.#upload?.window.hasSpare(bytes, nowMs) ?? true);
  }

  /** Returns false if the budget has no room for the packet. */
  #send(packet: Packet, bytes: number, nowMs: number): boolean {
    if (this.#upload?.window.fits(bytes, nowMs) === false) return false;
    this.#upload?.window.add(bytes, nowMs);
    this.#upload?.meter.add(bytes);
    if (packet.video) this.#references.add(packet.video);
    this.#sequence = packet.sequence;
    this.#sentAtMs = nowMs;
    this.#savedMs -= (bytes * 8) / this.shareKbps;
    this.link.send(packet);
    return true;
  }
}
