import type { PeerId } from '../../../index.ts';
import { Recent } from '../../../kit/recent.ts';
import { MANIFEST_BYTES_MAX, type Bytes } from '../manifest.ts';
import type { FileId } from '../types.ts';
import { Bitmap } from './bitmap.ts';
import type { Context } from './context.ts';
import type { Incoming, Neighbour } from './neighbour.ts';
import type { Supplier } from './picker.ts';
import {
  DEFER_MS,
  MANIFEST_PART_BYTES,
  pieceOf,
  PROOF_LENGTH_MAX,
  REQUEST_COUNT_MAX,
  type ReaderMessage,
  type Refusal,
} from './wire.ts';

/** The holder's time to read and hash a piece, which is added to two round trips. */
const SERVICE_MS = 60;

/** Why a peer is not a source now. */
export type Failure = Refusal | 'broken' | 'unreachable' | 'silent' | 'bad';

export interface SourceEvents {
  /** The source may have something new to request. */
  onChange(source: Source): void;
  /** The source will not answer its open requests: all of them, or those for one piece. */
  onVoid(source: Source, piece?: number): void;
  onBlock(source: Source, block: number, bytes: Uint8Array): void;
  /** The manifest is not checked yet. */
  onManifest(source: Source, bytes: Bytes): void;
  onReferral(peers: readonly string[]): void;
  onFailure(source: Source, failure: Failure): void;
}

/** This tab's subscription to one file of one neighbour. */
export class Source implements Incoming, Supplier {
  readonly neighbour: Neighbour;
  pieces = new Bitmap(0);
  /** Whether the holder has accepted the subscription. */
  isActive = false;
  /** Whether the holder has found a damaged piece on its disk. */
  isDamaged = false;
  latencyMs = 0;
  cursor = 0;
  /** When the holder last delivered, or when this tab began to wait for it. */
  heardMs: number;
  /** When the holder last delivered or gained a piece. */
  usefulMs: number;
  readonly #id: FileId;
  readonly #context: Context;
  readonly #events: SourceEvents;
  /** Open requests, and when they were sent. */
  readonly #requests = new Map<number, number>();
  readonly #deferredUntilMs = new Recent<number, number>(256);
  #arrivalsMs: number[] = [];
  /** The parts received so far, while the manifest is being fetched. */
  #manifestParts: Uint8Array[] | null = null;

  constructor(id: FileId, neighbour: Neighbour, context: Context, events: SourceEvents) {
    this.#id = id;
    this.neighbour = neighbour;
    this.#context = context;
    this.#events = events;
    this.heardMs = this.usefulMs = this.#nowMs;
    neighbour.incoming.set(id, this);
  }

  get peer(): PeerId {
    return this.neighbour.peer;
  }

  get isServing(): boolean {
    return this.isActive && !this.neighbour.isChoking;
  }

  get isFetchingManifest(): boolean {
    return this.#manifestParts !== null;
  }

  /** Whether the holder owes an answer. */
  get isAwaited(): boolean {
    return !this.isActive || this.isFetchingManifest || this.#requests.size > 0;
  }

  /** Whether fewer blocks are in flight than the holder delivers in two round trips. */
  get hasRoom(): boolean {
    const { roundTripMs, queuedMs } = this.neighbour.pipe;
    const sinceMs = this.#nowMs - 2 * roundTripMs - queuedMs - SERVICE_MS;
    const recentCount = this.#arrivalsMs.filter(atMs => atMs >= sinceMs).length;
    return this.isServing && this.#requests.size < Math.min(2 + recentCount, REQUEST_COUNT_MAX);
  }

  get #nowMs(): number {
    return this.#context.ring.environment.now();
  }

  /** Subscribes, or tells the holder that the purpose has changed. */
  want(isRepair: boolean): void {
    this.neighbour.send({ type: 'want', id: this.#id, isRepair });
  }

  /** Sets the file's number of pieces, which is unknown until a manifest has been checked. */
  resize(pieceCount: number): void {
    if (this.pieces.length !== pieceCount) this.pieces = new Bitmap(pieceCount, this.pieces.bytes);
  }

  offers(piece: number): boolean {
    if (!this.pieces.has(piece)) return false;
    const untilMs = this.#deferredUntilMs.get(piece);
    return untilMs === undefined || untilMs <= this.#nowMs;
  }

  askManifest(): void {
    this.#manifestParts ??= [];
    this.heardMs = this.#nowMs;
    const offset = this.#manifestParts.length * MANIFEST_PART_BYTES;
    this.neighbour.send({ type: 'askManifest', id: this.#id, offset });
  }

  request(block: number): void {
    if (!this.isAwaited) this.heardMs = this.#nowMs;
    this.#requests.set(block, this.#nowMs);
    this.neighbour.send({ type: 'request', id: this.#id, block });
  }

  cancel(block: number): void {
    if (this.#requests.delete(block)) this.neighbour.send({ type: 'cancel', id: this.#id, block });
  }

  leave(): void {
    this.isActive = false;
    this.neighbour.incoming.delete(this.#id);
    this.neighbour.send({ type: 'leave', id: this.#id });
  }

  /** Until its offer, what the holder sends belongs to an earlier subscription. */
  onMessage(message: ReaderMessage): void {
    if (message.type === 'challenge') this.#context.background(this.#prove(message.nonce));
    else if (message.type === 'offer') this.#onOffer(message);
    else if (message.type === 'refuse') this.#onRefuse(message);
    else if (!this.isActive) return;
    else if (message.type === 'manifest') this.#onManifestPart(message);
    else if (message.type === 'block') this.#onBlock(message.block, message.bytes);
    else this.#onPiece(message);
  }

  onChoke(): void {
    this.#void();
    this.#events.onChange(this);
  }

  onEnd(): void {
    this.#events.onFailure(this, 'broken');
  }

  async #prove(nonce: string): Promise<void> {
    const id = this.#id;
    const { access, ring } = this.#context;
    let proof: string | null = null;
    try {
      const given =
        (await access?.prove?.({ id, reader: ring.id, holder: this.peer, nonce })) ?? null;
      if (given !== null && (typeof given !== 'string' || given.length > PROOF_LENGTH_MAX)) {
        throw new TypeError(`prove must return null or at most ${PROOF_LENGTH_MAX} characters`);
      }
      proof = given;
    } finally {
      this.neighbour.send({ type: 'proof', id, nonce, proof });
    }
  }

  #onOffer({ bitmap, peers, manifest }: Extract<ReaderMessage, { type: 'offer' }>): void {
    this.isActive = true;
    this.usefulMs = this.#nowMs;
    this.pieces = new Bitmap(8 * bitmap.length, bitmap);
    // A lone reader fetches in order, which is faster for the disk. Several readers must not all want the same piece.
    if (peers.length > 0) {
      this.cursor = Math.floor(this.#context.ring.environment.random() * this.pieces.length);
    }
    this.#void();
    if (manifest) this.#events.onManifest(this, manifest.slice());
    this.#events.onReferral(peers);
    this.#events.onChange(this);
  }

  #onRefuse({ reason, peers, manifest }: Extract<ReaderMessage, { type: 'refuse' }>): void {
    if (manifest) this.#events.onManifest(this, manifest.slice());
    this.#events.onReferral(peers);
    this.#events.onFailure(this, reason);
  }

  #onManifestPart({ offset, bytes }: Extract<ReaderMessage, { type: 'manifest' }>): void {
    const parts = this.#manifestParts;
    if (!parts || offset !== parts.length * MANIFEST_PART_BYTES) return;
    parts.push(bytes);
    const length = offset + bytes.length;
    if (bytes.length === MANIFEST_PART_BYTES && length <= MANIFEST_BYTES_MAX) {
      return this.askManifest();
    }
    const manifest = new Uint8Array(length);
    parts.forEach((part, i) => manifest.set(part, i * MANIFEST_PART_BYTES));
    this.#manifestParts = null;
    this.#events.onManifest(this, manifest);
  }

  /** A block that is no longer requested has crossed its cancellation. It is used if it is still missing. */
  #onBlock(block: number, bytes: Uint8Array): void {
    const nowMs = this.#nowMs;
    const sentMs = this.#requests.get(block);
    if (sentMs !== undefined) {
      this.#requests.delete(block);
      this.latencyMs += (nowMs - sentMs - this.latencyMs) / (this.latencyMs === 0 ? 1 : 4);
      this.heardMs = nowMs;
      this.usefulMs = nowMs;
      this.#arrivalsMs = [...this.#arrivalsMs.slice(-REQUEST_COUNT_MAX), nowMs];
    }
    this.#events.onBlock(this, block, bytes);
  }

  #onPiece(message: Extract<ReaderMessage, { type: 'have' | 'lack' | 'defer' }>): void {
    const { type, piece } = message;
    if (type === 'defer') {
      this.#deferredUntilMs.set(piece, this.#nowMs + DEFER_MS);
      this.cursor = message.instead;
    } else if (this.pieces.set(piece, type === 'have') && type === 'have') {
      this.usefulMs = this.#nowMs;
    }
    if (type === 'lack' && message.isDamaged) this.isDamaged = true;
    if (type !== 'have') {
      for (const block of this.#requests.keys()) if (pieceOf(block) === piece) this.cancel(block);
      this.#events.onVoid(this, piece);
    }
    this.#events.onChange(this);
  }

  #void(): void {
    this.#requests.clear();
    this.#events.onVoid(this);
  }
}
