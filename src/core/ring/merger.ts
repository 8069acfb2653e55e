import { inOpenOpen } from '../kernel/identifier.ts';
import { anyOf, isSamePeer, remember, type PeerId, type PeerRef } from '../kernel/machine.ts';
import { HOPS_MAX } from '../kernel/schema.ts';
import { PassiveList, type PassivePeer, type ProbeConfig } from './passive-list.ts';
import { askForPlace, isUsable, sendFix, speaksForItself, type RingParts } from './ring-parts.ts';
import {
  isSameNetwork,
  type MergeMessage,
  type RingHello,
  type RingMergeHint,
  type RingMergeLookup,
  type RingTryMerge,
} from './ring-message.ts';
import type { RingOut, RingRouter } from './ring-contract.ts';

export type MergeConfig = ProbeConfig & {
  /** Whether to search for lost peers, and to merge with rings that are met, without being told to. */
  readonly isAutomatic: boolean;
  /**
   * How many others each peer tells when it hears of another ring, 0 to 16. With 0 two walks go hand over hand
   * around both rings, in time linear in their size; from 2 on about a quarter of the peers start walks of
   * their own after a logarithmic number of rounds.
   */
  readonly fanOut: number;
  /** Length of a round; the walks that this peer starts are spread over rounds. */
  readonly roundMs: number;
  /** Maximum number of walks that this peer starts in a round. */
  readonly walksPerRound: number;
  /**
   * Average interval at which some peer of the ring asks for peers of other rings, and looks its own place up
   * from afar. Each peer decides by chance whether it is the one, weighted by the size of the ring.
   */
  readonly patrolMs: number;
};

export const MERGE_CONFIG: MergeConfig = {
  isAutomatic: true,
  fanOut: 2,
  roundMs: 1_000,
  walksPerRound: 4,
  probeMs: 4_000,
  probeMsMax: 120_000,
  patrolMs: 10_000,
};

/** A walk waiting for its round: `way` leads to its target, which is its last stop. */
type Walk = {
  readonly target: PeerRef;
  readonly way: readonly PeerId[];
  readonly depth: number;
  /** Rounds for which other peers are told of it. */
  readonly rounds: number;
};

/** Maximum number of requested merges that wait for the other side's hello. */
const ASKED_COUNT_MAX = 64;

/** Maximum number of walks that wait for their round; more have the same effect as a few. */
const WALK_COUNT_MAX = 32;

/** Maximum number of peers for which the depth of a walk is remembered while a link is made for a merge. */
const DEPTH_COUNT_MAX = 256;

/** No second walk is started for a target before this time has passed. */
const SEEN_MS = 5_000;

/** A merge is over when it has moved no pointer for this time. */
const QUIET_MS = 3_000;

/** Initial depth of a walk that starts because a lost peer was found. A patrol begins at 0. */
const FOUND_DEPTH = 1;

/**
 * Depth at which a walk has met another ring for certain: a peer that was suspected wrongly, or has just
 * joined, moves one pointer and is back in place. From this depth on other peers are told.
 */
const GOSSIP_DEPTH = 2;

/**
 * Fewer than one in `2 ** SPARSENESS_LOG2` peers start walks of their own: the last rounds are left out
 * accordingly.
 */
const SPARSENESS_LOG2 = 2;

/** Probes of a lost peer that also try a first contact: each costs the bootstrap and a connection. */
const CONTACT_PROBES_MAX = 8;

/**
 * Makes one ring of two, or of one that winds around the circle twice. Whenever a lost peer answers, two walks
 * start: one looks for its place on this ring, one for ours on its. A peer that finds the target right behind
 * it makes it its successor, the way every other successor is made (`ring.fix`), and tells it which two peers
 * of the other ring it stands between; it looks those up on its own ring in turn, and so on, hand over hand
 * around both rings. (Shafaat, Ghodsi and Haridi, "Handling network partitions and mergers in structured
 * overlay networks", 2007, algorithms 2 and 3.)
 *
 * Differs from the source: pointers are not set to what messages say. A range begins where the predecessor
 * itself says that it stands, so `pred` moves only on its `ring.fix`, and `succ` only on the answer to that.
 *
 * A walk for a peer of the same ring ends at that peer's predecessor and changes nothing: a probe
 * that finds no second ring costs some messages, and nothing else.
 */
export class Merger {
  readonly #parts: RingParts;
  readonly #router: RingRouter;
  readonly #config: MergeConfig;
  readonly #passive: PassiveList;
  /** Peers that a merge was requested with, until their hello tells which network they are of. */
  readonly #asked = new Set<PeerId>();
  #walks: Walk[] = [];
  #walksLeft: number;
  readonly #seen = new Map<PeerId, number>();
  #mergingWith: PeerRef | null = null;
  #mergingSinceMs = 0;
  #movedMs = 0;
  #movedCount = 0;
  #isPatrolling = false;
  /** Whether this peer has told others of the merge under way, or was told of it. */
  #hasGossiped = false;
  /** The depth of the walks that wait for links to these peers. */
  readonly #depths = new Map<PeerId, number>();

  constructor(parts: RingParts, router: RingRouter, config: MergeConfig) {
    this.#parts = parts;
    this.#router = router;
    this.#config = config;
    this.#passive = new PassiveList(config);
    this.#walksLeft = config.walksPerRound;
  }

  /** Peers that were lost and may come back, the longest lost first. */
  get passive(): readonly PassivePeer[] {
    return this.#passive.peers;
  }

  /** The peer of another ring that a merge under way began with, and since when. */
  get merging(): { readonly with: PeerRef; readonly sinceMs: number } | null {
    return this.#mergingWith && { with: this.#mergingWith, sinceMs: this.#mergingSinceMs };
  }

  /** Called when this peer has a place: starts to patrol and to search for lost peers. */
  start(out: RingOut): void {
    if (!this.#config.isAutomatic || this.#isPatrolling) return;
    this.#isPatrolling = true;
    this.#setPatrol(out);
    this.#setProbe(out);
  }

  stop(out: RingOut): void {
    this.#isPatrolling = false;
    this.#walks = [];
    for (const timer of ['ring.probe', 'ring.patrol', 'ring.walk', 'ring.quiet']) {
      out.clearTimer(timer);
    }
  }

  /** `ref` was a neighbour or finger, and is lost without having said goodbye. */
  onLost(ref: PeerRef, out: RingOut): void {
    if (this.#parts.state.isSelf(ref)) return;
    this.#passive.add(ref, false, out);
    this.#setProbe(out);
  }

  /** Called for any lost peer, neighbour or not: it may be one that was found only just before. */
  onLinkLost(peer: PeerId, incarnation: number, out: RingOut): void {
    if (this.#passive.loseAgain(peer, incarnation, out)) this.#setProbe(out);
  }

  /** This run of the peer is over for certain: stops searching for it. */
  onOver(peer: PeerId, incarnation: number): void {
    this.#passive.forget(peer, incarnation);
  }

  /** A lost peer is back: a walk finds out whether it is still on this ring. */
  onFound(peer: PeerId, incarnation: number, out: RingOut): void {
    const known = this.#passive.find(peer, out.now);
    if (!known) return;
    if (known.isWanted) return this.#ask(peer, out);
    // A new run of the peer joins like any newcomer.
    if (known.ref.incarnation !== incarnation) return;
    if (!this.#config.isAutomatic) return;
    this.#begin({ target: known.ref, way: [peer], depth: FOUND_DEPTH, rounds: 0 }, out);
  }

  /** Merges this ring with the one that `ref` is on, at the application's request. */
  merge(ref: PeerRef, out: RingOut): void {
    const { links, connector } = this.#parts;
    if (this.#parts.state.isSelf(ref)) return;
    if (links.isOpen(ref.peer)) return this.#ask(ref.peer, out);
    this.#passive.add(ref, true, out);
    this.#setProbe(out);
    connector.want(ref, 'probe', [], out);
    out.emit({ type: 'ring.probe', peers: [ref.peer] });
  }

  /** A first contact with a peer that may have a place on another ring. */
  onFirstContact(peer: PeerId, out: RingOut): void {
    this.greet(peer, false, out);
  }

  /** Tells `peer` where this one stands, if it has a place; with `wantsAnswer` the other peer does so, too. */
  greet(peer: PeerId, wantsAnswer: boolean, out: RingOut): void {
    const { self: src, terms } = this.#parts.state;
    if (this.#isMember && terms) out.send(peer, { type: 'ring.hello', src, terms, wantsAnswer });
  }

  onMessage(from: PeerId, message: MergeMessage, out: RingOut): void {
    switch (message.type) {
      case 'ring.hello':
        return this.#onHello(from, message, out);
      case 'ring.mergeLookup':
        return this.#onLookup(message, out);
      case 'ring.tryMerge':
        return this.#onTryMerge(from, message, out);
      case 'ring.mergeHint':
        return this.#onHint(from, message, out);
    }
  }

  onTimer(name: string, out: RingOut): void {
    switch (name) {
      case 'ring.walk':
        return this.#onRound(out);
      case 'ring.probe':
        return this.#onProbe(out);
      case 'ring.patrol':
        return this.#onPatrol(out);
      case 'ring.quiet':
        return this.#onQuiet(out);
      default:
        return out.count('ring.strangeTimer');
    }
  }

  /** Called when a link to a peer next to this one, on either side, is open. */
  onLinked(ref: PeerRef, out: RingOut): void {
    const { state } = this.#parts;
    const { self, succ, pred } = state;
    const depth = this.#depths.get(ref.peer) ?? 0;
    this.#depths.delete(ref.peer);
    if (!this.#isMember) return out.count('ring.mergeTooLate');
    if (inOpenOpen(ref.position, self.position, succ.position)) {
      this.#moved(ref, depth, out);
      sendFix(this.#parts, ref, null, out);
      if (state.isSelf(succ)) return;
      out.send(ref.peer, { type: 'ring.tryMerge', cpred: self, csucc: succ, depth: depth + 1 });
    } else if (inOpenOpen(ref.position, pred.position, self.position)) {
      this.#moved(ref, depth, out);
      out.send(ref.peer, { type: 'ring.tryMerge', cpred: pred, csucc: self, depth: depth + 1 });
    }
    // Otherwise another peer came between meanwhile, and the walk continues from there.
  }

  get #isMember(): boolean {
    return this.#parts.state.standing === 'member';
  }

  /** The merge was requested, and the peer may be of any network: its hello tells. */
  #ask(peer: PeerId, out: RingOut): void {
    if (this.#asked.size >= ASKED_COUNT_MAX) this.#asked.clear();
    this.#asked.add(peer);
    this.greet(peer, true, out);
  }

  #onHello(from: PeerId, { src, terms, wantsAnswer }: RingHello, out: RingOut): void {
    const { state } = this.#parts;
    if (!speaksForItself(this.#parts, from, src, out)) return;
    if (!this.#isMember || !state.terms) return out.count('ring.mergeNotMember');
    if (wantsAnswer) this.greet(from, false, out);
    const isWanted = this.#asked.delete(from);
    // Peers of different networks own their ranges by views of different origins: no peer could be of both
    // rings.
    if (!isSameNetwork(state.terms, terms)) {
      return out.emit({ type: 'ring.otherLineage', with: src, terms });
    }
    const walk: Walk = { target: src, way: [from], depth: FOUND_DEPTH, rounds: 0 };
    if (isWanted) return this.#begin(walk, out);
    if (this.#parts.state.succ.peer === from) return out.count('ring.mergeKnown');
    if (!this.#config.isAutomatic) return out.count('ring.mergeUnwanted');
    this.#begin(walk, out);
  }

  /**
   * For how many rounds peers tell others of a merge: their number doubles each time, until a share of the ring
   * knows.
   */
  get #rounds(): number {
    return Math.max(0, Math.ceil(Math.log2(this.#parts.state.sizeEstimate)) - SPARSENESS_LOG2);
  }

  /** Starts walks on both sides and tells other peers, as soon as the budget of the round allows. */
  #begin(walk: Walk, out: RingOut): void {
    if (!this.#isMember) return out.count('ring.mergeNotMember');
    if (this.#parts.state.isSelf(walk.target)) return out.count('ring.mergeKnown');
    const seenMs = this.#seen.get(walk.target.peer) ?? -Infinity;
    if (out.now - seenMs < SEEN_MS) return out.count('ring.walkKnown');
    this.#seen.set(walk.target.peer, out.now);
    if (this.#walks.length >= WALK_COUNT_MAX) return out.count('ring.walkRefused');
    this.#walks.push(walk);
    if (this.#walksLeft > 0) this.#walk(out);
  }

  #onRound(out: RingOut): void {
    this.#walksLeft = this.#config.walksPerRound;
    for (const [peer, seenMs] of this.#seen) {
      if (out.now - seenMs >= SEEN_MS) this.#seen.delete(peer);
    }
    while (this.#walksLeft > 0 && this.#walks.length > 0) this.#walk(out);
    const isBusy = this.#seen.size > 0 || this.#walks.length > 0;
    if (isBusy) out.setTimer('ring.walk', this.#config.roundMs);
  }

  #walk(out: RingOut): void {
    const walk = this.#walks.shift();
    const first = walk?.way[0];
    if (!walk || first === undefined || !this.#isMember) return;
    if (this.#walksLeft === this.#config.walksPerRound) {
      out.setTimer('ring.walk', this.#config.roundMs);
    }
    this.#walksLeft -= 1;
    const { target, way, depth, rounds } = walk;
    const { self } = this.#parts.state;
    const trail = [...way].reverse();
    this.#lookup({ type: 'ring.mergeLookup', target, via: [], trail, depth }, out);
    if (isUsable(this.#parts, first)) {
      const via = way.slice(1);
      out.send(first, { type: 'ring.mergeLookup', target: self, via, trail: [self.peer], depth });
    }
    if (rounds > 0) this.#gossip(walk, out);
  }

  #gossip({ target, way, rounds }: Omit<Walk, 'depth'>, out: RingOut): void {
    const { fanOut } = this.#config;
    const known = new Set<PeerId>();
    for (const ref of [...this.#parts.state.successors, ...this.#parts.shortcuts()]) {
      if (ref.peer !== target.peer && isUsable(this.#parts, ref.peer)) known.add(ref.peer);
    }
    const others = [...known];
    for (let i = 0; i < fanOut && others.length > 0; i++) {
      const [peer] = others.splice(Math.floor(out.random() * others.length), 1);
      if (peer === undefined || way.length >= HOPS_MAX - 1) return;
      out.send(peer, {
        type: 'ring.mergeHint',
        target,
        way: [this.#parts.state.self.peer, ...way],
        rounds: rounds - 1,
      });
    }
  }

  #onHint(from: PeerId, { target, way, rounds }: RingMergeHint, out: RingOut): void {
    if (way[0] !== from || way.at(-1) !== target.peer) return out.count('ring.strangeHint');
    // This peer's part of the circle is being walked already.
    if (this.#hasGossiped) return out.count('ring.hintKnown');
    this.#hasGossiped = true;
    out.setTimer('ring.quiet', QUIET_MS);
    this.#begin({ target, way, depth: GOSSIP_DEPTH + 1, rounds }, out);
  }

  #onLookup(message: RingMergeLookup, out: RingOut): void {
    if (message.trail.length === 0 || message.trail[0] !== message.target.peer) {
      return out.count('ring.strangeMergeLookup');
    }
    this.#lookup(message, out);
  }

  #lookup(message: RingMergeLookup, out: RingOut): void {
    const { state, way, connector } = this.#parts;
    const { self, succ, pred } = state;
    const { target, via, trail, depth } = message;
    if (via.length > 0) return this.#pass(via[0] ?? null, message, out);
    if (!this.#isMember) return out.count('ring.mergeNotMember');
    // The walk has come home, or the target is known already: there is nothing to do.
    if (state.isSelf(target) || isSamePeer(target, succ)) return out.count('ring.mergeKnown');
    const isNext = inOpenOpen(target.position, self.position, succ.position);
    const isBefore = inOpenOpen(target.position, pred.position, self.position);
    if (isNext || (isBefore && !state.predList.has(target.peer))) {
      // Without a link neither peer can follow the other, but the neighbours of the target can learn where
      // ranges begin. (In a merge links that failed over a partition are tried again: there the next step waits
      // for one.)
      if (depth === 0 && isNext && connector.hasFailed(target.peer)) {
        this.#router.answer(trail, { type: 'ring.predHint', pred: self, succ });
        if (isUsable(this.#parts, succ.peer)) {
          out.send(succ.peer, { type: 'ring.predHint', pred: target, succ: null });
        }
        if (connector.isPaused(target.peer, out.now)) return;
      }
      const back = [...trail].reverse();
      remember(this.#depths, target.peer, depth, DEPTH_COUNT_MAX);
      if (connector.want(target, 'merge', back, out)) this.onLinked(target, out);
      return;
    }
    if (isBefore) return out.count('ring.mergeKnown'); // It follows us, and tells us so itself.
    if (target.position === self.position || target.position === succ.position) {
      return out.count('ring.positionTaken'); // Two peers have the same position: one of them must move.
    }
    const next = way.nextHop(target.position, [target.peer]);
    const isKnown = next === null && isUsable(this.#parts, succ.peer);
    this.#pass(isKnown ? succ.peer : next, message, out);
  }

  #pass(next: PeerId | null, message: RingMergeLookup, out: RingOut): void {
    const { self } = this.#parts.state;
    if (next === null || !isUsable(this.#parts, next) || message.trail.length >= HOPS_MAX) {
      return out.count('ring.mergeLookupLost');
    }
    const via = message.via[0] === next ? message.via.slice(1) : [];
    out.send(next, { ...message, via, trail: [...message.trail, self.peer] });
  }

  #onTryMerge(from: PeerId, { cpred, csucc, depth }: RingTryMerge, out: RingOut): void {
    if (!this.#isMember) return out.count('ring.mergeNotMember');
    for (const target of [csucc, cpred]) {
      if (target.peer === from) continue; // It stands next to us, and tells us so itself.
      const trail = [target.peer, from];
      this.#lookup({ type: 'ring.mergeLookup', target, via: [], trail, depth }, out);
    }
    const { self, succ } = this.#parts.state;
    // The sender does not follow us, but we may have to follow it.
    if (csucc.peer !== from || !inOpenOpen(csucc.position, self.position, succ.position)) return;
    this.#moved(csucc, depth, out);
    sendFix(this.#parts, csucc, null, out);
  }

  #setProbe(out: RingOut): void {
    const dueMs = this.#passive.nextMs(this.#isPatrolling);
    if (dueMs < Infinity) out.setTimer('ring.probe', Math.max(0, dueMs - out.now));
  }

  #onProbe(out: RingOut): void {
    const { links, connector } = this.#parts;
    const due = this.#passive.takeDue(this.#isPatrolling, out);
    for (const { ref } of due) {
      // Over an open link the peer's own messages will tell when the link works again.
      if (!links.isOpen(ref.peer)) connector.want(ref, 'probe', [], out);
    }
    // Most peers that have been lost for long are gone for good: the patrol finds the others.
    const recent = due.filter(({ probeCount }) => probeCount <= CONTACT_PROBES_MAX);
    if (recent.length > 0 && this.#isMember) {
      out.emit({ type: 'ring.probe', peers: recent.map(({ ref }) => ref.peer) });
    }
    this.#setProbe(out);
  }

  /** Now and then checks for peers of other rings, and whether this ring winds around the circle only once. */
  #onPatrol(out: RingOut): void {
    this.#setPatrol(out);
    const { state } = this.#parts;
    // Judged by the current estimate: a large ring may have fallen apart since the timer was set.
    if (!this.#isMember || out.random() * this.#parts.state.sizeEstimate > 1) return;
    out.emit({ type: 'ring.probe', peers: [] });
    const known = new Set([...state.successors, ...this.#parts.shortcuts()].map(ref => ref.peer));
    const linked = [...this.#parts.links.openLinks.keys()].filter(
      peer => peer !== state.succ.peer && isUsable(this.#parts, peer),
    );
    const pointedTo = linked.filter(peer => known.has(peer));
    const far = anyOf(pointedTo, out);
    if (far) askForPlace(this.#parts, far, out);
    // A link that was made over the ring may lead to another ring by now: a partition takes pointers, not all
    // of the links. The peer at its other end is not searched for, and no first contact will ever be made.
    const strangers = linked.filter(peer => !known.has(peer));
    const stranger = anyOf(strangers, out);
    if (stranger) this.greet(stranger, true, out);
  }

  #setPatrol(out: RingOut): void {
    const { patrolMs } = this.#config;
    out.setTimer('ring.patrol', patrolMs * (0.5 + out.random()));
  }

  /** Called when a pointer moves because of `ref`, which is on another ring, or was lost to this one. */
  #moved(ref: PeerRef, depth: number, out: RingOut): void {
    this.#movedMs = out.now;
    this.#movedCount += 1;
    if (depth >= GOSSIP_DEPTH && !this.#hasGossiped) {
      this.#hasGossiped = true;
      out.setTimer('ring.quiet', QUIET_MS);
      const isFirst = depth === GOSSIP_DEPTH && this.#rounds > 0;
      if (isFirst) this.#gossip({ target: ref, way: [ref.peer], rounds: this.#rounds }, out);
    }
    // A peer that was merely suspected wrongly has no ring of its own.
    if (this.#mergingWith || depth < GOSSIP_DEPTH) return;
    this.#mergingWith = ref;
    this.#mergingSinceMs = out.now;
    out.emit({ type: 'ring.mergeStarted', with: ref });
    out.setTimer('ring.quiet', QUIET_MS);
  }

  #onQuiet(out: RingOut): void {
    const restMs = this.#movedMs + QUIET_MS - out.now;
    if (restMs > 0) return out.setTimer('ring.quiet', restMs);
    this.#hasGossiped = false;
    this.#depths.clear();
    const first = this.#mergingWith;
    const pointerCount = this.#movedCount;
    this.#movedCount = 0;
    this.#mergingWith = null;
    if (!first) return;
    const forMs = this.#movedMs - this.#mergingSinceMs;
    out.emit({ type: 'ring.merged', with: first, pointerCount, forMs });
  }
}
