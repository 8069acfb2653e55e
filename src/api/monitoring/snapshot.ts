import type { TabringError } from '../../core/kernel/errors.ts';
import type { VaultSnapshot } from '../../runtime/vault/vault-contract.ts';
import type { Id } from '../../core/kernel/identifier.ts';
import type { PeerId, PeerRef } from '../../core/kernel/machine.ts';
import type { PlacementMode } from '../../core/ring/traits.ts';
import type { StandbyState } from '../../core/replication/replica-contract.ts';
import type { PipeSnapshot } from '../pipes/pipe.ts';

/**
 * `joining`: the peer is joining or restarting. `joined`: on a ring with other peers. `alone`: on a ring of one, which reads and
 * writes as usual. `isolated`: knows of other peers but cannot reach any. `paused`: the page is frozen. `left`: has left
 * permanently.
 */
export type RingStatus = 'joining' | 'joined' | 'alone' | 'isolated' | 'paused' | 'left';

/** One peer of the ring, as described by its own answer to a survey. */
export interface RingMember {
  /** The peer's id, run and position. */
  readonly ref: PeerRef;
  /** Its predecessor. */
  readonly pred: PeerRef;
  /** Its successor. */
  readonly succ: PeerRef;
  /** Number of items of which this peer has a copy. */
  readonly items: number;
  /** Number of its active cells. */
  readonly cells?: number;
  /** Set if it keeps a standby copy. */
  readonly hasStandby?: true;
  /** Set if its tab is closed or suspended, and another tab runs it. */
  readonly isAdopted?: true;
  /** The application's version of its page, if it was given to `join`. */
  readonly version?: string;
  /** The release of tabring that it runs. */
  readonly release?: string;
}

/** The state of a link to another peer. */
export interface LinkSnapshot {
  readonly peer: PeerId;
  readonly state: 'opening' | 'open';
  /**
   * The transport: WebRTC (`peerjs` for a first contact through the signaling server, else `simple-peer`), the
   * browser itself between two of its tabs (`local`), this page (`memory`), the signaling server (`tunnel`), or
   * another peer (`relayed`).
   */
  readonly kind: 'peerjs' | 'simple-peer' | 'local' | 'memory' | 'simulated' | 'tunnel' | 'relayed';
  /** The peer that relays the link; missing for a direct one. */
  readonly relay?: PeerId;
  /** The other peer's release of tabring. Missing if it has named none, or if the link is relayed or not open. */
  readonly release?: string;
  /** Smoothed heartbeat round trip in milliseconds; null before the first one. */
  readonly roundTripMs: number | null;
  readonly isSuspected: boolean;
}

/** The peer of a closed tab of this browser, which this tab runs until its data has been handed over to other peers. */
export interface HostedSnapshot {
  readonly id: PeerId;
  /** Its position; null until it has joined the ring. */
  readonly position: Id | null;
  readonly status: 'starting' | 'serving' | 'leaving';
  /** It holds the replicas of this browser, so it stays. */
  readonly isHolder?: true;
}

/** Where a peer's records are stored, and how much space the browser has. Null means unknown. */
export interface StoreSnapshot {
  readonly kind: 'indexeddb' | 'memory' | 'custom';
  /** Whether the storage is persistent, so that the browser does not evict it. */
  readonly isPersistent: boolean | null;
  /** Bytes stored by all pages of this origin together. */
  readonly usageBytes: number | null;
  /** Bytes that all pages of this origin may store. */
  readonly quotaBytes: number | null;
  /** The browser refuses to store more: new records wait in memory until there is space. */
  readonly isFull: boolean;
}

/** A merge of two rings, as seen by one of the peers that take part in it. */
export interface MergeSnapshot {
  /** The peer of the other ring through which the merge began. */
  readonly with: PeerRef;
  /** When the merge began, in milliseconds of this peer's own clock. */
  readonly sinceMs: number;
}

/** The state of one peer, as plain data: everything the ring view draws. Taken by `snapshot()`. */
export interface RingSnapshot {
  readonly network: string;
  readonly status: RingStatus;
  /** Set if the ring has left because the server refuses its secret for good, or because of `Tabring.forget`. */
  readonly endedBy?: 'secret-changed' | 'vault-deleted' | 'forgotten';
  /** The role in effect: `'auto'` is `'probation'` or `'member'`, and a host is a `'member'`. Missing before the store is open. */
  readonly role?: 'guest' | 'probation' | 'member' | 'always-on';
  /** The placement in effect in the network. Missing before the store is open. */
  readonly placement?: PlacementMode;
  /** This peer; null until it has joined the ring. */
  readonly self: PeerRef | null;
  /** The predecessor; null while it is not known. This peer is responsible for the range `(pred, self]`. */
  readonly pred: PeerRef | null;
  /** The predecessor is suspected, and no other peer has replaced it. */
  readonly isPredSuspected: boolean;
  readonly succ: PeerRef | null;
  /** The next peers clockwise, nearest first; `succ` is the first. */
  readonly successors: readonly PeerRef[];
  /** Peers that use this one as their successor without being its predecessor, farthest first. */
  readonly branches: readonly PeerRef[];
  /** Linked peers that have been silent for too long. Any message from a peer ends the suspicion. */
  readonly suspected: readonly PeerId[];
  /**
   * Lost peers that this one still probes periodically. If one answers from another ring, the rings are merged.
   */
  readonly passive: readonly PeerRef[];
  /** The merge with another ring that this peer is taking part in; null when there is none. */
  readonly merging: MergeSnapshot | null;
  /** Routing shortcuts: for each ideal identifier the peer responsible for it. */
  readonly fingers: readonly { readonly ideal: Id; readonly ref: PeerRef }[];
  readonly links: readonly LinkSnapshot[];
  /** The number of links between other peers that this one relays; missing if there are none. */
  readonly relayedLinks?: number;
  /** The pipes that have not ended. Missing for a bare simulated peer. */
  readonly pipes?: readonly PipeSnapshot[];
  /** Peers of other tabs that this one has adopted. Always empty where there are no Web Locks. */
  readonly hosted: readonly HostedSnapshot[];
  /** The peer that holds all replicas of this browser, which may be this one. Missing if there is none. */
  readonly holder?: PeerId;
  /** Missing if the network has no vault. */
  readonly vault?: VaultSnapshot;
  /** All peers of the ring in clockwise order, as the last survey found them; empty before one. */
  readonly members: readonly RingMember[];
  readonly replicas: {
    readonly degree: number;
    /** The number of slots into which the network divides its keys. Each has `degree` cells. Missing before the peer has joined. */
    readonly slotCount?: number;
    /** Active cells that this peer is responsible for. One cell is one replica of one slot of keys. */
    readonly activeCells: number;
    /** Cells whose owners are being changed, and which answer no requests meanwhile. */
    readonly frozenCells: number;
    readonly learningCells: number;
    readonly items: number;
    readonly bytes: number;
  };
  /** This peer's standby copy; null if it keeps none, and until its first copy is complete. */
  readonly standby?: StandbyState | null;
  /**
   * What this page supports. A page on plain http has no Web Locks, stores nothing on disk, and adopts no peers of
   * other tabs.
   */
  readonly platform: {
    readonly storage: 'indexeddb' | 'memory' | 'custom';
    readonly hasWebLocks: boolean;
  };
  /** Set while a tab without data waits for a browser that has it, after `join` has resolved. It is that of `data-away`. */
  readonly dataAway?: Pick<TabringError, 'away'>;
  /** Where this peer's records are stored. */
  readonly store: StoreSnapshot;
  /** Diagnostic counters of this run, by name. The names may change between releases; `metrics()` is typed. */
  readonly counters: Readonly<Record<string, number>>;
}

/** One replica of a key: its position, the peer that owns it, and its version. */
export interface ReplicaSnapshot {
  /** The replica's position on the circle: base + j · SPACE / degree. */
  readonly position: Id;
  /** The peer that owns it; null when none answered. */
  readonly owner: PeerRef | null;
  readonly state: 'active' | 'frozen' | 'learning' | 'unreachable';
  /** Version counter of the copy: 0 when the owner has none. */
  readonly version: number;
}
