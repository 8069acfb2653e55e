import { remember, type PeerId } from '../kernel/machine.ts';
import type { TransactionParts } from './transaction-contract.ts';

const PEER_COUNT_MAX = 1_024;

/**
 * The owners from which this peer expects no vote. The failure detector alone does not name them: it watches only
 * links, and forgets a peer that has certainly ended. That peer stays an owner for seconds, in case it returns.
 *
 * A mistake costs a commit one more round trip, and the owner's next vote corrects it.
 */
export class Absentees {
  readonly #parts: TransactionParts;
  /** Owners that have let the time for a vote pass, and have not voted since. */
  readonly #missed = new Map<PeerId, true>();
  /** The ended runs of owners that have voted since: they are back, in a run that is not known here. */
  readonly #outlived = new Map<PeerId, number>();

  constructor(parts: TransactionParts) {
    this.#parts = parts;
  }

  has(peer: PeerId): boolean {
    const { post, replicas } = this.#parts;
    if (peer === replicas.ring.self.peer || !post.isGone(peer)) return false;
    if (post.isSuspected(peer) || this.#missed.has(peer)) return true;
    const run = this.#endedRun(peer);
    return run !== null && run !== this.#outlived.get(peer);
  }

  onMissed(peer: PeerId): void {
    remember(this.#missed, peer, true, PEER_COUNT_MAX);
  }

  onVote(peer: PeerId): void {
    this.#missed.delete(peer);
    const run = this.#parts.post.isGone(peer) ? this.#endedRun(peer) : null;
    if (run !== null) remember(this.#outlived, peer, run, PEER_COUNT_MAX);
  }

  /** The peer's latest known run, if that has ended for certain. */
  #endedRun(peer: PeerId): number | null {
    const { ledger, replicas } = this.#parts;
    const incarnation = ledger.latestRun(peer);
    return replicas.ring.isOver({ ...replicas.ring.self, peer, incarnation }) ? incarnation : null;
  }
}
