import { remember, type LinkOutbox, type PeerId } from '../../../kernel/machine.ts';
import type { LinkMessage } from '../../../ring/link-message.ts';
import type { LinkEvent } from '../../../ring/link-table.ts';
import type { Lineage } from '../../views/view.ts';
import type { LineageParts } from '../lineage-contract.ts';
import type { LineageKin } from '../lineage-message.ts';

type Out = LinkOutbox<LineageKin | LinkMessage, LinkEvent>;

/** Minimum interval between introductions of one peer, and between attempts to link to one. */
const AGAIN_MS = 2_000;

const PEER_COUNT_MAX = 64;

/**
 * Introduces peers of a blocked network to each other. Each of them may have met only peers of another network of the
 * same name, and founded a ring of one: a store that a page has set aside has no other contacts at all.
 */
export class KinFinder {
  readonly #parts: LineageParts;
  readonly #introducedMs = new Map<PeerId, number>();
  readonly #dialedMs = new Map<PeerId, number>();

  constructor(parts: LineageParts) {
    this.#parts = parts;
  }

  /** Tells `others` that a linked peer has a place in the network `of`. */
  introduce(peer: PeerId, of: Lineage, others: Iterable<PeerId>, out: Out): void {
    if (!isDue(this.#introducedMs, peer, out.now)) return;
    const way = [this.#parts.ring.self.peer];
    for (const other of others) out.send(other, { type: 'lineage.kin', of, peer, way });
  }

  /** Passes a neighbour's introduction on to linked peers of that network. */
  passOn({ of, peer, way }: LineageKin, kin: readonly PeerId[], out: Out): void {
    if (way.length !== 1) return out.count('lineage.strangeNews');
    const longer = [this.#parts.ring.self.peer, ...way];
    for (const other of kin) out.send(other, { type: 'lineage.kin', of, peer, way: longer });
  }

  /** A peer of the own network was introduced: the hellos over a link to it merge the two rings, if they are two. */
  onIntroduced({ peer, way }: LineageKin, out: Out): void {
    const { ring, links } = this.#parts;
    const isOnRing = peer === ring.self.peer || ring.successors.some(ref => ref.peer === peer);
    if (isOnRing || !this.#parts.keeper()?.awaited().share) return;
    if (!isDue(this.#dialedMs, peer, out.now)) return;
    if (links.isOpen(peer)) return this.#parts.greet(peer);
    links.connect(peer, { path: way, position: null, incarnation: null }, out);
  }

  onLinkUp(peer: PeerId): void {
    if (this.#dialedMs.delete(peer)) this.#parts.greet(peer);
  }
}

/** Whether enough time has passed for the peer; if so, notes the time. */
function isDue(lastMs: Map<PeerId, number>, peer: PeerId, nowMs: number): boolean {
  if (nowMs - (lastMs.get(peer) ?? -Infinity) < AGAIN_MS) return false;
  remember(lastMs, peer, nowMs, PEER_COUNT_MAX);
  return true;
}
