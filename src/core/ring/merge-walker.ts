import { inOpenOpen } from '../kernel/identifier.ts';
import { isSamePeer, remember, type PeerId, type PeerRef } from '../kernel/machine.ts';
import { HOPS_MAX } from '../kernel/schema.ts';
import { isUsable, sendFix, type RingParts } from './ring-parts.ts';
import type { RingMergeHint, RingMergeLookup, RingTryMerge } from './ring-message.ts';
import type { RingOut, RingRouter } from './ring-contract.ts';

/** The part of `MergeConfig` that limits walks and gossip. */
type WalkConfig = {
  /** How many others a peer tells of another ring. */
  readonly fanOut: number;
  readonly roundMs: number;
  /** Maximum number of walks that this peer starts in a round. */
  readonly walksPerRound: number;
};

/** A walk that waits for its round. */
type Walk = {
  readonly target: PeerRef;
  /** The peers that lead from this one to the target, which is the last. */
  readonly way: readonly PeerId[];
  readonly depth: number;
  /** For how many further rounds of gossip other peers are told of the target. */
  readonly rounds: number;
};

/** Maximum number of walks that wait for their round; more have the same effect as a few. */
const WALK_COUNT_MAX = 32;

/** Maximum number of peers for which the depth of a walk is remembered while a link is made for a merge. */
const DEPTH_COUNT_MAX = 256;

/** No second walk is started for a target before this time has passed. */
const SEEN_MS = 5_000;

/** A merge is over when it has moved no pointer for this time. */
const QUIET_MS = 3_000;

/** Initial depth of a walk for a peer that was found or has said hello. `askForPlace` begins at 0. */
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

/**
 * Makes one ring of two, or of one that winds around the circle twice. `Merger` decides when to begin.
 *
 * A **walk** looks up the place of a peer, its **target**, on a ring that may not know it. Suppose that one ring has
 * peers at 10 and 30, the other has peers at 20 and 40, and the target is 20:
 *
 * 1. `ring.mergeLookup` travels on the first ring until it reaches 10, which has the target before its successor.
 * 2. The peer at 10 links to the target, and offers to follow it with `ring.fix`.
 * 3. It also tells the target with `ring.tryMerge` that it stands between 10 and 30.
 * 4. The target looks up 30 on its own ring, and finds it before 40. So the walk goes on, hand over hand, until it
 *    meets pointers that are right already.
 *
 * The **depth** of a walk counts its changes from ring to ring. Once the depth proves that there is a second ring,
 * gossip (`ring.mergeHint`) starts further walks elsewhere, so that large rings merge in parallel.
 *
 * Invariants:
 *
 * 1. No pointer is set to what a third peer says, because the named peer may be gone. `pred` moves only on that
 *    peer's own `ring.fix`, and `succ` only on the answer to one. This differs from the source.
 * 2. A walk for a peer that is in its place ends at its predecessor, and changes nothing.
 * 3. The work is bounded: a lookup passes at most `HOPS_MAX` peers, and a peer starts at most `walksPerRound` walks
 *    in a round, and takes up gossip once in a merge.
 *
 * (Shafaat, Ghodsi and Haridi, "Handling network partitions and mergers in structured overlay networks", 2007,
 * algorithms 2 and 3.)
 */
export class MergeWalker {
  readonly #parts: RingParts;
  readonly #router: RingRouter;
  readonly #config: WalkConfig;
  readonly #waiting: Walk[] = [];
  /** How many more walks may start in this round. */
  #walksLeft: number;
  /** When a walk was last requested for each recent target. */
  readonly #seen = new Map<PeerId, number>();
  /** The depth of the walks that wait for links to these peers. */
  readonly #depths = new Map<PeerId, number>();
  /** Whether this peer has told others of the merge under way, or was told of it. */
  #hasGossiped = false;
  #mergingWith: PeerRef | null = null;
  #mergingSinceMs = 0;
  /** When a walk last moved a pointer here. */
  #movedMs = 0;
  /** The pointers that walks have moved here since the last merge ended. */
  #movedCount = 0;

  constructor(parts: RingParts, router: RingRouter, config: WalkConfig) {
    this.#parts = parts;
    this.#router = router;
    this.#config = config;
    this.#walksLeft = config.walksPerRound;
  }

  /** The peer of another ring that a merge under way began with, and since when. */
  get merging(): { readonly with: PeerRef; readonly sinceMs: number } | null {
    if (!this.#mergingWith) return null;
    return { with: this.#mergingWith, sinceMs: this.#mergingSinceMs };
  }

  /** Starts the walks for a linked peer that may be on another ring. */
  meet(target: PeerRef, out: RingOut): void {
    this.#enqueue({ target, way: [target.peer], depth: FOUND_DEPTH, rounds: 0 }, out);
  }

  /** Begins a new round, with a new budget of walks. */
  onRound(out: RingOut): void {
    this.#walksLeft = this.#config.walksPerRound;
    for (const [peer, seenMs] of this.#seen) {
      if (out.now - seenMs >= SEEN_MS) this.#seen.delete(peer);
    }

    while (this.#walksLeft > 0 && this.#waiting.length > 0) this.#startNextWalk(out);

    const isBusy = this.#seen.size > 0 || this.#waiting.length > 0;
    if (isBusy) out.setTimer('ring.walk', this.#config.roundMs);
  }

  onLookup(message: RingMergeLookup, out: RingOut): void {
    // The reversed trail is used as the way to the target, so it must begin there.
    if (message.trail[0] === message.target.peer) this.#lookUp(message, out);
    else out.count('ring.strangeMergeLookup');
  }

  /** The link to a target that stands next to this peer is open: steps 2 and 3 of a walk. */
  onLinked(target: PeerRef, out: RingOut): void {
    const { state } = this.#parts;
    const { self, succ, pred } = state;
    const depth = this.#depths.get(target.peer) ?? 0;
    this.#depths.delete(target.peer);
    if (!this.#isMember) {
      out.count('ring.mergeTooLate');
      return;
    }

    // The neighbours may have changed while the link was made. If another peer has come between, neither case
    // applies, and the walk continues from that peer.
    if (inOpenOpen(target.position, self.position, succ.position)) {
      this.#noteMovedPointer(target, depth, out);
      sendFix(this.#parts, target, null, out);

      // A ring of one has no further peer that the target could look up.
      if (state.isSelf(succ)) return;
      out.send(target.peer, { type: 'ring.tryMerge', cpred: self, csucc: succ, depth: depth + 1 });
    } else if (inOpenOpen(target.position, pred.position, self.position)) {
      // The target must send the `ring.fix` itself (invariant 1). This message makes it do so.
      this.#noteMovedPointer(target, depth, out);
      out.send(target.peer, { type: 'ring.tryMerge', cpred: pred, csucc: self, depth: depth + 1 });
    }
  }

  /** This peer stands between `cpred` and `csucc` on the sender's ring: step 4 of a walk. */
  onTryMerge(from: PeerId, { cpred, csucc, depth }: RingTryMerge, out: RingOut): void {
    if (!this.#isMember) {
      out.count('ring.mergeNotMember');
      return;
    }

    for (const target of [csucc, cpred]) {
      if (target.peer === from) continue; // The sender has found its place next to this peer already.
      const trail = [target.peer, from];
      this.#lookUp({ type: 'ring.mergeLookup', target, via: [], trail, depth }, out);
    }

    // A sender before this peer has offered to follow it. If the sender comes after it, that is this peer's part.
    const { self, succ } = this.#parts.state;
    const isCloserSucc =
      csucc.peer === from && inOpenOpen(csucc.position, self.position, succ.position);
    if (!isCloserSucc) return;

    this.#noteMovedPointer(csucc, depth, out);
    sendFix(this.#parts, csucc, null, out);
  }

  /** Gossip tells of a merge: this peer starts walks of its own, and passes the news on. */
  onHint(from: PeerId, { target, way, rounds }: RingMergeHint, out: RingOut): void {
    const leadsToTarget = way[0] === from && way.at(-1) === target.peer;
    if (!leadsToTarget) {
      out.count('ring.strangeHint');
      return;
    }

    // This peer's part of the circle is being walked already.
    if (this.#hasGossiped) {
      out.count('ring.hintKnown');
      return;
    }

    this.#hasGossiped = true;
    out.setTimer('ring.quiet', QUIET_MS);
    // The depth is past `GOSSIP_DEPTH`, so that this walk does not begin a second wave of gossip.
    this.#enqueue({ target, way, depth: GOSSIP_DEPTH + 1, rounds }, out);
  }

  /** Ends the merge if no pointer has moved for `QUIET_MS`. No message announces the end of a merge. */
  onQuiet(out: RingOut): void {
    const restMs = this.#movedMs + QUIET_MS - out.now;
    if (restMs > 0) {
      out.setTimer('ring.quiet', restMs);
      return;
    }

    const first = this.#mergingWith;
    const pointerCount = this.#movedCount;
    this.#hasGossiped = false;
    this.#depths.clear();
    this.#movedCount = 0;
    this.#mergingWith = null;

    // A peer that has only heard gossip has reported no start.
    if (!first) return;
    const forMs = this.#movedMs - this.#mergingSinceMs;
    out.emit({ type: 'ring.merged', with: first, pointerCount, forMs });
  }

  get #isMember(): boolean {
    return this.#parts.state.standing === 'member';
  }

  /** Starts the walk as soon as the budget of a round allows. */
  #enqueue(walk: Walk, out: RingOut): void {
    if (!this.#isMember) {
      out.count('ring.mergeNotMember');
      return;
    }
    if (this.#parts.state.isSelf(walk.target)) {
      out.count('ring.mergeKnown');
      return;
    }

    // One meeting can be reported several times, for example as a found peer and by its hello.
    const seenMs = this.#seen.get(walk.target.peer) ?? -Infinity;
    if (out.now - seenMs < SEEN_MS) {
      out.count('ring.walkKnown');
      return;
    }
    this.#seen.set(walk.target.peer, out.now);

    if (this.#waiting.length >= WALK_COUNT_MAX) {
      out.count('ring.walkRefused');
      return;
    }
    this.#waiting.push(walk);
    if (this.#walksLeft > 0) this.#startNextWalk(out);
  }

  /** Looks up the next target on this ring, and has this peer looked up on the target's ring. */
  #startNextWalk(out: RingOut): void {
    const walk = this.#waiting.shift();
    const firstHop = walk?.way[0];
    if (!walk || firstHop === undefined || !this.#isMember) return;

    const isFirstOfRound = this.#walksLeft === this.#config.walksPerRound;
    if (isFirstOfRound) out.setTimer('ring.walk', this.#config.roundMs);
    this.#walksLeft -= 1;

    const { target, way, depth, rounds } = walk;
    const trail = [...way].reverse();
    this.#lookUp({ type: 'ring.mergeLookup', target, via: [], trail, depth }, out);

    if (isUsable(this.#parts, firstHop)) {
      const { self } = this.#parts.state;
      out.send(firstHop, {
        type: 'ring.mergeLookup',
        target: self,
        via: way.slice(1),
        trail: [self.peer],
        depth,
      });
    }

    if (rounds > 0) this.#gossip(walk, out);
  }

  /** Step 1 of a walk: ends the lookup here if the target stands next to this peer, and passes it on otherwise. */
  #lookUp(message: RingMergeLookup, out: RingOut): void {
    const { state, way } = this.#parts;
    const { self, succ, pred } = state;
    const { target, via } = message;

    // The lookup is still on its way to the ring on which it is to search.
    if (via.length > 0) {
      this.#passOn(via[0] ?? null, message, out);
      return;
    }
    if (!this.#isMember) {
      out.count('ring.mergeNotMember');
      return;
    }

    // The target is in its place (invariant 2).
    if (state.isSelf(target) || isSamePeer(target, succ)) {
      out.count('ring.mergeKnown');
      return;
    }

    if (inOpenOpen(target.position, self.position, succ.position)) {
      this.#reachCloserSucc(message, out);
    } else if (inOpenOpen(target.position, pred.position, self.position)) {
      // A target that follows this peer already announces itself with its own `ring.fix`.
      if (state.predList.has(target.peer)) out.count('ring.mergeKnown');
      else this.#linkToTarget(message, out);
    } else if (target.position === self.position || target.position === succ.position) {
      // Two peers have the same position, so the target has no place here until one of them moves.
      out.count('ring.positionTaken');
    } else {
      // The lookup must reach the peer before the target. At the target itself it would end without effect.
      const next = way.nextHop(target.position, [target.peer]);
      this.#passOn(next ?? succ.peer, message, out);
    }
  }

  /** The target stands between this peer and its successor, so this peer should follow it. That needs a link. */
  #reachCloserSucc(message: RingMergeLookup, out: RingOut): void {
    const { state, connector } = this.#parts;
    const { self, succ } = state;
    const { target, trail, depth } = message;

    // At depth 0 the target only asks for its place. If no link to it can be made, hints at least tell it and the
    // successor where their ranges begin. A merge needs the link itself, and one that failed during the partition
    // may work now.
    if (depth === 0 && connector.hasFailed(target.peer)) {
      this.#router.answer(trail, { type: 'ring.predHint', pred: self, succ });
      if (isUsable(this.#parts, succ.peer)) {
        out.send(succ.peer, { type: 'ring.predHint', pred: target, succ: null });
      }
      if (connector.isPaused(target.peer, out.now)) return;
    }

    this.#linkToTarget(message, out);
  }

  /** Makes a link to the target, back along the lookup's trail. `onLinked` continues the walk. */
  #linkToTarget({ target, trail, depth }: RingMergeLookup, out: RingOut): void {
    remember(this.#depths, target.peer, depth, DEPTH_COUNT_MAX);
    const isOpen = this.#parts.connector.want(target, 'merge', [...trail].reverse(), out);
    if (isOpen) this.onLinked(target, out);
  }

  /** Sends a lookup to its next hop. A lookup that has no way on is dropped, and not repeated. */
  #passOn(next: PeerId | null, message: RingMergeLookup, out: RingOut): void {
    if (next === null || !isUsable(this.#parts, next) || message.trail.length >= HOPS_MAX) {
      out.count('ring.mergeLookupLost');
      return;
    }

    const { self } = this.#parts.state;
    const via = message.via[0] === next ? message.via.slice(1) : [];
    out.send(next, { ...message, via, trail: [...message.trail, self.peer] });
  }

  /** A walk is about to make `ref` a neighbour. If that proves a second ring, begins the gossip and the report. */
  #noteMovedPointer(ref: PeerRef, depth: number, out: RingOut): void {
    this.#movedMs = out.now;
    this.#movedCount += 1;

    // A peer that was merely suspected wrongly has no ring of its own.
    if (depth < GOSSIP_DEPTH) return;

    if (!this.#hasGossiped) {
      this.#hasGossiped = true;
      out.setTimer('ring.quiet', QUIET_MS);

      // Only the peer that first has the proof begins the gossip. Each round doubles the peers that know, until a
      // share of the ring does. A small ring needs none.
      const rounds = Math.ceil(Math.log2(this.#parts.state.sizeEstimate)) - SPARSENESS_LOG2;
      if (depth === GOSSIP_DEPTH && rounds > 0) {
        this.#gossip({ target: ref, way: [ref.peer], rounds }, out);
      }
    }

    if (this.#mergingWith) return;
    this.#mergingWith = ref;
    this.#mergingSinceMs = out.now;
    out.emit({ type: 'ring.mergeStarted', with: ref });
    out.setTimer('ring.quiet', QUIET_MS);
  }

  /** Tells `fanOut` random successors and fingers of the target, and of the way to it through this peer. */
  #gossip({ target, way, rounds }: Omit<Walk, 'depth'>, out: RingOut): void {
    const { state, shortcuts } = this.#parts;
    const known = new Set<PeerId>();
    for (const ref of [...state.successors, ...shortcuts()]) {
      if (ref.peer !== target.peer && isUsable(this.#parts, ref.peer)) known.add(ref.peer);
    }

    const others = [...known];
    for (let i = 0; i < this.#config.fanOut && others.length > 0; i++) {
      const [peer] = others.splice(Math.floor(out.random() * others.length), 1);
      // The way grows by one peer in each round, and must fit into a message.
      if (peer === undefined || way.length >= HOPS_MAX - 1) return;
      out.send(peer, {
        type: 'ring.mergeHint',
        target,
        way: [state.self.peer, ...way],
        rounds: rounds - 1,
      });
    }
  }
}
