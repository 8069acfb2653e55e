import { remember, type PeerId } from '../../kernel/machine.ts';
import { isVaultPeer } from '../../kernel/vault-peer.ts';
import type { RingState } from '../../ring/ring-state.ts';
import type { ReplicaRouted } from '../replica-message.ts';

/** Each generation of a vault has another peer, and only the last ones are asked. */
const PEER_COUNT_MAX = 8;

/**
 * Knows which run of a vault's peer has all commits of which this peer has heard.
 *
 * A run that was replaced without noticing lacks the commits of later runs. So its answers usually wait until the server has
 * confirmed that it is current. A **monotonic read** saves that round trip: it names the latest run that this peer has heard
 * from, and that run or a later one answers at once. It may lack commits of which this peer knows nothing.
 *
 * News of a commit can also come without a run: from another owner, from a runner of the previous release, or in an earlier
 * run of this peer. That is a **doubt**. No read is monotonic then, until the vault has answered a later, usual one.
 */
export class VaultRuns {
  readonly #latest = new Map<PeerId, number>();
  #doubtCount = 1;
  /** The count at the beginning of the last read that the vault has answered. */
  #clearedCount = 0;

  /** What a monotonic read asks of this owner; undefined if it has to be a usual one. */
  incarnationMinOf(owner: PeerId): number | undefined {
    return this.#doubtCount > this.#clearedCount ? undefined : this.#latest.get(owner);
  }

  /** A message has come from this run of any peer. */
  meet(peer: PeerId, incarnation: number): void {
    if (!isVaultPeer(peer)) return;

    const latest = Math.max(incarnation, this.#latest.get(peer) ?? 0);
    remember(this.#latest, peer, latest, PEER_COUNT_MAX);
  }

  doubt(): void {
    this.#doubtCount += 1;
  }

  /** Called when a read is sent to any owner. The result takes its answer. */
  beginRead(owner: PeerId): (answer: ReplicaRouted | null) => void {
    const doubtCount = this.#doubtCount;
    return answer => {
      const isOfItems = answer?.type === 'replica.readOk' || answer?.type === 'replica.readRangeOk';
      if (!isOfItems || !isVaultPeer(owner)) return;

      if (answer.incarnation !== undefined) {
        this.meet(owner, answer.incarnation);
        this.#clearedCount = Math.max(this.#clearedCount, doubtCount);
      } else if (!('isSame' in answer)) {
        this.doubt(); // A comparison tells of no commit.
      }
    };
  }
}

type Owner = { readonly ring: RingState };

/** A vault's peer names its run in the answer to a read. */
export function runField({ ring: { self } }: Owner): { incarnation?: number } {
  return isVaultPeer(self.peer) ? { incarnation: self.incarnation } : {};
}

/** Marks the answer to a monotonic read. An earlier run than the named one was replaced, so the fence must hold its answer. */
export function monotonicField(
  { ring: { self } }: Owner,
  { incarnationMin = Infinity }: { readonly incarnationMin?: number },
): { isMonotonic?: true } {
  return self.incarnation >= incarnationMin ? { isMonotonic: true } : {};
}
