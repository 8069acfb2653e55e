import type { Id } from '../../core/kernel/identifier.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { PeerConfig, PeerEnvironment } from '../../core/peer/contract.ts';
import type { Peer } from '../../core/peer/peer.ts';
import type { PeerMessage } from '../../core/peer/protocol.ts';
import type { PlacementOption, Profile, Role } from '../../core/ring/traits.ts';
import type { SimulatedNetwork } from './network.ts';
import type { SimulatedPeer } from './peer-run.ts';
import type { ProcessorOptions } from './processors.ts';
import type { BlockLayout } from './simulated-blocks.ts';
import type { SimulatedStore } from './simulated-store.ts';

export type SimulationOptions = {
  readonly seed: number;
  /** What right wall clocks show at virtual time 0, in ms since 1970. Default 0, which leaves no room to be behind. */
  readonly epochMs?: number;
  /** Latency, failure times, pairs without a link; default `LAN`. */
  readonly network?: SimulatedNetwork;
  /** Maximum time until a write is durable. */
  readonly writeMsMax?: number;
  /**
   * Keeps items in a journal and blocks of these sizes, and large values only on disk, with the code of a browser's
   * store. Default: a store is a plain table.
   */
  readonly layout?: BlockLayout;
  /** Replaces the default of `replicationDegree`. A peer of `addPeer` founds with 6 otherwise. */
  readonly degree?: number;
  readonly slotCount?: number;
  /** Whether every message is encoded and decoded, as on a real link; off for large runs. */
  readonly hasCodec?: boolean;
  /** Whether all peers are tabs of one browser profile, whose locks show each of them when another one is gone. */
  readonly isOneBrowser?: boolean;
  readonly config?: PeerConfig;
  /**
   * Simulates the processor time of each step, as in real pages: `{}` for that of ordinary pages. Default: peers are
   * infinitely fast.
   */
  readonly processors?: ProcessorOptions;
  /**
   * Lets the bare peers in each part of a partitioned network found their own ring. Otherwise newcomers that reach no
   * member wait. Tabs of `join` follow their option `mayFound`.
   */
  readonly hasManyFounders?: boolean;
  /**
   * Makes a new bare peer wait while all others are down with their stores, as a tab of `join` does. Otherwise it founds
   * another network.
   */
  readonly hasOneNetwork?: boolean;
  /**
   * Lets `join` and `reload` resolve at once in a browser with offline collections, as in a real page: the status is
   * then `'joining'`. Otherwise they wait for the ring, and resolve in that way only if it cannot be reached.
   */
  readonly hasEarlyJoins?: boolean;
  /**
   * The networks that the signaling server marks as having an always-on peer, as with `tabring-signaling --always-on`.
   * A new device waits for a member of such a network instead of founding it.
   */
  readonly alwaysOn?: readonly string[];
  /**
   * Called with every message before it is sent; may change it, or drop it by returning null: a planted defect, to
   * test whether a check detects it.
   */
  readonly tamper?: (host: SimulatedPeer, to: PeerId, message: PeerMessage) => PeerMessage | null;
  /** Creates the core of a peer, for example that of the previous release. Null stands for this release's. */
  readonly coreOf?: (host: SimulatedPeer, environment: PeerEnvironment) => Peer | null;
};

export type PeerOptions = Partial<Pick<Profile, 'label' | 'isReliable' | 'isLasting'>> & {
  readonly position?: Id;
  /** The traits of a phone: `isLasting` and `isReliable` are false. */
  readonly isPhone?: boolean;
  /** The store of the peer with the same number in an earlier simulation, which returns with it. */
  readonly store?: SimulatedStore;
  /** Default `'member'`, so that a ring spreads its replicas without a minute of probation. */
  readonly role?: Role;
  /** Default `'spread'`: a bare peer is mostly there to show or test the ring. */
  readonly placement?: PlacementOption;
  /** Tabs with the same name are one failure domain. Default: a browser of its own, unless `isOneBrowser`. */
  readonly browser?: string;
  /** How far the wall clock of the tab's browser is ahead, from before it joins; see `setClockOffset`. */
  readonly clockOffsetMs?: number;
};

/** A tab, named by its `Tabring` or by its `SimulatedPeer`. */
export type TabRef = { readonly id: PeerId };

export type SimulatedJoinOptions = Pick<
  PeerOptions,
  'browser' | 'clockOffsetMs' | 'isReliable' | 'isLasting' | 'isPhone'
> & {
  /** Joins in this tab, with its disk. What the tab runs now is closed first. Default: a new tab. */
  readonly tab?: TabRef;
};

export type LockOptions = {
  /** Whether the page gets `visibilitychange`, now and at `unlock`. Default true. */
  readonly hasEvent?: boolean;
  /** How long the page goes on running. Default: 1,000 with the event, and otherwise 0. `Infinity`: it is never stopped. */
  readonly runsForMs?: number;
};

export type DriveOptions = {
  /** Virtual time after which `drive` rejects. Default: ten minutes. */
  readonly withinMs?: number;
};
