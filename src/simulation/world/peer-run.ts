import type { PeerId } from '../../kernel/machine.ts';
import type { PeerInput, PeerResult } from '../../peer/contract.ts';
import type { Peer } from '../../peer/peer.ts';
import type { Profile } from '../../ring/traits.ts';
import type { Bundle } from './busy-pages.ts';
import type { Link } from './link-layer.ts';
import type { Process } from './processors.ts';
import type { SimulatedDisk } from './simulated-disk.ts';
import type { SimulatedStore } from './simulated-store.ts';

/** One simulated tab; its store outlives it. */
export type SimulatedPeer = {
  readonly id: PeerId;
  /** Number of the peer, counted from 1; the same in every repetition of a run. */
  readonly number: number;
  readonly store: SimulatedStore;
  /** Its role, and its browser's id and tenure. */
  profile: Profile;
  /** Null while the peer is down. */
  peer: Peer | null;
  incarnation: number;
};

/** One run of one peer, from its start to its end. */
export type PeerRun = {
  readonly id: PeerId;
  readonly number: number;
  readonly links: Map<PeerId, Link>;
  readonly peer: Peer;
  readonly host: SimulatedPeer;
  readonly timers: Map<string, number>;
  readonly disk: SimulatedDisk;
  readonly calls: Map<number, (result: PeerResult) => void>;
  /** Until this time the peer is paused, and its inputs wait in the backlog. */
  pausedUntilMs: number;
  backlog: PeerInput[];
  /** The queue of its work; null if processors are not simulated. */
  readonly process: Process | null;
  /** Messages that wait to be sent together, by receiver. */
  readonly outgoing: Map<PeerId, Bundle>;
  /** Factor by which its work takes longer than that of other peers. */
  slowness: number;
  isOver: boolean;
};
