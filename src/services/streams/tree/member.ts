import { packetBytes, type Frame, type Packet } from '../frame.ts';
import type { Address, Description, MessageOf, Profile } from './messages.ts';
import type { Network } from './network.ts';
import type { PlaceLoop } from './place-loop.ts';
import { Position } from './position.ts';
import { RateMeter } from './rate-meter.ts';
import { References } from './references.ts';
import { Relay } from './relay.ts';
import type { Loss } from './search.ts';
import { bestClimber, bestOffers } from './subtree.ts';
import { Upstream, type UpstreamHost } from './upstream.ts';

const REPORT_MS = 1_000;
/** Changed offers are reported sooner, so that the source does not send newcomers to full nodes. */
const NEWS_MS = 200;
/** The weight of one packet in the mean delay. */
const DELAY_WEIGHT = 0.05;

export interface MemberOptions {
  readonly epoch: number;
  readonly source: Address;
  /** The stream's bitrate, until a parent tells the current one. */
  readonly kbps: number;
  readonly placeLoop: PlaceLoop;
  readonly onFrame: (frame: Frame) => void;
  readonly onEnd: () => void;
}

/** A viewer's part in the tree of one epoch. It passes packets from its upstream half to its relay. */
export class Member implements UpstreamHost {
  readonly epoch: number;
  readonly source: Address;
  readonly position: Position;
  readonly relay: Relay;
  readonly upstream: Upstream;
  readonly download: RateMeter;
  /** Whether a frame has been delivered. */
  hasPlayed = false;
  readonly #network: Network;
  readonly #options: MemberOptions;
  readonly #references = new References();
  #sequence: number | null = null;
  #audioNumber = -1;
  #reportedAtMs = -Infinity;
  #wasFed = false;
  /** Packets that the source sent before this time are from a cache, and say nothing about the delay. */
  #attachedAtSourceMs = 0;
  #delayCount = 0;

  constructor(network: Network, options: MemberOptions) {
    const { epoch, source, kbps, placeLoop } = options;
    this.epoch = epoch;
    this.source = source;
    this.#network = network;
    this.#options = options;
    this.position = new Position(network.address);
    this.position.kbps = kbps;
    this.relay = new Relay(network, { epoch, position: this.position, placeLoop });
    this.upstream = new Upstream(network, this);
    this.download = new RateMeter(network.now());
  }

  get strength(): number {
    return Math.min(this.relay.places, this.#options.placeLoop.trustedPlaces);
  }

  tick(nowMs: number): void {
    this.upstream.tick(nowMs);
    this.relay.tick(nowMs);
    this.download.tick(nowMs);
    const isFed = this.position.isFed(nowMs);
    if (isFed !== this.#wasFed && this.relay.places > 0) this.relay.hasNews = true;
    this.#wasFed = isFed;
    if (nowMs - this.#reportedAtMs >= (this.relay.hasNews ? NEWS_MS : REPORT_MS)) this.#report();
  }

  describe(): Description {
    return this.relay.describe(this.#profile());
  }

  close(isEnd: boolean): void {
    this.relay.close(isEnd);
    this.upstream.close();
  }

  attachment(loss: Loss): MessageOf<'attach'> {
    return {
      type: 'attach',
      places: this.relay.places,
      strength: this.strength,
      level: this.position.edgeLevel,
      ...loss,
      after: this.#sequence,
      references: this.#references.numbers,
    };
  }

  onPacket(packet: Packet, nowMs: number): void {
    const bytes = packetBytes(packet);
    this.download.add(bytes);
    // During a move, both parents send the same packets for a moment.
    if (packet.epoch !== this.epoch || packet.sequence <= (this.#sequence ?? -1)) return;
    this.#sequence = packet.sequence;
    this.position.fedAtMs = nowMs;
    this.relay.forward(packet, bytes, nowMs);
    this.#measureDelay(packet, nowMs);
    for (const frame of packet.audio) {
      if (frame.number <= this.#audioNumber) continue;
      this.#audioNumber = frame.number;
      this.#deliver(frame);
    }
    if (!packet.video || !this.#references.allows(packet.video)) return;
    this.#references.add(packet.video);
    this.#deliver(packet.video);
  }

  onPosition(isNewParent: boolean): void {
    this.relay.announce();
    if (!isNewParent) return;
    const nowMs = this.#network.now();
    this.#attachedAtSourceMs = nowMs + this.position.clockOffsetMs;
    this.#delayCount = 0;
    this.#report();
    this.relay.hasNews = true;
  }

  onInvite(invite: MessageOf<'invite'>): void {
    this.relay.passDown(invite);
  }

  onEnd(): void {
    this.#options.onEnd();
  }

  #deliver(frame: Frame): void {
    this.hasPlayed = true;
    this.#options.onFrame(frame);
  }

  #measureDelay({ sentMs }: Packet, nowMs: number): void {
    if (sentMs < this.#attachedAtSourceMs) return;
    const { position } = this;
    const delayMs = Math.max(0, nowMs + position.clockOffsetMs - sentMs);
    const weight = Math.max(DELAY_WEIGHT, 1 / ++this.#delayCount);
    position.delayMs += weight * (delayMs - position.delayMs);
    position.lagMs = delayMs - position.delayMs;
  }

  #profile(): Profile {
    const { level, delayMs } = this.position;
    const { canClimb, spare } = this.upstream;
    const strength = canClimb ? this.strength : null;
    return { places: this.relay.places, strength, level, delayMs: Math.round(delayMs), spare };
  }

  #report(): void {
    const { relay } = this;
    const profile = this.#profile();
    const totals = relay.totals();
    totals.viewers++;
    totals.levels[profile.level] = (totals.levels[profile.level] ?? 0) + 1;
    totals.delayMsSum += profile.delayMs;
    totals.delayMsMax = Math.max(totals.delayMsMax, profile.delayMs);
    this.position.height = totals.height;
    const offers = bestOffers(relay.offers(), () => this.#network.random());
    const climber = bestClimber(relay.children);
    const isNews = relay.hasNews;
    this.upstream.report({ type: 'report', profile, totals, offers, climber, isNews });
    relay.hasNews = false;
    this.#reportedAtMs = this.#network.now();
  }
}
