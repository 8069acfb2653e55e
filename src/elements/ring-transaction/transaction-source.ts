import type { RingSnapshot } from '../../api/monitoring/snapshot.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { CommitTrace } from '../../core/transaction/transaction-contract.ts';
import type { RingOverview } from '../ring-overview/ring-source.ts';

/**
 * The source of a `<ring-transaction>`: a `Tabring`, or a `SimulatedRing`, which reports the transactions of all its
 * peers.
 */
export interface TransactionSource {
  /** Calls `listener` with every commit when it is decided, and again when it is settled. */
  on(type: 'transaction', listener: (event: { readonly commit: CommitTrace }) => void): () => void;
  /** The positions of the peers. */
  snapshot(): RingSnapshot | RingOverview;
  /** The name of a peer; by default its `peerName`. */
  nameOf?(peer: PeerId): string;
}
