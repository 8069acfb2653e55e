import type { PeerId } from '../kernel/machine.ts';
import type { TransactionOut, TransactionParts } from './transaction-contract.ts';
import type { SettledOf } from '../replication/locks/settled.ts';

type Told = { readonly floor: number; readonly atMs: number };

/**
 * Tells other peers which transactions of this peer are settled, so that they can forget them. Most learn it from the
 * next transaction; a peer that takes part in none for a while gets a separate message.
 */
export class Forgetting {
  readonly #parts: TransactionParts;
  readonly #floor: () => number;
  /** Peers that may know a transaction of this run, each with the floor it was told: all below are settled. */
  readonly #told = new Map<PeerId, Told>();
  #openCount = 0;

  constructor(parts: TransactionParts, floor: () => number) {
    this.#parts = parts;
    this.#floor = floor;
  }

  /** Whether all peers have been told. */
  get isIdle(): boolean {
    return this.#told.size === 0 && this.#openCount === 0;
  }

  /** The peer learns this floor from a transaction that is not settled yet. */
  onTold(peer: PeerId, floor: number, out: TransactionOut): void {
    this.#told.set(peer, { floor, atMs: out.now });
  }

  /** A transaction that these peers know of is settled. */
  add(peers: Iterable<PeerId>, out: TransactionOut): void {
    for (const peer of peers) {
      if (!this.#told.has(peer)) this.#told.set(peer, { floor: 0, atMs: out.now });
    }
    this.#parts.wake(this.#parts.config.quietMs);
  }

  advance(out: TransactionOut): void {
    const { config, post, replicas } = this.#parts;
    const floor = this.#floor();
    const { peer: manager, incarnation } = replicas.ring.self;
    const of: SettledOf = { manager, incarnation, floor, settled: [] };
    // A leaving peer begins no other transaction that would carry the floor.
    const quietMs = replicas.ring.standing === 'member' ? config.quietMs : 0;
    for (const [peer, told] of [...this.#told]) {
      if (out.now - told.atMs < quietMs || told.floor === floor) continue;
      this.#told.delete(peer);
      this.#openCount += 1;
      // A peer that misses this message asks by itself later.
      post.askByName(peer, { type: 'transaction.forget', of }, config.requestTimeoutMs, () => {
        this.#openCount -= 1;
      });
    }
  }
}
