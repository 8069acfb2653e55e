import type { Address, Message, MessageOf, Offer, PlacesReply } from './messages.ts';
import type { Network } from './network.ts';
import { isOnPath } from './position.ts';
import { Probe, type ProbeListener } from './probe.ts';
import { Round } from './round.ts';
import { suits } from './subtree.ts';

const PARALLEL_PROBES = 3;
/** An orphan that has searched for this long probes more nodes at a time: many may have gone together. */
const WIDE = { afterMs: 500, probes: 6 };
const OPEN_PROBES_MAX = 16;
/** A slower probe stays open, but no longer holds up others. */
const PROBE_SLOW_MS = 1_000;
const PROBE_MS_MAX = 12_000;
/** After the first usable answer, better ones may come for this long. */
const CHOICE_MS = 100;
/** How long a tab waits for an earlier tab of its browser to find a parent. */
const LOCAL_WAIT_MS = 3_000;
/** Each hop also stores and forwards key frames, which the mean delay hides. */
const HOP_PENALTY_MS = 50;
const ATTACH_SLOW_MS = 200;
const ATTACH_MS_MAX = 600;
/** An orphan may use the extra place of a node for this long. */
const ORPHAN_MS = 3_000;
/**
 * A search refuses deep parents. It accepts one more hop after each step, and in the end any. A freeze
 * is worse than a deep place: an orphan soon takes any, and a surplus child before it is dropped.
 */
const SHALLOW = { stepMs: 900, rescueStepMs: 400, steps: 3 };
/** A node that is cut off from the source is usually fed again soon. An orphan keeps asking a few. */
const STARVED = { probesMax: 4, askMs: 200 };
const OFFERS_STALE_MS = 800;
/** Before this time, offers that lead nowhere more likely name tabs that have gone. */
const UNREACHABLE_MS = 5_000;
const UNREACHABLE_RETRY_MS = 2_000;

/** What a viewer tells a new parent about its former one. */
export type Loss = Pick<MessageOf<'attach'>, 'isOrphan' | 'failed'>;

/** What a search looks for, and where it starts. */
export interface Goal {
  /** The parent that has failed. The search then takes the first node that answers. */
  readonly failed?: Address;
  /** Whether that parent lives, and has dismissed the viewer. */
  readonly isDismissed?: boolean;
  /** An open link to try first. */
  readonly spare?: Probe | null;
  /** Nodes to try before those that the source names. */
  readonly hints?: readonly Address[];
  /** Accepts only the hints, or only nodes of this browser. */
  readonly only?: 'hints' | 'local';
  /** Accepts only nodes at this depth or higher up. */
  readonly depthMax?: number;
  /** When the parent first asked the viewer to move. */
  readonly sinceMs?: number;
}

/** What a search needs of its viewer. */
export interface SearchHost {
  readonly epoch: number;
  readonly source: Address;
  /** The current parent, which the search does not try. */
  readonly parent: Address | null;
  /** Whether the search must go on until it succeeds. Otherwise it ends after one round. */
  readonly needsParent: boolean;
  readonly strength: number;
  parentDepthMax(slack: number): number;
  attachment(loss: Loss): MessageOf<'attach'>;
  /** A node has admitted the viewer. The search has ended, and the host owns the probe. */
  onAdmitted(probe: Probe, status: MessageOf<'status'>): void;
  onGivenUp(): void;
}

/**
 * One search for a parent. A round asks the source for offers, probes three nodes at a time, follows
 * full ones to their subtrees, and attaches to the node with the least delay.
 */
export class ParentSearch implements ProbeListener {
  /** Why the last round has failed. */
  obstacle: 'no-place' | 'unreachable' | null = null;
  readonly #network: Network;
  readonly #host: SearchHost;
  readonly #goal: Goal;
  readonly #sinceMs: number;
  readonly #probes = new Set<Probe>();
  /** The probes of starved nodes with free places, and when to ask each again. */
  readonly #starved = new Map<Probe, number>();
  #round: Round;
  #attaching: { readonly probe: Probe; readonly sinceMs: number } | null = null;
  #attachMsMax = ATTACH_MS_MAX;
  /** Two hops below the source's offers. */
  #offeredDepthMax = Infinity;
  #firstUsableMs: number | null = null;
  #isWaitingForLocal = false;
  #isOver = false;

  constructor(network: Network, host: SearchHost, goal: Goal) {
    this.#network = network;
    this.#host = host;
    this.#goal = goal;
    this.#sinceMs = network.now();
    this.#round = new Round(goal.hints ?? [], goal.only === 'hints');
    if (!goal.spare) return;
    goal.spare.listener = this;
    this.#probes.add(goal.spare);
    this.#round.tried.add(goal.spare.address);
    this.#attach(goal.spare);
  }

  get isRescue(): boolean {
    return this.#goal.failed !== undefined;
  }

  /** Whether a node has been asked to go on from the viewer's last packet, and has not answered. */
  get isAttaching(): boolean {
    return this.#attaching !== null;
  }

  /** Takes the next step, if there is one. Call it after the constructor, and at each tick. */
  advance(): void {
    const nowMs = this.#network.now();
    this.#expire(nowMs);
    this.#askStarved(nowMs);
    const best = this.#attaching ? null : this.#choose(nowMs);
    if (best) this.#attach(best);
    if (this.#attaching && nowMs - this.#attaching.sinceMs < ATTACH_SLOW_MS) return;
    const round = this.#round;
    if (round.retryAtMs !== null && nowMs >= round.retryAtMs) this.#round = new Round([], false);
    const isBusy = this.#probeMore(nowMs);
    if (this.#round.source === 'unasked') this.#askSource();
    const isExhausted = !isBusy && !this.#attaching && this.#round.source === 'answered';
    const isStale = nowMs >= this.#round.staleAtMs && this.#host.needsParent;
    if ((isExhausted || isStale) && this.#round.retryAtMs === null) this.#endRound(nowMs);
  }

  cancel(): void {
    this.#isOver = true;
    for (const probe of this.#probes) probe.close();
  }

  onMessage(probe: Probe, message: Message): void {
    const isAttaching = this.#attaching?.probe === probe;
    if (message.type === 'status' && isAttaching) {
      this.#probes.delete(probe);
      this.cancel();
      return this.#host.onAdmitted(probe, message);
    }
    if (message.type === 'standing') return; // The former spare sent it before it got `attach`.
    this.#round.hasReached = true;
    if (message.type === 'info') this.#onInfo(probe, message);
    else this.#discard(probe);
    this.advance();
  }

  onClose(probe: Probe): void {
    this.#discard(probe);
    this.advance();
  }

  get #failed(): Address | null {
    const isRecent = this.#network.now() - this.#sinceMs < ORPHAN_MS;
    return isRecent ? (this.#goal.failed ?? null) : null;
  }

  get #depthMax(): number {
    const { depthMax, sinceMs = this.#sinceMs } = this.#goal;
    if (depthMax !== undefined) return depthMax;
    const stepMs = this.isRescue ? SHALLOW.rescueStepMs : SHALLOW.stepMs;
    const slack = Math.floor((this.#network.now() - sinceMs) / stepMs);
    if (slack >= SHALLOW.steps) return Infinity;
    return Math.min(this.#host.parentDepthMax(slack), this.#offeredDepthMax + slack);
  }

  #onInfo(probe: Probe, { path, offer, isFed, isLocal, below }: MessageOf<'info'>): void {
    const { only } = this.#goal;
    const { parent } = this.#host;
    if (isOnPath(path, this.#network.address)) return this.#discard(probe);
    if (isLocal && !isFed && parent === null && !this.isRescue) this.#isWaitingForLocal = true;
    if (!only) this.#round.add(below.filter(other => this.#suits(other)));
    const hasExtra = this.#failed !== null && offer.depth <= this.#depthMax;
    const hasPlace = only !== 'local' && (this.#suits(offer) || hasExtra);
    this.#starved.delete(probe);
    if (isFed && (isLocal || hasPlace)) return;
    const isWorthWaiting = !isFed && offer.free > 0 && this.isRescue && this.#host.needsParent;
    if (!isWorthWaiting || this.#starved.size >= STARVED.probesMax) return this.#discard(probe);
    probe.info = null;
    this.#starved.set(probe, this.#network.now() + STARVED.askMs);
  }

  #askStarved(nowMs: number): void {
    for (const [probe, dueMs] of this.#starved) {
      if (nowMs < dueMs) continue;
      this.#starved.set(probe, Infinity);
      probe.askForInfo();
    }
  }

  #suits(offer: Offer): boolean {
    return suits(offer, this.#host.strength) && offer.depth <= this.#depthMax;
  }

  /** The best node that has answered, once it is not worth waiting for others. */
  #choose(nowMs: number): Probe | null {
    const usable = [...this.#probes].filter(({ info }) => info !== null);
    const [best] = usable.sort((a, b) => costOf(a) - costOf(b));
    this.#firstUsableMs = best ? (this.#firstUsableMs ?? nowMs) : null;
    if (!best || best.info?.isLocal || this.#failed !== null) return best ?? null;
    if (this.#isWaitingForLocal && nowMs - this.#sinceMs < LOCAL_WAIT_MS) {
      for (const probe of usable) this.#discard(probe);
      return null;
    }
    const hasWaited = nowMs - (this.#firstUsableMs ?? nowMs) >= CHOICE_MS;
    return hasWaited || usable.length === this.#probes.size ? best : null;
  }

  #attach(probe: Probe): void {
    this.#attaching = { probe, sinceMs: this.#network.now() };
    const failed = this.#goal.isDismissed ? null : this.#failed;
    probe.ask(this.#host.attachment({ isOrphan: this.#failed !== null, failed }));
  }

  #expire(nowMs: number): void {
    const attaching = this.#attaching;
    const limitMs = this.#attachMsMax + 2 * (attaching?.probe.roundTripMs ?? 0);
    if (attaching && nowMs - attaching.sinceMs > limitMs) {
      // This viewer's own downlink may be what delays the answers.
      this.#attachMsMax = Math.min(2 * this.#attachMsMax, PROBE_MS_MAX);
      this.#discard(attaching.probe);
    }
    for (const probe of this.#probes) {
      if (!probe.info && nowMs - probe.sinceMs > PROBE_MS_MAX) this.#discard(probe);
    }
  }

  /** Starts probes up to the limit. Returns whether any is likely to lead somewhere soon. */
  #probeMore(nowMs: number): boolean {
    const open = [...this.#probes];
    let active = open.filter(probe => probe.info ?? nowMs - probe.sinceMs < PROBE_SLOW_MS).length;
    const isWide = this.isRescue && nowMs - this.#sinceMs >= WIDE.afterMs;
    while (active < (isWide ? WIDE.probes : PARALLEL_PROBES)) {
      const address = this.#round.next();
      if (address === null) break;
      if (this.#probe(address)) active++;
    }
    return active > 0;
  }

  #probe(address: Address): boolean {
    const isKnown = [...this.#probes].some(probe => probe.address === address);
    const isExcluded = [this.#network.address, this.#host.parent, this.#failed].includes(address);
    if (isKnown || isExcluded || this.#probes.size >= OPEN_PROBES_MAX) return false;
    this.#probes.add(new Probe(this.#network, { address, epoch: this.#host.epoch }, this));
    return true;
  }

  #askSource(): void {
    const round = this.#round;
    round.source = 'asked';
    const { address, browser } = this.#network;
    const { source, strength, parent } = this.#host;
    const isWaiting = this.obstacle === 'no-place' && parent === null;
    const request = { type: 'places', address, browser, strength, isWaiting } as const;
    this.#network.ask(source, request, reply => {
      if (this.#isOver) return;
      round.source = 'answered';
      if (reply) this.#onReply(round, reply);
      this.advance();
    });
  }

  #onReply(round: Round, { offers, local, retryMs }: PlacesReply): void {
    round.retryMs = retryMs;
    round.staleAtMs = this.#network.now() + Math.max(retryMs, OFFERS_STALE_MS);
    round.hasReached ||= offers.length === 0;
    if (offers.length > 0 && !this.isRescue) {
      this.#offeredDepthMax = Math.max(...offers.map(({ depth }) => depth)) + 2;
    }
    round.isChoosy = this.#depthMax < Infinity;
    for (const address of local) this.#probe(address);
    if (this.#goal.only !== 'local') round.add(offers.filter(offer => this.#suits(offer)));
  }

  #endRound(nowMs: number): void {
    const round = this.#round;
    if (!this.#host.needsParent) {
      // A surplus child must also have tried the deep places.
      if (round.isChoosy && this.#goal.sinceMs !== undefined) {
        round.retryAtMs = nowMs + SHALLOW.stepMs / 3;
        return;
      }
      // A slow connection is not a reason to give up a move.
      if (this.#probes.size > 0 && nowMs - this.#sinceMs < ORPHAN_MS) return;
      this.cancel();
      return this.#host.onGivenUp();
    }
    const isSourceSilent = round.staleAtMs === Infinity;
    const isCutOff = !round.hasReached && nowMs - this.#sinceMs > UNREACHABLE_MS;
    const isUndecided = this.#probes.size > 0 || this.#isWaitingForLocal;
    if (isSourceSilent || isCutOff) this.obstacle = 'unreachable';
    else if (round.hasReached && !isUndecided) this.obstacle = 'no-place';
    this.#isWaitingForLocal = false;
    const pauseMs = isSourceSilent || isCutOff ? UNREACHABLE_RETRY_MS : round.retryMs;
    const retryAtMs = nowMs + pauseMs * (0.5 + this.#network.random());
    round.retryAtMs = isCutOff ? retryAtMs : Math.min(retryAtMs, round.staleAtMs);
  }

  #discard(probe: Probe): void {
    probe.close();
    this.#probes.delete(probe);
    this.#starved.delete(probe);
    if (this.#attaching?.probe === probe) this.#attaching = null;
  }
}

function costOf({ info, roundTripMs }: Probe): number {
  if (!info) return Infinity;
  const costMs = info.delayMs + roundTripMs / 2 + HOP_PENALTY_MS * info.path.length;
  return info.isLocal ? costMs - Number.MAX_SAFE_INTEGER / 2 : costMs;
}
