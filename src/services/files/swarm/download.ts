import { TabringError, type PeerId } from '../../../index.ts';
import type { Bytes } from '../manifest.ts';
import { Candidates } from './candidates.ts';
import type { Context } from './context.ts';
import type { LocalCopy } from './local-copy.ts';
import type { Neighbour } from './neighbour.ts';
import type { Neighbours } from './neighbours.ts';
import { Picker, type Assembled, type Situation, type Window } from './picker.ts';
import { Source, type Failure, type SourceEvents } from './source.ts';

/** The pipes that a tab opens for one file. It also fetches from the readers that connect to it. */
const DIALED_COUNT_MAX = 8;
const DIALED_COUNT_MIN = 2;

/** A peer that has not answered in this time no longer keeps the next one from being asked. */
const SLOW_MS = 500;

/** A source that owes an answer for this long is dropped. */
const SILENCE_MS = 30_000;

/** If no block arrives for this long, a source without wanted pieces is replaced by another candidate. */
const STALL_MS = 3_000;

/** The sources are left this long after the last wanted piece, for example while a film is paused. */
const SATISFIED_MS = 5_000;

/** Requests stop while this many received pieces wait for their hash or for the disk. */
const BACKLOG_COUNT_MAX = 24;

/** What the calls that fetch a file want now. */
export interface Wishes {
  /** Whether the manifest or a piece of a window is missing. */
  readonly isWanting: boolean;
  readonly windows: readonly Window[];
  readonly isRepair: boolean;
}

export interface DownloadPorts {
  readonly context: Context;
  readonly neighbours: Neighbours;
  readonly copy: LocalCopy;
  wishes(): Wishes;
  /** Called when a source or a hope for one has been lost. */
  onLoss(): void;
}

/** Fetches one file: chooses sources among the candidates, and keeps their pipes filled with requests. */
export class Download {
  readonly candidates = new Candidates();
  readonly #ports: DownloadPorts;
  readonly #sources = new Map<PeerId, Source>();
  /** Peers to which a pipe is being opened, and since when. */
  readonly #dialing = new Map<PeerId, number>();
  /** Sources that use a pipe which their peer has opened for this file. */
  readonly #guests = new Set<PeerId>();
  readonly #events: SourceEvents;
  #picker: Picker<Source> | null = null;
  #checkingCount = 0;
  #wantedMs = -Infinity;
  #progressMs = -Infinity;
  #isRepair = false;

  constructor(ports: DownloadPorts) {
    this.#ports = ports;
    this.#events = {
      onChange: source => this.#fill([source]),
      onVoid: (source, piece) => this.#picker?.release(source, piece),
      onBlock: (source, block, bytes) => this.#onBlock(source, block, bytes),
      onManifest: (source, bytes) => ports.context.background(this.#checkManifest(source, bytes)),
      onReferral: peers => {
        for (const peer of peers as PeerId[]) this.candidates.refer(peer);
        this.#connect();
      },
      onFailure: ({ peer, isActive, pieces }, failure) => {
        if (isActive && pieces.isFull) this.candidates.markComplete(peer);
        this.#fail(peer, failure);
      },
    };
  }

  /** The sources that have accepted this tab. */
  get sources(): Source[] {
    return [...this.#sources.values()].filter(({ isActive }) => isActive);
  }

  get #nowMs(): number {
    return this.#ports.context.ring.environment.now();
  }

  /** Whether a source has the piece, or the manifest for null. */
  canSupply(piece: number | null): boolean {
    if (piece === null) return this.sources.length > 0;
    return this.#picker?.isAssembled(piece) || this.sources.some(s => s.pieces.has(piece));
  }

  /** The candidates that have not been heard yet, and are worth waiting for. */
  pending(): PeerId[] {
    const promising = this.candidates.promising();
    return promising.filter(peer => this.#isEligible(peer) && !this.#sources.get(peer)?.isActive);
  }

  /** A reader of this tab's copy may have other pieces, and its pipe is open already. */
  meet(peer: PeerId): void {
    if (this.#sources.has(peer) || this.#dialing.has(peer)) return;
    this.candidates.refer(peer);
    this.candidates.trust(peer);
    const neighbour = this.#ports.neighbours.find(peer);
    if (!neighbour || !this.#isEligible(peer) || !this.#ports.wishes().isWanting) return;
    this.#guests.add(peer);
    this.#subscribe(neighbour);
  }

  /** Acts on changed wishes or pieces. */
  update(): void {
    const { isWanting, isRepair, windows } = this.#ports.wishes();
    const { manifest, pieces } = this.#ports.copy;
    if (isWanting) this.#wantedMs = this.#nowMs;
    const isOver = windows.length === 0 || (manifest && pieces.isFull);
    if (isOver || this.#nowMs - this.#wantedMs > SATISFIED_MS) {
      for (const peer of [...this.#sources.keys()]) this.#drop(peer);
      this.#picker = null;
      return;
    }
    if (isRepair !== this.#isRepair) for (const s of this.#sources.values()) s.want(isRepair);
    this.#isRepair = isRepair;
    this.#picker?.prune(this.#situation());
    this.#connect();
    this.#fill(this.sources);
  }

  tick(nowMs: number): void {
    for (const { peer, isAwaited, heardMs, neighbour } of [...this.#sources.values()]) {
      // A holder answers the requests of all files in order. On a slow line, this file's turn may be far off.
      const silentMs = nowMs - Math.max(heardMs, neighbour.blockMs);
      if (isAwaited && silentMs > SILENCE_MS) this.#fail(peer, 'silent');
    }
    if (!this.#ports.wishes().isWanting) this.#progressMs = nowMs;
    else if (nowMs - this.#progressMs > STALL_MS) this.#replaceSource(nowMs);
    this.update();
  }

  #replaceSource(nowMs: number): void {
    this.#progressMs = nowMs;
    if (this.#freeCount(false) > 0 || this.#untried().length === 0) return;
    const { copy } = this.#ports;
    const { windows } = this.#ports.wishes();
    const isWanted = (index: number): boolean =>
      !copy.pieces.has(index) && windows.some(({ from, to }) => from <= index && index < to);
    const [idlest] = this.sources
      .filter(({ peer, isAwaited }) => !isAwaited && !this.#guests.has(peer))
      .filter(({ pieces }) => !copy.pieces.differences(pieces).some(isWanted))
      .sort((a, b) => a.usefulMs - b.usefulMs);
    if (!idlest) return;
    this.#drop(idlest.peer);
    this.candidates.rest(idlest.peer, nowMs);
  }

  #untried(): PeerId[] {
    const due = this.candidates.due(this.#nowMs);
    return due.filter(p => !this.#sources.has(p) && !this.#dialing.has(p) && this.#isEligible(p));
  }

  #isEligible(peer: PeerId): boolean {
    return peer !== this.#ports.context.ring.id && !this.#ports.neighbours.isBanned(peer);
  }

  /**
   * How many more peers may be asked now. A small file needs few. One pipe is reserved for a named holder, which
   * may be busy now and is the only one that is sure to have every piece.
   */
  #freeCount(isForHolder: boolean): number {
    const { manifest } = this.#ports.copy;
    const wanted = Math.max(DIALED_COUNT_MIN, Math.ceil((manifest?.pieceCount ?? 0) / 2));
    const own = [...this.#sources.values()].filter(({ peer }) => !this.#guests.has(peer));
    const sinceMs = [
      ...this.#dialing.values(),
      ...own.map(s => (s.isActive ? Infinity : s.heardMs)),
    ];
    const promptCount = sinceMs.filter(atMs => this.#nowMs - atMs < SLOW_MS).length;
    const peers = [...this.#dialing.keys(), ...this.#sources.keys()];
    const reservedCount = isForHolder || peers.some(p => this.candidates.isNamed(p)) ? 0 : 1;
    return Math.min(wanted - promptCount, DIALED_COUNT_MAX - reservedCount - sinceMs.length);
  }

  #connect(): void {
    const { neighbours, context } = this.#ports;
    if (!this.#ports.wishes().isWanting || this.#freeCount(true) <= 0) return;
    for (const peer of this.#untried()) {
      if (this.#freeCount(this.candidates.isNamed(peer)) <= 0) return;
      if (!neighbours.canUse(peer)) continue;
      const neighbour = neighbours.find(peer);
      if (neighbour) this.#subscribe(neighbour);
      else context.background(this.#dial(peer));
    }
  }

  async #dial(peer: PeerId): Promise<void> {
    this.#dialing.set(peer, this.#nowMs);
    try {
      const neighbour = await this.#ports.neighbours.dial(peer);
      this.#dialing.delete(peer);
      if (!neighbour.pipe.isOpen) this.#fail(peer, 'broken');
      else if (this.#ports.wishes().isWanting) this.#subscribe(neighbour);
    } catch (error) {
      this.#dialing.delete(peer);
      if (!(error instanceof TabringError)) throw error;
      this.#fail(peer, error.code === 'busy' ? 'busy' : 'unreachable');
    }
  }

  #subscribe(neighbour: Neighbour): void {
    const { copy, context } = this.#ports;
    const source = new Source(copy.id, neighbour, context, this.#events);
    this.#sources.set(neighbour.peer, source);
    source.want(this.#isRepair);
  }

  #drop(peer: PeerId): void {
    const source = this.#sources.get(peer);
    this.#sources.delete(peer);
    this.#guests.delete(peer);
    source?.leave();
    if (source) this.#picker?.release(source);
  }

  #fail(peer: PeerId, failure: Failure): void {
    const random = this.#ports.context.ring.environment.random();
    this.#drop(peer);
    this.candidates.fail(peer, failure, { nowMs: this.#nowMs, random });
    this.update();
    this.#ports.onLoss();
  }

  #situation(): Situation<Source> {
    const { windows } = this.#ports.wishes();
    return { held: this.#ports.copy.pieces, windows, suppliers: this.sources, nowMs: this.#nowMs };
  }

  #fill(sources: readonly Source[]): void {
    const { manifest, unwrittenCount } = this.#ports.copy;
    if (!manifest) return this.#askManifest();
    if (this.#checkingCount + unwrittenCount >= BACKLOG_COUNT_MAX) return;
    const picker = (this.#picker ??= new Picker(manifest));
    const situation = this.#situation();
    for (const source of situation.suppliers) source.resize(manifest.pieceCount);
    for (const source of sources) {
      while (source.hasRoom) {
        const block = picker.pick(source, situation);
        if (block === null) break;
        source.request(block);
      }
    }
  }

  /** One source at a time is asked, and another one whenever all are slow. */
  #askManifest(): void {
    const isPrompt = (s: Source): boolean =>
      s.isFetchingManifest && this.#nowMs - s.heardMs < 4 * SLOW_MS;
    if (this.#checkingCount > 0 || this.sources.some(isPrompt)) return;
    this.sources.find(({ isFetchingManifest }) => !isFetchingManifest)?.askManifest();
  }

  async #checkManifest(source: Source, bytes: Bytes): Promise<void> {
    if (this.#ports.copy.manifest) return;
    if (!(await this.#checking(this.#ports.copy.adopt(bytes)))) this.#blame(source);
    this.update();
  }

  #onBlock(source: Source, block: number, bytes: Uint8Array): void {
    const picker = this.#picker;
    if (!picker) return;
    if (bytes.length !== picker.lengthOf(block)) {
      this.#ports.neighbours.blame(source.peer);
      return this.#fail(source.peer, 'bad');
    }
    this.#progressMs = this.#nowMs;
    this.#ports.neighbours.credit(source.neighbour, bytes.length);
    const piece = picker.receive(source, block, bytes);
    if (piece) this.#ports.context.background(this.#checkPiece(picker, piece));
    this.#fill([source]);
  }

  async #checkPiece(picker: Picker<Source>, piece: Assembled<Source>): Promise<void> {
    const { copy, context } = this.#ports;
    const isGood = await this.#checking(copy.accept(piece.index, piece.bytes));
    picker.finish(piece, isGood);
    if (!isGood) context.counters.badPieces += 1;
    for (const sender of piece.senders) {
      if (isGood && sender.isActive) this.candidates.trust(sender.peer);
      else if (!isGood && piece.senders.size === 1) this.#blame(sender);
    }
    this.#fill(this.sources);
  }

  async #checking(check: Promise<boolean>): Promise<boolean> {
    this.#checkingCount += 1;
    try {
      return await check;
    } finally {
      this.#checkingCount -= 1;
    }
  }

  #blame({ peer }: Source): void {
    this.#ports.neighbours.blame(peer);
    if (this.#ports.neighbours.isBanned(peer)) this.#fail(peer, 'bad');
  }
}
