import { distance, inOpenClosed, inOpenOpen, type Id } from '../kernel/identifier.ts';
import type { Outbox, PeerId, PeerRef } from '../kernel/machine.ts';
import type { FailureDetector } from '../ring/failure-detector.ts';
import type { LinkTable } from '../ring/link-table.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { BadFinger } from './finger-message.ts';
import { FINGER_CONFIG } from './finger-table.ts';
import { levelWidths } from './ideals.ts';
import { chooseHop } from './next-hop.ts';
import type { Forward } from './routing-message.ts';

/** Peers to route by besides the neighbours. */
export interface Shortcuts {
  /** Distant peers that links are kept to. */
  known(): Iterable<PeerRef>;
  /** The ideal identifier that the peer is a finger for; null when it is none. */
  idealOf(peer: PeerId): Id | null;
  /** `from` sent a message to this peer as its finger for `ideal`. */
  onUsed(from: PeerId, ideal: Id, out: Outbox<BadFinger, never>): void;
}

/** What a peer knows about the ways that lead on from it. */
export type SearchParts = {
  readonly ring: RingState;
  readonly links: LinkTable;
  readonly detector: FailureDetector;
  readonly shortcuts: Shortcuts;
  /** Whether the peer is a hidden page, which may stop at any moment. */
  readonly isHidden?: (peer: PeerId) => boolean;
  /** The arity of the fingers. */
  readonly arity?: number;
};

/** The next hop of a message, with the fields that it is sent with. */
type Step = { readonly peer: PeerId; readonly root: PeerId | null; readonly ideal: Id | null };

/**
 * Chooses the next hop of a message that is not for this peer. On a perfect ring, the successor of the last peer
 * before the key owns that key. But the owner may be in a branch, of which that last peer knows nothing. So the
 * search has two phases. (Mejías and Van Roy 2008.)
 *
 * 1. **Towards the key.** The message goes to ever nearer peers before its key. The last of them, the **root**, names
 *    itself in the message, and sends it to its successor. Usually that is the owner.
 * 2. **Behind the key.** Otherwise the message steps back from follower to follower, towards the key. Where a branch
 *    ends without the owner, the message returns the way it came, one peer at a time, and tries what is left there.
 *    When it is back at the root, the root tries its other ways, such as its next successor.
 *
 * Invariants:
 *
 * 1. Every hop is over an open link, to a peer that is not suspected.
 * 2. The search needs no state at the peers. The message's trail lists the whole walk, and so says which peers were
 *    tried, and from which peer the message first came to each.
 * 3. Within a phase, a step leads to a peer that was not tried, or back to the one that the message first came from.
 *    So the search does not go in circles. `Router` also bounds its length.
 */
export class PathSearch {
  readonly #parts: SearchParts;
  readonly #ring: RingState;
  readonly #config: { readonly prefersNear: boolean };
  readonly #arity: number;
  readonly #widths: readonly number[];

  constructor(parts: SearchParts, config: { readonly prefersNear: boolean }) {
    this.#parts = parts;
    this.#ring = parts.ring;
    this.#config = config;
    this.#arity = parts.arity ?? FINGER_CONFIG.arity;
    this.#widths = levelWidths(this.#arity);
  }

  /** Whether messages to this peer are likely to arrive. */
  isUsable(peer: PeerId): boolean {
    const { links, detector } = this.#parts;
    return links.isOpen(peer) && !detector.isSuspected(peer);
  }

  /**
   * The next step of a message; null if there is none. `avoid` lists the first hops that earlier tries of a request
   * have taken without an answer. They are used only if there is no other way.
   */
  choose(message: Forward<unknown>, avoid: readonly PeerId[]): Step | null {
    const { only, root } = message;
    // A message for one peer needs no search if there is a link to that peer.
    if (only !== null && this.isUsable(only)) return { peer: only, root, ideal: null };

    const isBehindKey = root !== null && root !== this.#ring.self.peer;
    const step = isBehindKey
      ? this.#searchBehindKey(message, root)
      : this.#approachKey(message, avoid);
    return step ?? this.#reenterRing(message, avoid);
  }

  /** The best linked peer before or at `key`, leaving out those that were tried; null if there is none. */
  nextHop(key: Id, tried: readonly PeerId[]): PeerId | null {
    const { self, succ } = this.#ring;
    const { detector, isHidden } = this.#parts;
    const { prefersNear } = this.#config;
    const hop = chooseHop(this.#knownPeers(), {
      self,
      key,
      widths: this.#widths,
      arity: this.#arity,
      reach: distance(self.position, succ.position),
      isUsable: ({ peer }) => this.isUsable(peer) && !tried.includes(peer),
      roundTripMs: ({ peer }) => (prefersNear ? detector.roundTripMs(peer) : null),
    });
    if (!hop) return null;

    // A hidden page may stop with the message in it. It is taken only if it owns the key, or if all others are
    // hidden too.
    if (!isHidden?.(hop.peer) || hop.position === key) return hop.peer;
    const other = this.nextHop(key, [...tried, hop.peer]);
    return other === null || isHidden(other) ? hop.peer : other;
  }

  /** Phase 1. It also continues a message that has returned to this peer as its root. */
  #approachKey({ key, root, trail }: Forward<unknown>, avoid: readonly PeerId[]): Step | null {
    const { self, succ } = this.#ring;
    const hasReturned = root !== null;

    // The successor should own the key, so this peer becomes the root.
    if (!hasReturned && inOpenClosed(key, self.position, succ.position)) {
      const next = this.#successorBeyond(key, trail, avoid);
      if (next !== null) return stepTo(next, self.peer);
    }

    // The usual hop, to a peer that is nearer to the key. `ideal` lets a finger check that it is still the right one.
    const fresh = avoid.length === 0 ? null : this.nextHop(key, [...trail, ...avoid]);
    const ahead = fresh ?? this.nextHop(key, trail);
    if (ahead !== null) {
      return { peer: ahead, root: null, ideal: this.#parts.shortcuts.idealOf(ahead) };
    }

    // No peer in reach is nearer to the key, but a peer behind the key may reach its owner. For a message that has
    // returned from there, the remaining successors are the last chance.
    const beyond = this.#successorBeyond(key, trail, avoid);
    if (beyond !== null || hasReturned) return stepTo(beyond, self.peer);

    // No successor helps either. This peer's own followers are tried, and then the message goes back one hop.
    const follower = this.#followerTowards(key, trail);
    if (follower !== null) return stepTo(follower, self.peer);
    return stepTo(this.#cameFrom(trail), null);
  }

  /** Phase 2. */
  #searchBehindKey({ key, only, trail }: Forward<unknown>, root: PeerId): Step | null {
    // Only the walk since the root counts as tried. The peers of phase 1 have not been asked for their followers.
    const walk = trail.slice(Math.max(0, trail.lastIndexOf(root)));
    const follower = this.#followerTowards(key, walk);
    if (follower !== null) return stepTo(follower, root);

    // The one peer that a message is for may follow a peer further on, and have a link to that one only.
    const { peer: succ } = this.#ring.succ;
    if (only !== null && !walk.includes(succ) && this.isUsable(succ)) return stepTo(succ, root);

    return stepTo(this.#cameFrom(walk), root);
  }

  /** A peer that has left the ring has no valid pointers. It gives its own messages to any peer that it is linked to. */
  #reenterRing({ trail }: Forward<unknown>, avoid: readonly PeerId[]): Step | null {
    if (this.#ring.standing !== 'handedOver' || trail.length > 0) return null;

    const peers = [...this.#parts.links.openLinks.keys()].filter(peer => this.isUsable(peer));
    const fresh = peers.find(peer => !avoid.includes(peer));
    return stepTo(fresh ?? peers[0] ?? null, null);
  }

  /**
   * The first successor at or after the key that was not tried, and one of `avoid` only if there is no other.
   * If the successor does not answer, or reaches no other peer, the one after it is most likely to know.
   */
  #successorBeyond(key: Id, tried: readonly PeerId[], avoid: readonly PeerId[]): PeerId | null {
    const { self, successors } = this.#ring;
    const keyDistance = distance(self.position, key);
    let avoided: PeerId | null = null;
    for (const { peer, position } of successors) {
      if (distance(self.position, position) < keyDistance) continue;
      if (tried.includes(peer) || !this.isUsable(peer)) continue;
      if (!avoid.includes(peer)) return peer;
      avoided ??= peer;
    }
    return avoided;
  }

  /** Of the predecessor and the followers between the key and this peer, the untried one that is nearest to the key. */
  #followerTowards(key: Id, tried: readonly PeerId[]): PeerId | null {
    const { self, pred, predList } = this.#ring;
    let nearest: PeerRef | null = null;
    for (const ref of [pred, ...predList.values()]) {
      if (ref.peer === self.peer || tried.includes(ref.peer) || !this.isUsable(ref.peer)) continue;
      if (ref.position !== key && !inOpenOpen(ref.position, key, self.position)) continue;
      if (!nearest || distance(key, ref.position) < distance(key, nearest.position)) nearest = ref;
    }
    return nearest?.peer ?? null;
  }

  /** The peer from which the message first came to this one; null if the walk began here, or that peer is lost. */
  #cameFrom(trail: readonly PeerId[]): PeerId | null {
    const firstVisit = trail.indexOf(this.#ring.self.peer);
    if (firstVisit === 0) return null;

    // On its first visit, the trail does not name this peer yet.
    const sender = firstVisit < 0 ? trail.at(-1) : trail[firstVisit - 1];
    return sender !== undefined && this.isUsable(sender) ? sender : null;
  }

  *#knownPeers(): Iterable<PeerRef> {
    yield* this.#ring.successors;
    yield* this.#ring.predList.values();
    yield* this.#parts.shortcuts.known();
  }
}

function stepTo(peer: PeerId | null, root: PeerId | null): Step | null {
  return peer === null ? null : { peer, root, ideal: null };
}
