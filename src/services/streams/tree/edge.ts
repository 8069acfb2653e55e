import { packetBytes, type EncodedVideo, type Packet } from '../frame.ts';
import { areSameTracks, isBlank } from '../tracks.ts';
import { Hold } from './hold.ts';
import { includes, KEY_FRAMES, LevelLoop } from './level-loop.ts';
import { TICK_MS } from './limits.ts';
import type { Address, Message, MessageOf } from './messages.ts';
import type { Link } from './network.ts';
import type { Position } from './position.ts';
import type { RateMeter } from './rate-meter.ts';
import { References } from './references.ts';
import { Trickle } from './trickle.ts';
import type { UploadWindow } from './upload-window.ts';
import { pieceBytes } from './wire.ts';

/** Behind a longer queue only audio is sent, for as long as the playout buffer can cover its delay. */
const QUEUE_MS_MAX = 2_000;
const AUDIO_QUEUE_MS_MAX = 3_000;

/** An edge can save its share of the budget for this long, to pay for key frames. */
const SAVED_MS_MAX = 600;
/** How far each layer may overdraw the share, so that upper layers are dropped first. The base layer of a group that fits the share always passes. */
const OVERDRAFT_MS = [1_400, 450, 300] as const;

const STATUS_MS = 1_000;
/** While the pipe has a queue, more statuses let the child measure it. One more shows that it has drained. */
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
  isAskedToMove = false;
  /** This edge's part of the upload budget. */
  shareKbps = Infinity;
  /** Whether the child came at a lower level, and has not reached the top since. */
  isKnownSlow: boolean;

  readonly #loop: LevelLoop;
  readonly #references: References;
  readonly #trickle = new Trickle();
  /** Null within a browser. */
  readonly #upload: Upload | null;
  readonly #hold: Hold;
  #sequence: number;
  #sentAtMs: number;
  #savedMs = SAVED_MS_MAX;
  #savedAtMs: number;
  #status: MessageOf<'status'> | null = null;
  #statusAtMs = 0;
  #wasQueued = false;
  #loweredAtMs = 0;

  constructor(caller: Caller, attach: MessageOf<'attach'>, upload: Upload, nowMs: number) {
    this.#upload = caller.isLocal ? null : upload;
    this.link = caller.link;
    this.address = caller.address;
    this.isLocal = caller.isLocal;
    this.places = attach.places;
    this.isKnownSlow = attach.level > 0;
    this.#hold = new Hold(caller.link);
    this.#loop = new LevelLoop(attach.level, nowMs);
    this.#references = new References(attach.references);
    this.#sequence = attach.after ?? -1;
    this.sinceMs = nowMs;
    this.heardAtMs = nowMs;
    this.#sentAtMs = nowMs;
    this.#savedAtMs = nowMs;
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
    if (this.level === KEY_FRAMES) this.#sendPiece(nowMs);
    if (this.#hold.isEmpty && this.#offer(packet, bytes, nowMs, true)) return;
    this.#hold.add(packet, nowMs);
    // Only later messages let the transport notice a lost one before its timeout.
    if (this.#hold.blockedMs(nowMs) > 0) this.tell({ type: 'beat' });
  }

  /** Runs the edge loop, and keeps the child informed. */
  tick(position: Position, nowMs: number): void {
    this.#release(nowMs);
    const before = this.level;
    this.#loop.update(this.link.queuedMs, this.#trickle.isLineSlow(nowMs), nowMs);
    if (this.#loop.isOverflowing) this.#hold.onOverflow();
    if (before === 0 && this.level > 0) this.#loweredAtMs = nowMs;
    if (this.level !== KEY_FRAMES) this.#trickle.cancel();
    if (this.level === 0) this.isKnownSlow = false;
    this.tellStatus(position, nowMs);
    if (nowMs - this.#sentAtMs > TICK_MS) this.tell({ type: 'beat' });
  }

  /** Sends a status if it has changed, or is due. */
  tellStatus(position: Position, nowMs: number): void {
    const { path, kbps, tracks, clockOffsetMs, depthGoal } = position;
    const last = this.#status;
    const edgeLevel = this.level;
    const level = Math.max(position.level, edgeLevel);
    const isSame =
      last?.path === path &&
      last.level === level &&
      last.edgeLevel === edgeLevel &&
      last.kbps === kbps &&
      areSameTracks(last.tracks ?? null, tracks);
    const queuedMs = this.#hold.queuedMs(nowMs);
    const isQueued = queuedMs > QUEUED.ms;
    const periodMs = isQueued || this.#wasQueued ? QUEUED.statusMs : STATUS_MS;
    if (queuedMs > QUEUE_MS_MAX || (isSame && nowMs - this.#statusAtMs < periodMs)) return;
    // The child measures the queue by this time, and the held packets are part of that queue.
    const sentMs = nowMs - this.#hold.blockedMs(nowMs);
    const stream = { kbps, depthGoal, sentMs, clockOffsetMs, ...(tracks && { tracks }) };
    this.#status = { type: 'status', path, level, edgeLevel, isLocal: this.isLocal, ...stream };
    this.#statusAtMs = nowMs;
    this.#wasQueued = isQueued;
    this.link.send(this.#status);
  }

  /** Sends a message that is repeated later, unless the queue is full. */
  tell(message: Message): void {
    if (this.link.queuedMs <= QUEUE_MS_MAX) this.link.send(message);
  }

  #release(nowMs: number): void {
    if (this.#hold.isEmpty) return;
    const offer = (packet: Packet, canWait: boolean): boolean =>
      this.#offer(packet, packetBytes(packet), nowMs, canWait);
    this.#hold.release(offer, nowMs);
  }

  #sendPiece(nowMs: number): void {
    const piece = this.#trickle.next(this.link, this.#status?.kbps ?? 0, nowMs);
    if (!piece) return;
    if (this.#spend(pieceBytes(piece), nowMs)) this.link.send(piece);
    else this.#trickle.cancel();
  }

  /** Sends the packet, or its audio, or nothing. Returns false if the packet should wait instead. */
  #offer(packet: Packet, bytes: number, nowMs: number, canWait: boolean): boolean {
    if (packet.sequence <= this.#sequence || this.link.queuedMs > AUDIO_QUEUE_MS_MAX) return true;
    this.#savedMs = Math.min(SAVED_MS_MAX, this.#savedMs + nowMs - this.#savedAtMs);
    this.#savedAtMs = nowMs;
    const { video } = packet;
    if (!video) return this.#send(packet, bytes, nowMs) || !canWait;
    if (video.config && isBlank(this.#status?.tracks?.video)) {
      // A black key frame is small. It passes at every level, or a slow child would keep its last picture.
      this.#trickle.cancel();
      return this.#send(packet, bytes, nowMs) || !canWait;
    }
    const isTaken = this.#takes(video, bytes, nowMs);
    if (isTaken && this.level === KEY_FRAMES) this.#trickle.add(packet, nowMs);
    else if (isTaken) {
      if (canWait && this.#hold.blocks(this.level, nowMs)) return false;
      if (this.#send(packet, bytes, nowMs)) return true;
      // Upper layers do not wait for the budget.
      if (video.layer === 0 && canWait) return false;
    }
    // An empty packet still tells the child that the source is there.
    if (packet.audio.length === 0 && nowMs - this.#sentAtMs < TICK_MS / 2) return true;
    const rest = { ...packet, video: null };
    return this.#send(rest, packetBytes(rest), nowMs) || !canWait;
  }

  #takes(video: EncodedVideo, bytes: number, nowMs: number): boolean {
    if (this.link.queuedMs > QUEUE_MS_MAX) return false;
    if (this.#loop.isOverflowing || this.#savedMs < -OVERDRAFT_MS[video.layer]) return false;
    if (!includes(this.level, video) || !this.#references.allows(video)) return false;
    return video.layer === 0 || (this.#upload?.window.hasSpare(bytes, nowMs) ?? true);
  }

  /** Returns false if the budget has no room for the packet. */
  #send(packet: Packet, bytes: number, nowMs: number): boolean {
    if (!this.#spend(bytes, nowMs)) return false;
    if (packet.video) this.#references.add(packet.video);
    this.#sequence = packet.sequence;
    this.#sentAtMs = nowMs;
    this.link.send(packet);
    return true;
  }

  #spend(bytes: number, nowMs: number): boolean {
    if (this.#upload?.window.fits(bytes, nowMs) === false) return false;
    this.#upload?.window.add(bytes, nowMs);
    this.#upload?.meter.add(bytes);
    this.#savedMs -= (bytes * 8) / this.shareKbps;
    return true;
  }
}
