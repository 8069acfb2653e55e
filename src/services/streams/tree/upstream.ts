import type { Packet } from '../frame.ts';
import { EXTRA_MS_MAX, PATH_LENGTH_MAX } from './limits.ts';
import type { Address, Message, MessageOf } from './messages.ts';
import type { Network } from './network.ts';
import { ParentClock } from './parent-clock.ts';
import { isOnPath, type Position } from './position.ts';
import type { Probe, ProbeListener } from './probe.ts';
import { ParentSearch, type Goal, type Loss, type SearchHost } from './search.ts';
import { Silence } from './silence.ts';
import { Spare } from './spare.ts';
import { suits } from './subtree.ts';
import { PieceReader } from './trickle.ts';

/** A starved parent has this long, and up to as much again, to find a parent for its whole subtree. */
const ESCAPE_MS = 1_500;
/** A viewer that is behind for this long tries another parent. Each further try waits four times as long. */
const BEHIND_MS = 3_000;
const BEHIND_MS_MAX = 600_000;
const CALM_LAG_MS = 200;
/** The pause between two promotions. */
const CLIMB_PAUSE_MS = 10_000;
/** How much longer a viewer that is too deep waits than its parent. */
const DEEP_MS = 500;
/** The pause between its searches, divided by the hops that it is too deep. */
const DEEP_PAUSE_MS = 3_000;
/** Tabs that were fed by a closed tab of their browser find parents first, and then share one place again. */
const REGROUP_MS = 2_000;

/** What the upstream half needs of its viewer. */
export interface UpstreamHost extends Pick<
  SearchHost,
  'epoch' | 'source' | 'strength' | 'attachment'
> {
  readonly position: Position;
  onPacket(packet: Packet, nowMs: number): void;
  /** The position has changed. */
  onPosition(isNewParent: boolean): void;
  /** An invitation for a viewer further down. */
  onInvite(invite: MessageOf<'invite'>): void;
  onEnd(): void;
}

/**
 * The upstream half of a viewer: it keeps a parent and a spare, and decides when to look for another
 * parent. The old parent is closed only after the new one has admitted the viewer.
 */
export class Upstream implements ProbeListener, SearchHost {
  /** How often the parent has changed. */
  moves = -1;
  readonly #network: Network;
  readonly #host: UpstreamHost;
  readonly #position: Position;
  readonly #spare: Spare;
  readonly #silence = new Silence();
  readonly #pieces = new PieceReader();
  readonly #escapeMs: number;
  #parent: Probe | null = null;
  #search: ParentSearch | null = null;
  /** What the parent has sent since the viewer asked another node to take over. */
  #deferred: Packet[] = [];
  #isParentSilent = false;
  #attachedAtMs = 0;
  #climbedAtMs = -Infinity;
  #askedToMoveAtMs = -Infinity;
  #deepSinceMs = 0;
  #regroupAtMs = Infinity;
  #behindSinceMs: number | null = null;
  #behindMsMax = BEHIND_MS;
  #clock = new ParentClock();

  constructor(network: Network, host: UpstreamHost) {
    this.#network = network;
    this.#host = host;
    this.#position = host.position;
    this.#spare = new Spare(network, host.position, host.epoch);
    this.#escapeMs = ESCAPE_MS * (1 + network.random());
  }

  get epoch(): number {
    return this.#host.epoch;
  }

  get source(): Address {
    return this.#host.source;
  }

  get strength(): number {
    return this.#host.strength;
  }

  get parent(): Address | null {
    return this.#position.parent;
  }

  get spare(): Address | null {
    return this.#spare.address;
  }

  get needsParent(): boolean {
    return !this.#parent || !this.#position.isFed(this.#network.now());
  }

  get obstacle(): ParentSearch['obstacle'] {
    return this.#search?.obstacle ?? null;
  }

  /** Whether the viewer would follow an invitation. */
  get canClimb(): boolean {
    const { isLocal, isBehind } = this.#position;
    const hasRested = this.#network.now() - this.#climbedAtMs >= CLIMB_PAUSE_MS;
    return hasRested && !this.#search && !isLocal && !isBehind;
  }

  parentDepthMax(slack: number): number {
    return this.#position.parentDepthMax(slack);
  }

  start(): void {
    this.#look({});
  }

  report(report: MessageOf<'report'>): void {
    this.#parent?.send(report);
  }

  tick(nowMs: number): void {
    if (this.#parent) this.#judgeParent(nowMs);
    if (this.#search) this.#search.advance();
    else if (this.#parent) this.#spare.tick(nowMs);
  }

  close(): void {
    this.#search?.cancel();
    this.#spare.close();
    this.#parent?.close();
    this.#search = null;
    this.#parent = null;
    this.#position.parent = null;
  }

  attachment(loss: Loss): MessageOf<'attach'> {
    return this.#host.attachment(loss);
  }

  onAdmitted(probe: Probe, status: MessageOf<'status'>): void {
    const wasLocal = this.#position.isLocal;
    if (this.#isParentSilent && this.#parent) this.#silence.onAlarm();
    this.#parent?.close();
    this.#parent = probe;
    probe.listener = this;
    this.#search = null;
    this.#deferred = [];
    this.moves++;
    this.#isParentSilent = false;
    this.#askedToMoveAtMs = -Infinity;
    this.#attachedAtMs = this.#network.now();
    this.#silence.reset(this.#attachedAtMs);
    this.#clock = new ParentClock();
    this.#onStatus(probe, status);
    if (this.#parent !== probe) return;
    this.#spare.onParentChange();
    if (status.isLocal) this.#regroupAtMs = Infinity;
    else if (wasLocal) this.#regroupAtMs = this.#attachedAtMs + REGROUP_MS;
  }

  onGivenUp(): void {
    this.#search = null;
  }

  onMessage(parent: Probe, message: Message): void {
    const nowMs = this.#network.now();
    this.#silence.hear(nowMs);
    if (this.#isParentSilent) this.#callOffRescue();
    if (message.type === 'beat') this.#judgeQueue(nowMs);
    switch (message.type) {
      case 'packet':
        return this.#onPacket(this.#pieces.complete(message), nowMs);
      case 'piece':
        return this.#pieces.add(message) ? undefined : this.onClose(parent);
      case 'status':
        return this.#onStatus(parent, message);
      case 'relays':
        this.#position.siblings = message.siblings;
        this.#position.uncles = message.uncles;
        return;
      case 'move':
        return this.#onMove(message, nowMs);
      case 'invite':
        return this.#onInvite(message, nowMs);
      case 'end':
        return this.#host.onEnd();
      case 'refused':
        return this.#leave(parent, true);
      case 'beat':
        return;
      default:
        return this.onClose(parent); // Not a message of a parent.
    }
  }

  onClose(parent: Probe): void {
    this.#leave(parent, false);
  }

  /**
   * A parent that has fallen behind sends packets without their pictures. The viewer must not take
   * those while it is leaving, or the new parent's whole packets would count as repeats.
   */
  #onPacket(packet: Packet, nowMs: number): void {
    if (this.#search?.isRescue && this.#search.isAttaching) return void this.#deferred.push(packet);
    for (const earlier of this.#deferred.splice(0)) this.#host.onPacket(earlier, nowMs);
    this.#host.onPacket(packet, nowMs);
  }

  #leave(parent: Probe, isDismissed: boolean): void {
    parent.close();
    this.#parent = null;
    this.#position.parent = null;
    this.#rescue(parent.address, isDismissed);
  }

  #onStatus(parent: Probe, status: MessageOf<'status'>): void {
    const position = this.#position;
    const { address } = this.#network;
    const { path, level, edgeLevel, isLocal, kbps } = status;
    if (isOnPath(path, address) || path.length >= PATH_LENGTH_MAX) return this.onClose(parent);
    const clock = this.#clock;
    const nowMs = this.#network.now();
    clock.sample(status.sentMs, nowMs);
    position.clockOffsetMs = status.clockOffsetMs + clock.offsetMs + parent.roundTripMs / 2;
    position.isBehind = edgeLevel > 0 || clock.isCongested(nowMs);
    const isSamePath =
      path.length === position.depth && path.every((node, i) => node === position.path[i]);
    if (!isSamePath) position.path = [...path, address];
    const isNewParent = position.parent !== parent.address;
    position.parent = parent.address;
    position.level = level;
    // A move would interrupt a recovery.
    if (edgeLevel < position.edgeLevel) this.#behindSinceMs = null;
    position.edgeLevel = edgeLevel;
    position.isLocal = isLocal;
    position.kbps = kbps;
    position.tracks = status.tracks ?? null;
    position.depthGoal = status.depthGoal;
    this.#host.onPosition(isNewParent);
  }

  /** The next status may be a second away, behind the key frame whose parts are arriving. */
  #judgeQueue(nowMs: number): void {
    if (this.#position.isBehind || !this.#clock.isCongested(nowMs)) return;
    this.#position.isBehind = true;
    this.#host.onPosition(false);
  }

  #onMove({ offers, isUrgent }: MessageOf<'move'>, nowMs: number): void {
    // The parent repeats the request each second.
    if (nowMs - this.#askedToMoveAtMs > EXTRA_MS_MAX) this.#askedToMoveAtMs = nowMs;
    if (this.#search) return;
    // The source may know better places than those that are more than one hop lower.
    const near = offers.filter(
      offer => offer.depth <= this.#position.depth && suits(offer, this.strength),
    );
    const hints = near.slice(0, 2).map(({ address }) => address);
    if (isUrgent && this.parent !== null && this.spare !== null) this.#rescue(this.parent);
    else this.#look({ hints, sinceMs: this.#askedToMoveAtMs });
  }

  #onInvite(invite: MessageOf<'invite'>, nowMs: number): void {
    if (invite.to !== this.#network.address) return this.#host.onInvite(invite);
    if (!this.canClimb || invite.offer.depth + 1 >= this.#position.depth) return;
    this.#climbedAtMs = nowMs;
    this.#look({ hints: [invite.offer.address], only: 'hints' });
  }

  #judgeParent(nowMs: number): void {
    const { parent, edgeLevel, fedAtMs } = this.#position;
    if (this.#silence.isTooLong(nowMs, edgeLevel > 0 || this.#clock.isQueued) && parent !== null) {
      if (!this.#isParentSilent) this.#rescue(parent);
      this.#isParentSilent = true;
    }
    this.#behindSinceMs = edgeLevel > 0 ? (this.#behindSinceMs ?? nowMs) : null;
    if (edgeLevel === 0 && nowMs - this.#attachedAtMs > 60_000) this.#behindMsMax = BEHIND_MS;
    if (this.#search) return;
    if (nowMs - Math.max(fedAtMs, this.#attachedAtMs) > this.#escapeMs) {
      this.#look({ spare: this.#spare.take() });
    } else if (nowMs - (this.#behindSinceMs ?? nowMs) > this.#behindMsMax && this.#isCalm(nowMs)) {
      this.#behindSinceMs = nowMs;
      this.#behindMsMax = Math.min(4 * this.#behindMsMax, BEHIND_MS_MAX);
      this.#look({ spare: this.#spare.take() });
    } else if (nowMs >= this.#regroupAtMs) {
      this.#regroupAtMs = Infinity;
      this.#look({ only: 'local' });
    } else {
      this.#judgeDepth(nowMs);
    }
  }

  /** Behind a queue the known level is out of date, and a new parent would start with too much. */
  #isCalm(nowMs: number): boolean {
    return this.#position.isFed(nowMs) && this.#position.lagMs < CALM_LAG_MS;
  }

  /** The highest viewer below the goal moves first, because it takes its subtree along. */
  #judgeDepth(nowMs: number): void {
    const { depth, depthGoal, isLocal, isBehind } = this.#position;
    if (depth <= depthGoal || isLocal || isBehind) {
      this.#deepSinceMs = Math.max(this.#deepSinceMs, nowMs);
    } else if (nowMs - this.#deepSinceMs > (depth - depthGoal - 1) * DEEP_MS) {
      this.#deepSinceMs = nowMs + DEEP_PAUSE_MS / (depth - depthGoal);
      this.#look({ depthMax: depth - 2 });
    }
  }

  #rescue(failed: Address, isDismissed = false): void {
    // A silent parent is closed later, which is no news.
    if (this.#search?.isRescue) return;
    const hints = this.#position.uncles;
    // A child that was dropped for not moving has already looked for a good depth.
    const nowMs = this.#network.now();
    const wasAsked = nowMs - this.#askedToMoveAtMs <= EXTRA_MS_MAX + 1_000;
    const depth = wasAsked ? { depthMax: Infinity } : {};
    this.#look({ failed, isDismissed, spare: this.#spare.take(), hints, ...depth });
  }

  /** The parent was only slow to speak. */
  #callOffRescue(): void {
    this.#isParentSilent = false;
    this.#search?.cancel();
    this.#search = null;
  }

  #look(goal: Goal): void {
    this.#search?.cancel();
    this.#search = new ParentSearch(this.#network, this, goal);
    this.#search.advance();
  }
}
