import type { PeerId, PeerRef } from '../../kernel/machine.ts';
import type { LinkTable } from '../../ring/link-table.ts';
import type { RingTerms } from '../../ring/ring-message.ts';
import type { RingState } from '../../ring/ring-state.ts';
import type { Roster } from '../../ring/roster.ts';
import type { ReplicaKeeper } from '../replica-keeper.ts';
import type { Lineage, View } from '../views/view.ts';
import type { LineageMet } from './lineage-message.ts';

export type LineageEvent =
  /** Another network of the same name exists, and stays: this one is about to merge into it. */
  | { readonly type: 'lineage.heir'; readonly lineage: Lineage }
  /**
   * The network of this peer's store is over, and all its data is in another one. The store is empty once the deletion
   * is written: the peer has to restart as a new one.
   */
  | {
      readonly type: 'lineage.over';
      readonly lineage: Lineage;
      /** The peer's network, if it was not merged but retired by a restore. */
      readonly retired?: Lineage;
      /** The store was left as it is, because the other network may lack its data. No peer may run it again. */
      readonly isSetAside?: true;
      /** Tells other peers that the network is over. Missing if only this peer leaves it. */
      readonly endNotice?: LineageMet;
    }
  /**
   * This peer's network is blocked, so it cannot merge. Either it is a continuation, or the other one has continued it
   * for good. The tab has to continue, too. Repeated until it does.
   */
  | { readonly type: 'lineage.replaced' }
  /** An always-on peer has lost writes that this peer may have. With `isSetAside`, `lineage.over` follows. */
  | {
      readonly type: 'lineage.rolledBack';
      readonly peer: PeerId;
      readonly runMs: number;
      readonly isSetAside: boolean;
    }
  /** Requests a first contact with any peer. */
  | { readonly type: 'ring.probe'; readonly peers: readonly PeerId[] };

/** What `Lineages` needs of its peer. */
export interface LineageParts {
  readonly ring: RingState;
  readonly links: LinkTable;
  readonly roster: Roster;
  /** Whether the network is old enough to displace an older one. */
  isSettled(lineage: Lineage): boolean;
  /** The network for which an earlier run has emptied this peer's store. */
  readonly destination: Lineage | null;
  /** Of the networks that this peer, or the one before it in its tab, has seen end. */
  readonly endNotices: readonly LineageMet[];
  /** Null until the peer has a place in the ring, and always for a peer without replicas. */
  keeper(): ReplicaKeeper | null;
  isSuspected(peer: PeerId): boolean;
  /** Links besides those to neighbours. */
  shortcuts(): Iterable<PeerRef>;
  /** Sends a hello, and asks for one. */
  greet(peer: PeerId): void;
  /** Asks for a place again, through any member that is reachable now. */
  join(): void;
  /** Founds a ring of one peer for the network of the store. */
  foundAgain(terms: RingTerms): void;
  wallMs(): number;
  /** The record of `Histories` in the store. */
  readonly storedHistories: unknown;
  /** The views that this peer knows; null if it has no data. */
  viewsOfData(): readonly View[] | null;
  /** Whether `wipe` can keep the store. */
  readonly canSetAside: boolean;
  /** Deletes all that the store holds. With `mayLoseData` it keeps the store instead, if it can, and returns false. */
  wipe(mayLoseData: boolean, options: { readonly isLogMerged: boolean }): boolean;
}
