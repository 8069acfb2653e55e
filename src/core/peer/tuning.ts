import { DEFAULT_TUNING } from '../kernel/default-tuning.ts';
import type { MessagingConfig } from '../messaging/messaging.ts';
import type { DetectorConfig } from '../ring/failure-detector.ts';
import type { MergeConfig } from '../ring/merger.ts';
import type { RingConfig } from '../ring/ring.ts';
import type { LinkKeeperConfig } from '../routing/link-keeper.ts';

/** Settings that may change while a peer runs: how soon it notices and repeats things, and never what it promises. */
export interface Tuning {
  /** A ring neighbour that was silent for this long is pinged. Default 450; 200 to 2,000. */
  readonly heartbeatMs: number;
  /**
   * A neighbour that does not answer a ping within this time is suspected, until it sends something. Default
   * 1,000; 500 to 10,000.
   */
  readonly patienceMs: number;
  /**
   * How often this peer confirms to its successor that it follows it, in case a message was lost. Default
   * 1,000; 200 to 3,000.
   */
  readonly stabilizeMs: number;
  /** With no more links than this, none is closed because it is unused. Default 16; 4 to 200. */
  readonly linkCountMin: number;
  /** A message or request is repeated after this long without an answer. Default 1,000; 200 to 10,000. */
  readonly repeatMs: number;
  /** The share of this tab's capacity for calls with `priority: 'background'`. Default 1; 0 to 1. */
  readonly backgroundShare?: number;
  /**
   * The tab's upload budget in kbit/s. Pipes get what the ring's own messages leave of it. Default null, which is no
   * limit; 16 to 10,000,000.
   */
  readonly uploadKbps?: number | null;
}

/** The part of a peer's configuration that gives the settings their first values. */
export type InitialConfig = {
  readonly detector?: DetectorConfig;
  readonly ring?: Partial<RingConfig>;
  readonly merge?: Partial<MergeConfig>;
  readonly linkKeeper?: LinkKeeperConfig;
  readonly messaging?: MessagingConfig;
};

/** The settings of a peer with this configuration, before it runs. */
export function initialTuning(config: InitialConfig): Required<Tuning> {
  const { detector, ring, linkKeeper, messaging } = config;
  return {
    heartbeatMs: detector?.nearPingMs ?? DEFAULT_TUNING.heartbeatMs,
    patienceMs: detector?.patienceMs ?? DEFAULT_TUNING.patienceMs,
    stabilizeMs: ring?.ownStabilizeMs ?? ring?.stabilizeMs ?? DEFAULT_TUNING.stabilizeMs,
    linkCountMin: linkKeeper?.linkCountMin ?? DEFAULT_TUNING.linkCountMin,
    repeatMs: messaging?.courier?.tryMs ?? DEFAULT_TUNING.repeatMs,
    backgroundShare: 1,
    uploadKbps: null,
  };
}
