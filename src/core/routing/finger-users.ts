import { distance, type Id } from '../kernel/identifier.ts';
import type { Outbox, PeerId, PeerRef } from '../kernel/machine.ts';
import type { LinkTable } from '../ring/link-table.ts';
import type { RingState } from '../ring/ring-state.ts';
import type { FingerMessage, UseFinger } from './finger-message.ts';

/** Maximum number of peers that may use this one as a finger: ten times what a ring of a million peers leads to. */
const USER_COUNT_MAX = 512;

/** Changes of the range are reported after this delay, all at once: joins come in bursts. */
const TELL_MS = 500;

/** A user is not corrected again on use before this time: it is handling the correction, or cannot. */
const CORRECT_MS = 5_000;

type User = { readonly ref: PeerRef; readonly ideals: readonly Id[]; toldMs: number };
type Out = Outbox<FingerMessage, never>;

/**
 * Tracks which peers use this one as a finger, and for which ideal identifiers. When the range no longer holds
 * one of these, its user is told which peer may own it: on the change (correction-on-change), and when the user
 * still sends messages by it (correction-on-use). (Ghodsi, "Distributed k-ary System", 2006, section 4.)
 *
 * DKS finds those users by a multicast to the intervals that may hold some, (k − 1)·log_k N of them with log_k
 * N hops each. Here users register themselves, over the link that a finger needs anyway: so a change costs a
 * message to each peer that it concerns, of which there are (k − 1)·log_k N on average, and none to others; in
 * a ring where every peer is in every successor list, mostly none at all. A user whose link is gone cannot be
 * told, but has lost its finger with that link, and knows it.
 */
export class FingerUsers {
  readonly #ring: RingState;
  readonly #links: LinkTable;
  readonly #users = new Map<PeerId, User>();
  #isTelling = false;

  constructor(ring: RingState, links: LinkTable) {
    this.#ring = ring;
    this.#links = links;
  }

  has(peer: PeerId): boolean {
    return this.#users.has(peer);
  }

  get count(): number {
    return this.#users.size;
  }

  /** The users and their positions: as good to route by as this peer's own fingers. */
  *refs(): Iterable<PeerRef> {
    for (const { ref } of this.#users.values()) yield ref;
  }

  remove(peer: PeerId): void {
    this.#users.delete(peer);
  }

  /** Removes users without a link: they register again over a new one. */
  prune(): void {
    for (const peer of this.#users.keys()) if (!this.#links.isOpen(peer)) this.#users.delete(peer);
  }

  /** The caller has checked that the message comes from `src` itself. */
  onUse(from: PeerId, { src, ideals }: UseFinger, out: Out): void {
    const isNew = !this.#users.has(from);
    this.#users.delete(from);
    if (ideals.length === 0) return;
    const user: User = { ref: src, ideals, toldMs: out.now };
    // Beyond the limit a peer is still answered whenever it asks; only changes are not reported to it.
    if (isNew && this.#users.size >= USER_COUNT_MAX) out.count('fingers.tooManyUsers');
    else this.#users.set(from, user);
    // Without a place this peer owns no range to report.
    if (this.#ring.standing !== 'member') return out.count('fingers.notMember');
    this.#correct(from, user, out);
    // Sent after the corrections, because this answer settles the request.
    const { self, pred } = this.#ring;
    out.send(from, { type: 'route.fingerOk', owner: self, from: pred.position });
  }

  /** A message came from `from`, which took this peer for the finger at `ideal`. */
  onUsed(from: PeerId, ideal: Id, out: Out): void {
    if (this.#ring.standing !== 'member' || this.#ring.isResponsible(ideal)) return;
    const user = this.#users.get(from);
    if (user && out.now - user.toldMs < CORRECT_MS) return;
    const better = this.#better(ideal);
    if (!better || better.peer === from) return;
    if (user) user.toldMs = out.now;
    out.count('fingers.correctedOnUse');
    out.send(from, { type: 'route.badFinger', ideal, better });
  }

  /** The range has a new beginning. */
  onRangeChanged(out: Out): void {
    if (this.#isTelling || this.#users.size === 0) return;
    this.#isTelling = true;
    out.setTimer('fingers.tell', TELL_MS * (0.5 + out.random()));
  }

  onTellTimer(out: Out): void {
    this.#isTelling = false;
    if (this.#ring.standing !== 'member') return;
    for (const [peer, user] of this.#users) {
      if (this.#links.isOpen(peer)) this.#correct(peer, user, out);
    }
  }

  /** Sends one message for each better peer: the answer of that peer settles all ideals in its range. */
  #correct(peer: PeerId, user: User, out: Out): void {
    const told = new Set<PeerId>();
    for (const ideal of user.ideals) {
      if (this.#ring.isResponsible(ideal)) continue;
      const better = this.#better(ideal);
      if (!better || better.peer === peer || told.has(better.peer)) continue;
      told.add(better.peer);
      user.toldMs = out.now;
      out.send(peer, { type: 'route.badFinger', ideal, better });
    }
  }

  /** The neighbour next at or after `ideal`, if it is nearer to it than this peer. */
  #better(ideal: Id): PeerRef | null {
    const { self, pred, isPredSuspected, chain, predList, successors } = this.#ring;
    let better: PeerRef | null = null;
    let least = distance(ideal, self.position);
    const consider = (ref: PeerRef) => {
      const far = distance(ideal, ref.position);
      if (far >= least || this.#ring.isGone(ref)) return;
      better = ref;
      least = far;
    };
    if (!isPredSuspected) consider(pred);
    chain.forEach(consider);
    predList.forEach(consider);
    successors.forEach(consider);
    return better;
  }
}
