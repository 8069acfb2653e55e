import type { PeerId } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { Recent } from '../../../kit/recent.ts';
import { FilesError } from '../errors.ts';
import type { Context } from './context.ts';
import type { Handouts, Taker } from './handouts.ts';
import type { LocalCopy } from './local-copy.ts';
import type { Neighbour, Outgoing } from './neighbour.ts';
import type { Neighbours } from './neighbours.ts';
import {
  BLOCK_BYTES,
  BLOCKS_PER_PIECE,
  DEFER_MS,
  MANIFEST_PART_BYTES,
  pieceOf,
  REQUEST_COUNT_MAX,
  type HolderMessage,
  type Message,
  type Refusal,
} from './wire.ts';

/** An offer includes a manifest of up to this size, which saves a round trip for files of up to 32 MiB. */
const SHORT_MANIFEST_BYTES = 4_200;

/** A reader must answer a challenge within this time, and gets a new one after the second. */
const PROOF_MS = 15_000;
const GRANT_MS = 60_000;

type Access =
  | { readonly type: 'challenged'; readonly nonce: string; readonly untilMs: number }
  | { readonly type: 'deciding' | 'granted'; readonly untilMs: number };

/** What the uploads of one file share. */
export interface UploadPorts {
  readonly context: Context;
  readonly neighbours: Neighbours;
  readonly copy: LocalCopy;
  readonly uploads: Set<Upload>;
  readonly handouts: Handouts;
  /** Other recent readers of the file. The peer is remembered as one. */
  refer(peer: PeerId): string[];
  /** Called when a reader has been admitted. */
  onReader(peer: PeerId): void;
}

/** Serves one file to one neighbour. */
export class Upload implements Outgoing, Taker {
  isAdmitted = false;
  isRepair: boolean;
  readonly #ports: UploadPorts;
  readonly #neighbour: Neighbour;
  /** Pieces for which the reader was sent to other readers, and when. */
  readonly #deferred = new Recent<number, number>(256);
  #wasServed = false;
  #access: Access = { type: 'granted', untilMs: Infinity };

  constructor(neighbour: Neighbour, isRepair: boolean, ports: UploadPorts) {
    this.isRepair = isRepair;
    this.#neighbour = neighbour;
    this.#ports = ports;
  }

  get isServed(): boolean {
    return this.#isOpen && !this.#neighbour.isChoked;
  }

  get #isOpen(): boolean {
    return this.#ports.uploads.has(this);
  }

  get #nowMs(): number {
    return this.#ports.context.ring.environment.now();
  }

  get #shortManifest(): Uint8Array | null {
    const bytes = this.#ports.copy.manifest?.bytes;
    return bytes && bytes.length <= SHORT_MANIFEST_BYTES ? bytes : null;
  }

  start(): void {
    const { copy, uploads, context } = this.#ports;
    this.#neighbour.outgoing.set(copy.id, this);
    uploads.add(this);
    if (context.access?.authorize) this.#challenge();
    else context.background(this.#admit());
  }

  onMessage(message: HolderMessage): void {
    if (message.type === 'leave') this.onEnd();
    else if (message.type === 'want') this.isRepair = message.isRepair;
    else if (message.type === 'proof') this.#ports.context.background(this.#decide(message));
    else if (!this.isAdmitted) return;
    else if (message.type === 'askManifest') this.#sendManifest(message.offset);
    else if (message.type === 'request') this.#onRequest(message.block);
    else this.#neighbour.dequeue(this, block => block === message.block);
  }

  preload(piece: number): void {
    this.#ports.copy.read(piece).catch(() => {}); // `answer` meets the same error, and handles it.
  }

  async answer(block: number): Promise<Message | null> {
    const { copy, context, handouts } = this.#ports;
    try {
      const piece = await copy.read(pieceOf(block));
      if (!piece) return this.#stateOf(pieceOf(block), false);
      const offset = (block % BLOCKS_PER_PIECE) * BLOCK_BYTES;
      const bytes = piece.subarray(offset, offset + BLOCK_BYTES);
      this.#wasServed = true;
      if (offset + BLOCK_BYTES >= piece.length) handouts.complete(pieceOf(block), this);
      return { type: 'block', id: copy.id, block, bytes };
    } catch (error) {
      // The reader turns to other holders.
      this.#refuse('missing');
      if (!(error instanceof FilesError)) context.reporter.reportError(error);
      return null;
    }
  }

  /** Tells the reader of pieces that this tab has gained or lost. */
  announce(changed: readonly number[]): void {
    if (!this.isAdmitted) return;
    const { pieces } = this.#ports.copy;
    if (changed.length > REQUEST_COUNT_MAX) return this.#offer([]);
    for (const piece of changed) this.#neighbour.send(this.#stateOf(piece, pieces.has(piece)));
  }

  tick(nowMs: number): void {
    if (nowMs < this.#access.untilMs) return;
    if (this.#access.type === 'granted') this.#challenge();
    else this.#refuse('denied');
  }

  onEnd(): void {
    if (!this.#ports.uploads.delete(this)) return;
    this.#neighbour.outgoing.delete(this.#ports.copy.id);
    this.#neighbour.dequeue(this, () => true);
  }

  #challenge(): void {
    const { context, copy } = this.#ports;
    const nonce = randomHex(context.ring.environment, 16);
    this.#access = { type: 'challenged', nonce, untilMs: this.#nowMs + PROOF_MS };
    this.#neighbour.send({ type: 'challenge', id: copy.id, nonce });
  }

  /** A proof with another nonce belongs to an earlier subscription. */
  async #decide({ nonce, proof }: Extract<Message, { type: 'proof' }>): Promise<void> {
    if (this.#access.type !== 'challenged' || this.#access.nonce !== nonce) return;
    const { untilMs } = this.#access;
    const { context, copy } = this.#ports;
    const { access, ring } = context;
    this.#access = { type: 'deciding', untilMs };
    let verdict: unknown = false;
    try {
      const peers = { reader: this.#neighbour.peer, holder: ring.id };
      verdict = await access?.authorize?.({ id: copy.id, ...peers, nonce, proof });
    } finally {
      if (verdict !== true) this.#refuse('denied');
    }
    this.#access = { type: 'granted', untilMs: this.#nowMs + GRANT_MS };
    if (this.#isOpen && !this.isAdmitted) await this.#admit();
  }

  async #admit(): Promise<void> {
    const { copy, neighbours } = this.#ports;
    try {
      await copy.load();
    } finally {
      if (!copy.manifest) this.#refuse('missing');
    }
    if (!this.#isOpen) return;
    const peers = this.#ports.refer(this.#neighbour.peer);
    if (!neighbours.canAdmit(this.#neighbour)) this.#makeRoom();
    if (!neighbours.canAdmit(this.#neighbour)) return this.#refuse('busy', peers);
    this.isAdmitted = true;
    this.#offer(peers);
    this.#ports.onReader(this.#neighbour.peer);
  }

  /**
   * Dismisses a reader that has had its turn, and from which this tab fetches nothing. Otherwise a seed would serve
   * only its first readers, which mostly know each other, and pieces would reach the rest of a crowd late.
   */
  #makeRoom(): void {
    for (const upload of this.#ports.uploads) {
      const { isChoked, incoming, outgoing, peer } = upload.#neighbour;
      if (!upload.#wasServed || !isChoked || incoming.size > 0 || outgoing.size > 1) continue;
      upload.#refuse('busy', this.#ports.refer(peer));
      return this.#neighbour.setChoked(true); // The newcomer waits for its turn.
    }
  }

  #offer(peers: string[]): void {
    const { id, pieces } = this.#ports.copy;
    const manifest = this.#shortManifest;
    this.#neighbour.dequeue(this, () => true); // An offer makes the reader repeat its requests.
    this.#neighbour.send({ type: 'offer', id, bitmap: pieces.bytes, peers, manifest });
  }

  #refuse(reason: Refusal, peers: string[] = []): void {
    if (!this.#isOpen) return;
    this.onEnd();
    const manifest = reason === 'busy' ? this.#shortManifest : null;
    this.#neighbour.send({ type: 'refuse', id: this.#ports.copy.id, reason, peers, manifest });
  }

  #sendManifest(offset: number): void {
    const { id, manifest } = this.#ports.copy;
    const bytes = manifest?.bytes.subarray(offset, offset + MANIFEST_PART_BYTES);
    if (bytes) this.#neighbour.send({ type: 'manifest', id, offset, bytes });
  }

  #onRequest(block: number): void {
    const { copy, context, handouts } = this.#ports;
    const neighbour = this.#neighbour;
    const piece = pieceOf(block);
    neighbour.didRequest = true;
    if (neighbour.isChoked) return;
    // Requests that cross a `choke` or an `offer` are repeated, so twice the limit can be honest.
    if (neighbour.jobCount >= 2 * REQUEST_COUNT_MAX * neighbour.outgoing.size) {
      neighbour.pipe.abort();
    } else if (!copy.pieces.has(piece)) {
      neighbour.send(this.#stateOf(piece, false));
    } else if (this.#defers(block)) {
      const instead = handouts.leastRecent(copy.pieces.length, context.ring.environment.random());
      neighbour.send({ type: 'defer', id: copy.id, piece, instead });
    } else {
      neighbour.enqueue(this, block);
    }
  }

  /** A busy seed gives unsent pieces first. A reader that asks again after its pause gets the piece anyway. */
  #defers(block: number): boolean {
    const { copy, handouts, neighbours } = this.#ports;
    const piece = pieceOf(block);
    const nowMs = this.#nowMs;
    if (!copy.pieces.isFull || this.#neighbour.pipe.isLocal) return false;
    const taker = handouts.assign(piece, this, nowMs);
    if (taker === this || !neighbours.isBusyBeside(this.#neighbour)) return false;
    const deferredMs = this.#deferred.get(piece);
    if (deferredMs === undefined) this.#deferred.set(piece, nowMs);
    return nowMs - (deferredMs ?? nowMs) < DEFER_MS / 2;
  }

  #stateOf(piece: number, isHeld: boolean): Message {
    const { id, damaged } = this.#ports.copy;
    if (isHeld) return { type: 'have', id, piece };
    return { type: 'lack', id, piece, isDamaged: damaged.has(piece) };
  }
}
