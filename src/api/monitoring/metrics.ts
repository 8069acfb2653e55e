import type { Id } from '../../core/kernel/identifier.ts';
import type { PeerId } from '../../core/kernel/machine.ts';
import type { SenderMetrics } from '../../core/messaging/budgets.ts';
import type { Priority, QueueLoad } from '../../core/peer/call-lanes.ts';
import type { LinkSnapshot } from './snapshot.ts';

/** Messages and their encoded size, in both directions. */
export interface TrafficMetrics {
  readonly messagesIn: number;
  readonly messagesOut: number;
  readonly bytesIn: number;
  readonly bytesOut: number;
}

/** One open link. Its traffic counts from the moment it opened. */
export interface LinkMetrics extends TrafficMetrics {
  readonly peer: PeerId;
  /** The transport, as in a snapshot. */
  readonly kind: LinkSnapshot['kind'];
  /** The peer that relays the link; missing for a direct one. Its traffic is also part of the link to that peer. */
  readonly relay?: PeerId;
  /** Smoothed heartbeat round trip in milliseconds; null before the first one. */
  readonly roundTripMs: number | null;
  /** Bytes that the link has accepted and not sent yet. Pipes have their own queues. Simulated direct links have 0. */
  readonly queuedBytes: number;
  /** Frames that this link dropped as malformed. */
  readonly malformedFrames: number;
  /** Votes of that peer on this tab's commits that took much longer than votes usually do. */
  readonly lateVotes: number;
  /** How often that peer was suspected and then answered. */
  readonly wrongSuspicions: number;
}

/** The load on one slot of keys of which this peer holds replicas. */
export interface SlotMetrics {
  /** The ring positions of this peer's replicas of the slot. */
  readonly positions: readonly Id[];
  readonly items: number;
  readonly bytes: number;
  /** Reads, repairs and votes that this peer has served for keys of the slot. */
  readonly requests: number;
}

/** Measurements of one tab, as plain data. Counters start again from zero when `incarnation` changes. */
export interface Metrics {
  /** When they were taken, on the clock of `Tabring.environment.now`. */
  readonly atMs: number;
  /** The number of this peer's run; null while the peer is starting. */
  readonly incarnation: number | null;
  /** A random id that all tabs of this browser profile share in this network; null while the peer is starting. */
  readonly browser: string | null;
  /**
   * Event-loop lag: the longest delay of a timer during the last five seconds. It is sampled for a minute after each
   * call of `metrics`, so the first call reports 0.
   */
  readonly lagMs: number;
  /** The queues of reads and writes, by priority. */
  readonly calls: Readonly<
    Record<Priority, { readonly reads: QueueLoad; readonly writes: QueueLoad }>
  >;
  /** The traffic of all links, including those that have closed. */
  readonly traffic: TrafficMetrics;
  readonly links: readonly LinkMetrics[];
  /** The number of links between other peers that this one relays now, and the bytes that it has relayed. */
  readonly relayed: { readonly links: number; readonly bytes: number };
  /** The last 256 peers whose applications have sent messages to this tab. */
  readonly senders: readonly SenderMetrics[];
  /** The slots of this peer that have items or have had requests, in ring order of their first replicas. */
  readonly slots: readonly SlotMetrics[];
}
