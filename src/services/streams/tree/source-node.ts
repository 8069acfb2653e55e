import { AUDIO_COUNT_MAX, packetBytes } from '../frame.ts';
import type { EncodedAudio, EncodedVideo, Packet } from '../frame.ts';
import type { Tracks } from '../tracks.ts';
import { BitrateLoop } from './bitrate-loop.ts';
import { LEVELS, type AudioInput, type SourceStats, type VideoInput } from './contract.ts';
import { PlaceDirectory } from './place-directory.ts';
import { TICK_MS } from './limits.ts';
import type { Description, PlacesReply, PlacesRequest } from './messages.ts';
import type { Link, Network } from './network.ts';
import { PlaceLoop } from './place-loop.ts';
import { Position } from './position.ts';
import { References } from './references.ts';
import { Relay } from './relay.ts';
import { depthGoal } from './subtree.ts';

/** Each message costs processor time, so audio waits this long for a picture to travel with. */
const AUDIO_WAIT_MS = 40;

export interface SourceNodeOptions {
  readonly epoch: number;
  readonly kbps: number;
  readonly uploadKbps: number;
}

/** The root of the tree: numbers frames, packs them, answers newcomers and chooses the bitrate. */
export class SourceNode {
  readonly epoch: number;
  readonly #network: Network;
  readonly #position: Position;
  readonly #placeLoop: PlaceLoop;
  readonly #bitrateLoop: BitrateLoop;
  readonly #relay: Relay;
  readonly #directory: PlaceDirectory;
  readonly #references = new References();
  readonly #next = { packet: 0, video: 0, audio: 0 };
  #audio: EncodedAudio[] = [];
  #audioSinceMs = 0;
  #sentAtMs = -Infinity;

  constructor(network: Network, { epoch, kbps, uploadKbps }: SourceNodeOptions) {
    this.epoch = epoch;
    this.#network = network;
    const position = new Position(network.address);
    position.kbps = kbps;
    position.fedAtMs = Infinity;
    this.#position = position;
    // A source without a place would end the stream.
    this.#placeLoop = new PlaceLoop(uploadKbps, 1);
    this.#bitrateLoop = new BitrateLoop(kbps, network.now());
    this.#relay = new Relay(network, { epoch, position, placeLoop: this.#placeLoop });
    this.#directory = new PlaceDirectory(network);
  }

  get targetKbps(): number {
    return this.#position.kbps;
  }

  get stats(): SourceStats {
    const { viewers, levels, delayMsSum, delayMsMax, height, room } = this.#relay.totals();
    const counts = LEVELS.map((level, i) => [level, levels[i] ?? 0]);
    return {
      viewers,
      waiting: this.#directory.waiting,
      levels: Object.fromEntries(counts) as SourceStats['levels'],
      delayMs: viewers === 0 ? 0 : Math.round(delayMsSum / viewers),
      delayMsMax,
      depth: height,
      children: this.#relay.children.length,
      freePlaces: Math.max(0, room),
      targetKbps: this.targetKbps,
      uploadKbps: this.#relay.upload.meter.kbps,
    };
  }

  pushVideo({ captureMs, layer: givenLayer, config, data }: VideoInput): void {
    const layer = config ? 0 : givenLayer;
    const dependsOn = config ? null : this.#references.referenceFor(layer);
    if (!config && dependsOn === null) return;
    const epoch = this.epoch;
    const number = this.#next.video++;
    const kind = 'video';
    const video: EncodedVideo = { kind, epoch, number, captureMs, layer, dependsOn, config, data };
    this.#references.add(video);
    this.#send(video);
  }

  pushAudio({ captureMs, channels, data }: AudioInput): void {
    const nowMs = this.#network.now();
    if (this.#audio.length === 0) this.#audioSinceMs = nowMs;
    const number = this.#next.audio++;
    this.#audio.push({ kind: 'audio', epoch: this.epoch, number, captureMs, channels, data });
    // The next audio frame is the timer. Its arrival varies, hence the margin.
    const hasWaited = nowMs - this.#audioSinceMs >= AUDIO_WAIT_MS - 5;
    if (hasWaited || this.#audio.length === AUDIO_COUNT_MAX) this.#send(null);
  }

  setKbps(kbps: number): void {
    this.#bitrateLoop.reset(kbps);
    this.#applyBitrate();
  }

  setTracks(tracks: Tracks): void {
    this.#position.tracks = tracks;
    this.#relay.announce();
  }

  setUpload(uploadKbps: number): void {
    this.#placeLoop.budgetKbps = uploadKbps;
  }

  accept(link: Link): void {
    this.#relay.accept(link);
  }

  answer(request: PlacesRequest): PlacesReply {
    return this.#directory.answer(request, this.#relay.offers(), this.#network.now());
  }

  describe(): Description {
    const { places } = this.#relay;
    return this.#relay.describe({ places, strength: null, level: 0, delayMs: 0, spare: null });
  }

  tick(): void {
    const nowMs = this.#network.now();
    // Empty packets let every viewer tell a quiet source from a broken path.
    if (nowMs - this.#sentAtMs >= TICK_MS * 0.75) this.#send(null);
    this.#position.depthGoal = depthGoal(this.#relay.offers());
    this.#relay.tick(nowMs);
    this.#directory.tick(nowMs);
    if (!this.#bitrateLoop.isDue(nowMs)) return;
    this.#bitrateLoop.update(this.#relay.totals(), this.#directory.waiting, nowMs);
    this.#applyBitrate();
  }

  /** Closes all links. With `isEnd` the viewers learn that the stream is over. */
  close(isEnd: boolean): void {
    if (this.#audio.length > 0) this.#send(null);
    this.#relay.close(isEnd);
  }

  #applyBitrate(): void {
    const { kbps } = this.#bitrateLoop;
    if (kbps === this.#position.kbps) return;
    this.#position.kbps = kbps;
    this.#relay.announce();
  }

  #send(video: EncodedVideo | null): void {
    const epoch = this.epoch;
    const sequence = this.#next.packet++;
    const sentMs = this.#network.now();
    const packet: Packet = { type: 'packet', epoch, sequence, sentMs, video, audio: this.#audio };
    this.#audio = [];
    this.#sentAtMs = sentMs;
    this.#relay.forward(packet, packetBytes(packet), sentMs);
  }
}
