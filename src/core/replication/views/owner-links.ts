import type { PeerId, PeerRef } from '../../kernel/machine.ts';
import type { Roster } from '../../ring/roster.ts';
import type { PlacementPorts } from '../replica-contract.ts';
import type { ReplicaParts } from '../replica-parts.ts';
import { ownersOf } from './view.ts';

/** The pause before a link that could not be made is tried again. */
const RETRY_MS = 10_000;

/** In a larger ring only members link to the owners: a browser allows a page about 500 connections. */
const LINKED_RING_SIZE_MAX = 160;

/**
 * In compact placement, keeps links to the owners: a call then takes no detour, and the senior hears every goodbye.
 *
 * Otherwise keeps links to the other owners of this peer's slots while the network has few members. One browser may then hold
 * half of a slot, and the remaining owners go on only if its goodbye or its silence reaches them over a link. The ring
 * alone does not link them when many guests stand in between. The failure detector watches these owners as closely as
 * ring neighbours, because the slot is blocked until their silence is noticed.
 */
export class OwnerLinks {
  readonly #parts: ReplicaParts;
  readonly #roster: Roster;
  readonly #connect: (ref: PeerRef) => void;
  /** The peers to keep links to, each with the time before which it is not dialed again. */
  #wanted = new Map<PeerId, number>();
  #owners = new Set<PeerId>();

  constructor(parts: ReplicaParts, { roster, connect }: PlacementPorts) {
    this.#parts = parts;
    this.#roster = roster;
    this.#connect = connect;
  }

  /** The owners of this peer's slots in compact placement or among few members; otherwise none. */
  get owners(): ReadonlySet<PeerId> {
    return this.#owners;
  }

  needs(peer: PeerId): boolean {
    return this.#wanted.has(peer);
  }

  advance(nowMs: number): void {
    const { slots, placement, post, ring, lastWords } = this.#parts;
    const { candidates, own } = this.#roster;
    const members = [own, ...candidates].filter(({ traits }) => traits.role === 'member');
    const isFew = new Set(members.map(({ traits }) => traits.browser)).size <= placement.degree;
    const former = this.#wanted;
    this.#wanted = new Map();
    this.#owners = new Set();
    const isCompact = this.#roster.placement === 'compact';
    if (!isFew && !isCompact) return;
    const isMember = own.traits.role === 'member' || own.traits.role === 'always-on';
    const linksToAll = isCompact && (isMember || ring.sizeEstimate <= LINKED_RING_SIZE_MAX);
    const all = slots.alike();
    this.#owners = ownersOf(all.filter(({ cellCount }) => cellCount > 0));
    const linked = linksToAll ? ownersOf(all) : this.#owners;
    if (ring.standing !== 'member') return;
    for (const { ref } of candidates) {
      if (!linked.has(ref.peer)) continue;
      // A dial costs much processor time, just when the cells of an owner that has said goodbye must move quickly.
      const hasLeft = isCompact && lastWords.hasEnded(ref.peer, ref.incarnation);
      const nextMs = former.get(ref.peer) ?? 0;
      const isDue = nextMs <= nowMs && post.isGone(ref.peer) && !hasLeft;
      this.#wanted.set(ref.peer, isDue ? nowMs + RETRY_MS : nextMs);
      if (isDue) this.#connect(ref);
    }
  }
}
