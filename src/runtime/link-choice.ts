import type { PeerId } from '../core/kernel/machine.ts';

/** `rank`: the number that the peer with the smaller id has given the link, so both ends know it. */
export type Candidate = {
  readonly incarnation: number;
  readonly rank: number;
  readonly isTunnel: boolean;
};

/**
 * Chooses the link on which a peer sends to each other peer. Both ends choose alike, in whichever order links open.
 *
 * Invariants:
 * 1. Of two direct links, or two tunnels, the one with the higher rank is kept.
 * 2. A new direct link replaces a tunnel, because its greeting has just proved it.
 * 3. A new tunnel only stands in for a direct link. That link stays open, and resumes when it answers a probe.
 */
export class LinkChoice<Entry extends Candidate> {
  readonly #current = new Map<PeerId, Entry>();
  readonly #silent = new Map<PeerId, Entry>();

  get current(): ReadonlyMap<PeerId, Entry> {
    return this.#current;
  }

  /** Adds a link to the same run as the known ones, or a later run. Returns the links to close, and the one to probe. */
  add(peer: PeerId, entry: Entry): { readonly replaced: Entry[]; readonly probed?: Entry } {
    const known = this.#current.get(peer);
    if (known?.incarnation !== entry.incarnation || (known.isTunnel && !entry.isTunnel)) {
      const replaced = this.take(peer);
      this.#current.set(peer, entry);
      return { replaced };
    }
    if (known.isTunnel === entry.isTunnel && known.rank > entry.rank) return { replaced: [entry] };
    this.#current.set(peer, entry);
    if (known.isTunnel === entry.isTunnel) return { replaced: [known] };
    this.#silent.set(peer, known);
    return { replaced: [], probed: known };
  }

  /** The link has answered its probe. Returns the tunnel that no longer stands in for it, if there is one. */
  resume(peer: PeerId, entry: Entry): Entry | undefined {
    if (this.#silent.get(peer) !== entry) return undefined;
    const [tunnel] = this.take(peer);
    this.#current.set(peer, entry);
    return tunnel;
  }

  /** The link has ended. If it stood in for another one, that one is current again. */
  remove(peer: PeerId, entry: Entry): void {
    const [first, ...others] = this.take(peer).filter(one => one !== entry);
    if (first) this.#current.set(peer, first);
    if (others[0]) this.#silent.set(peer, others[0]);
  }

  /** Removes the links to a peer, and returns them, the current one first. */
  take(peer: PeerId): Entry[] {
    const entries = [this.#current.get(peer), this.#silent.get(peer)];
    this.#current.delete(peer);
    this.#silent.delete(peer);
    return entries.filter(entry => entry !== undefined);
  }
}
