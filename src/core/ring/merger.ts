import { anyOf, type PeerId, type PeerRef } from '../kernel/machine.ts';
import { MergeWalker } from './merge-walker.ts';
import { PassiveList, type PassivePeer, type ProbeConfig } from './passive-list.ts';
import { askForPlace, isUsable, speaksForItself, type RingParts } from './ring-parts.ts';
import { isSameNetwork, type MergeMessage, type RingHello } from './ring-message.ts';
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

/** Maximum number of requested merges that wait for the other side's hello. */
const REQUESTED_COUNT_MAX = 64;

/** Probes of a lost peer that also try a first contact: each costs the bootstrap and a connection. */
const CONTACT_PROBES_MAX = 8;

/**
 * Finds other rings of this network, and decides when to merge with them. After a partition, each side repairs
 * itself into a ring of its own. Both rings are then in order, so stabilization would never join them again.
 *
 * In the usual case:
 *
 * 1. A neighbour or a finger is lost without a goodbye (`onLost`). It goes on the `PassiveList`.
 * 2. This peer **probes** it: it tries to link to it, at growing intervals.
 * 3. The partition ends, and the peer answers (`onFound`).
 * 4. `MergeWalker` starts two **walks**. One looks up that peer's place on this ring, and the other this peer's
 *    place on that ring. From those two places the rings are joined, pair of neighbours by pair of neighbours.
 *
 * Rings can also meet without a lost peer. Then `ring.hello` tells each side the other's position and network. It is
 * sent at every first contact, at the application's request (`merge`), and by the **patrol**, in which some peer of
 * the ring looks for strangers every ten seconds.
 *
 * Invariants:
 *
 * 1. Only rings of one network merge. A hello from another network is reported as `ring.otherLineage`.
 * 2. A false alarm is harmless. Walks for a peer that is in its place on this ring cost some messages, and change
 *    nothing. So this class need not know whether there really is a second ring.
 * 3. A lost peer is searched for until it is back, its run is known to be over, or too many others were lost since.
 * 4. Without `isAutomatic`, this peer probes and starts walks only at the application's request. It still takes
 *    part in the walks of others.
 *
 * (Shafaat, Ghodsi and Haridi, "Handling network partitions and mergers in structured overlay networks", 2007.)
 */
export class Merger {
  readonly #parts: RingParts;
  readonly #config: MergeConfig;
  readonly #passive: PassiveList;
  readonly #walker: MergeWalker;
  /** Peers that a merge was requested with, until their hello tells which network they are of. */
  readonly #requested = new Set<PeerId>();
  /** Whether the automatic search has started: the patrol, and the probes of all lost peers. */
  #isSearching = false;

  constructor(parts: RingParts, router: RingRouter, config: MergeConfig) {
    this.#parts = parts;
    this.#config = config;
    this.#passive = new PassiveList(config);
    this.#walker = new MergeWalker(parts, router, config);
  }

  /** Peers that were lost and may come back, the longest lost first. */
  get passive(): readonly PassivePeer[] {
    return this.#passive.peers;
  }

  /** The peer of another ring that a merge under way began with, and since when. */
  get merging(): MergeWalker['merging'] {
    return this.#walker.merging;
  }

  /** Called when this peer has a place: starts to patrol and to search for lost peers. */
  start(out: RingOut): void {
    // Only an automatic merger searches by itself (invariant 4). A run gets its place once, so `#isSearching` is only
    // a guard: a second call would restart the patrol's timer.
    if (!this.#config.isAutomatic || this.#isSearching) return;

    this.#isSearching = true;
    this.#schedulePatrol(out);
    this.#scheduleProbe(out);
  }

  /** `ref` was a neighbour or a finger, and is lost without a goodbye. It may be on the other side of a partition. */
  onLost(ref: PeerRef, out: RingOut): void {
    if (this.#parts.state.isSelf(ref)) return;

    this.#passive.add(ref, { isWanted: false }, out);
    this.#scheduleProbe(out);
  }

  /**
   * Called for any lost peer, neighbour or not. If it was found only just before, the search for it goes on: while a
   * network is half broken, a link can open and end again before any walk has used it.
   */
  onLinkLost(peer: PeerId, incarnation: number, out: RingOut): void {
    const isLostAgain = this.#passive.loseAgain(peer, incarnation, out);
    if (isLostAgain) this.#scheduleProbe(out);
  }

  /** This run of the peer is over for certain: stops searching for it. */
  onOver(peer: PeerId, incarnation: number): void {
    this.#passive.forget(peer, incarnation);
  }

  /** A peer has a new link, or speaks again. If it was lost, walks find out whether it is still on this ring. */
  onFound(peer: PeerId, incarnation: number, out: RingOut): void {
    const lost = this.#passive.find(peer, out.now);
    if (!lost) return;

    // A peer that the application has named may be of any network. A lost neighbour is known to be of this one.
    if (lost.isWanted) {
      this.#requestHello(peer, out);
      return;
    }

    // Walks start only for the run that was lost. A new run has no place yet, and joins like any newcomer.
    const isSameRun = lost.ref.incarnation === incarnation;
    if (isSameRun && this.#config.isAutomatic) this.#walker.meet(lost.ref, out);
  }

  /** Merges this ring with the one that `ref` is on, at the application's request. */
  merge(ref: PeerRef, out: RingOut): void {
    const { state, links, connector } = this.#parts;
    if (state.isSelf(ref)) return;

    if (links.isOpen(ref.peer)) {
      this.#requestHello(ref.peer, out);
      return;
    }

    // Without a link, the peer is searched for like a lost one, and `onFound` continues. The first probe is made
    // at once, both over the ring and as a first contact. Only later probes depend on this peer being a member.
    this.#passive.add(ref, { isWanted: true }, out);
    this.#scheduleProbe(out);
    connector.want(ref, 'probe', [], out);
    out.emit({ type: 'ring.probe', peers: [ref.peer] });
  }

  /**
   * A first contact with a peer that may be on another ring. If it is a member, it greets this one too, so no answer
   * is needed. If it is not, it has no ring to merge.
   */
  onFirstContact(peer: PeerId, out: RingOut): void {
    this.greet(peer, { wantsAnswer: false }, out);
  }

  /** Tells `peer` the position and the network of this one. A peer that is no member has nothing to tell. */
  greet(peer: PeerId, { wantsAnswer }: Pick<RingHello, 'wantsAnswer'>, out: RingOut): void {
    const { self: src, terms } = this.#parts.state;
    if (this.#isMember && terms) out.send(peer, { type: 'ring.hello', src, terms, wantsAnswer });
  }

  /** Called when a link that a walk has asked for is open. */
  onLinked(ref: PeerRef, out: RingOut): void {
    this.#walker.onLinked(ref, out);
  }

  onMessage(from: PeerId, message: MergeMessage, out: RingOut): void {
    switch (message.type) {
      case 'ring.hello':
        return this.#onHello(from, message, out);
      case 'ring.mergeLookup':
        return this.#walker.onLookup(message, out);
      case 'ring.tryMerge':
        return this.#walker.onTryMerge(from, message, out);
      case 'ring.mergeHint':
        return this.#walker.onHint(from, message, out);
    }
  }

  onTimer(name: string, out: RingOut): void {
    switch (name) {
      case 'ring.probe':
        return this.#probeLostPeers(out);
      case 'ring.patrol':
        return this.#patrol(out);
      case 'ring.walk':
        return this.#walker.onRound(out);
      case 'ring.quiet':
        return this.#walker.onQuiet(out);
      default:
        return out.count('ring.strangeTimer');
    }
  }

  /** Whether this peer has a place and keeps it. One that is joining, leaving or isolated has no ring to merge. */
  get #isMember(): boolean {
    return this.#parts.state.standing === 'member';
  }

  /**
   * Begins a requested merge. The peer's answer tells its network and its current position. The hello is not repeated.
   * So if one of the two is no member now, the request waits until a hello comes for another reason.
   */
  #requestHello(peer: PeerId, out: RingOut): void {
    // Peers that never answer would stay in the set for ever, so a full set is emptied. A late answer then counts as
    // a hello that was not requested.
    if (this.#requested.size >= REQUESTED_COUNT_MAX) this.#requested.clear();

    this.#requested.add(peer);
    this.greet(peer, { wantsAnswer: true }, out);
  }

  /** Another peer tells where it stands. If it is of this network, it may be on a second ring, so walks start. */
  #onHello(from: PeerId, { src, terms, wantsAnswer }: RingHello, out: RingOut): void {
    const { state } = this.#parts;

    // `src` must be the peer and the run at the other end of this link, because the walks reach it over that link.
    if (!speaksForItself(this.#parts, from, src, out)) return;

    if (!this.#isMember || !state.terms) {
      out.count('ring.mergeNotMember');
      return;
    }

    // The answer asks for no further one, so the exchange ends.
    if (wantsAnswer) this.greet(from, { wantsAnswer: false }, out);
    const wasRequested = this.#requested.delete(from);

    // Two networks have separate histories of their data, so no peer could be on both rings. The lineages of
    // `core/replication` take the event, and decide what becomes of the two.
    if (!isSameNetwork(state.terms, terms)) {
      out.emit({ type: 'ring.otherLineage', with: src, terms });
      return;
    }

    // A requested merge always starts walks. Any other hello does so only if they may be needed, and are allowed.
    if (!wasRequested) {
      // The successor is on this ring already. For any other peer, the walks find that out (invariant 2).
      if (state.succ.peer === from) {
        out.count('ring.mergeKnown');
        return;
      }
      if (!this.#config.isAutomatic) {
        out.count('ring.mergeUnwanted');
        return;
      }
    }

    this.#walker.meet(src, out);
  }

  /** Sets the timer for the next probe, if any is planned. Without the automatic search, only requests count. */
  #scheduleProbe(out: RingOut): void {
    const dueMs = this.#passive.nextMs(this.#isSearching);
    if (dueMs < Infinity) out.setTimer('ring.probe', Math.max(0, dueMs - out.now));
  }

  /** Tries to link to the lost peers that are due: over this ring, and by a first contact. */
  #probeLostPeers(out: RingOut): void {
    const { links, connector } = this.#parts;
    const due = this.#passive.takeDue(this.#isSearching, out);
    for (const { ref } of due) {
      // If the link is open and only silent, the peer's own messages will tell when it works again.
      if (!links.isOpen(ref.peer)) connector.want(ref, 'probe', [], out);
    }

    // No way over this ring may lead to the other one, so the driver is asked for a first contact. That is costly,
    // and most peers that have been lost for long are gone for good. The patrol finds the others. A peer that is no
    // member could not greet the contact.
    const recent = due.filter(({ probeCount }) => probeCount <= CONTACT_PROBES_MAX);
    if (recent.length > 0 && this.#isMember) {
      out.emit({ type: 'ring.probe', peers: recent.map(({ ref }) => ref.peer) });
    }

    this.#scheduleProbe(out);
  }

  #schedulePatrol(out: RingOut): void {
    out.setTimer('ring.patrol', this.#config.patrolMs * (0.5 + out.random()), 'periodic');
  }

  /** Makes three checks for what no lost peer would reveal. */
  #patrol(out: RingOut): void {
    const { state, links, shortcuts } = this.#parts;
    this.#schedulePatrol(out);
    if (!this.#isMember) return;

    // Each of n peers patrols with the chance 1/n, so the cost does not grow with the ring. The chance is drawn
    // only now, because a large ring may have fallen apart since the timer was set.
    const isChosen = out.random() * state.sizeEstimate <= 1;
    if (!isChosen) return;

    // 1. A first contact with any peer may lead to a ring that this one has never known.
    out.emit({ type: 'ring.probe', peers: [] });

    // 2. A ring that winds around the circle twice looks right to every pair of neighbours. It shows when a peer
    // further off than the successor looks this one's place up.
    const known = new Set([...state.successors, ...shortcuts()].map(ref => ref.peer));
    const linked = [...links.openLinks.keys()].filter(
      peer => peer !== state.succ.peer && isUsable(this.#parts, peer),
    );
    const farPeers = linked.filter(peer => known.has(peer));
    const farPeer = anyOf(farPeers, out);
    if (farPeer) askForPlace(this.#parts, farPeer, out);

    // 3. A link that was made over the ring may lead to another ring by now: a partition takes pointers, but not
    // all links. The peer at its other end is not lost, so it is not probed, and no first contact is made with it.
    const strangers = linked.filter(peer => !known.has(peer));
    const stranger = anyOf(strangers, out);
    if (stranger) this.greet(stranger, { wantsAnswer: true }, out);
  }
}
