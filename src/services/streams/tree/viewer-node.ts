import type { Frame } from '../frame.ts';
import { areSameTracks, endedTracks, type Tracks } from '../tracks.ts';
import { peerOf } from './address.ts';
import { LEVELS, type ViewerState, type ViewerStats } from './contract.ts';
import { Member } from './member.ts';
import type { Address, Description } from './messages.ts';
import type { Link, Network } from './network.ts';
import { PlaceLoop } from './place-loop.ts';

const STALLED_MS = 1_000;

/** Who publishes under a name. `source` is null after the source has stopped. */
export interface Claim {
  readonly epoch: number;
  readonly source: Address | null;
  /** The bitrate with which the stream has started. */
  readonly kbps: number;
}

export interface ViewerNodeOptions {
  readonly uploadKbps: number;
  readonly onFrame: (frame: Frame) => void;
  readonly onChange: () => void;
}

/** A viewer: follows the highest epoch of a name, and knows its own state. */
export class ViewerNode {
  state: ViewerState = 'waiting';
  waitingFor: 'source' | 'place' | null = 'source';
  tracks: Tracks | null = null;
  readonly #network: Network;
  readonly #options: ViewerNodeOptions;
  readonly #placeLoop: PlaceLoop;
  #member: Member | null = null;
  #epoch = -1;
  #hasEnded = false;

  constructor(network: Network, options: ViewerNodeOptions) {
    this.#network = network;
    this.#options = options;
    this.#placeLoop = new PlaceLoop(options.uploadKbps, 0);
  }

  get stats(): ViewerStats {
    const member = this.#member;
    const parent = member?.upstream.parent ?? null;
    const spare = member?.upstream.spare ?? null;
    return {
      delayMs: member?.hasPlayed ? Math.round(member.position.delayMs) : null,
      level: LEVELS[member?.position.level ?? 0] ?? 'full',
      depth: member && parent !== null ? member.position.depth : null,
      parent: parent === null ? null : peerOf(parent),
      spare: spare === null ? null : peerOf(spare),
      children: member?.relay.children.length ?? 0,
      places: member?.relay.places ?? 0,
      moves: Math.max(0, member?.upstream.moves ?? 0),
      uploadKbps: member?.relay.upload.meter.kbps ?? 0,
      downloadKbps: member?.download.kbps ?? 0,
    };
  }

  sourceNow(): number | null {
    const member = this.#member;
    if (!member || member.upstream.moves < 0) return null;
    return this.#network.now() + member.position.clockOffsetMs;
  }

  /** Takes note of the name's claim. A claim of a lower epoch is ignored. */
  follow({ epoch, source, kbps }: Claim): void {
    if (epoch < this.#epoch || (epoch === this.#epoch && source !== null)) return;
    this.#epoch = epoch;
    if (source === null) return this.#member ? this.close(true) : undefined;
    this.#member?.close(false);
    const onFrame = (frame: Frame): void => {
      if (this.#member !== member) return; // A listener has stopped the viewer.
      if (this.state !== 'playing') this.#updateState();
      if (this.#member === member) this.#options.onFrame(frame);
    };
    const placeLoop = this.#placeLoop;
    const onEnd = (): void => this.close(true);
    const member = new Member(this.#network, { epoch, source, kbps, placeLoop, onFrame, onEnd });
    this.#member = member;
    member.upstream.start();
    this.#updateState();
  }

  setUpload(uploadKbps: number): void {
    this.#placeLoop.budgetKbps = uploadKbps;
  }

  accept(link: Link): void {
    if (this.#member) this.#member.relay.accept(link);
    else link.close();
  }

  describe(): Description | null {
    return this.#member?.describe() ?? null;
  }

  tick(): void {
    this.#member?.tick(this.#network.now());
    this.#updateState();
  }

  /** Leaves the tree. With `isEnd` the children learn that the stream is over. */
  close(isEnd: boolean): void {
    this.#member?.close(isEnd);
    this.#member = null;
    this.#hasEnded = true;
    this.#updateState();
  }

  #updateState(): void {
    const state = this.#currentState();
    const waitingFor = state !== 'waiting' ? null : this.#member ? 'place' : 'source';
    const tracks = this.#member
      ? this.#member.position.tracks
      : this.tracks && endedTracks(this.tracks);
    const hasSameTracks = areSameTracks(tracks, this.tracks);
    if (state === this.state && waitingFor === this.waitingFor && hasSameTracks) return;
    if (!hasSameTracks) this.tracks = tracks;
    this.state = state;
    this.waitingFor = waitingFor;
    this.#options.onChange();
  }

  #currentState(): ViewerState {
    if (!this.#member) return this.#hasEnded ? 'ended' : 'waiting';
    const { hasPlayed, position, upstream } = this.#member;
    const isReceiving = this.#network.now() - position.fedAtMs < STALLED_MS;
    if (isReceiving) return hasPlayed ? 'playing' : 'joining';
    if (upstream.obstacle === 'unreachable') return 'unreachable';
    if (upstream.obstacle === 'no-place' && upstream.parent === null) return 'waiting';
    return hasPlayed ? 'stalled' : 'joining';
  }
}
