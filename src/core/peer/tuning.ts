import { COURIER_CONFIG, type CourierConfig } from '../messaging/courier.ts';
import type { MessagingConfig } from '../messaging/messaging.ts';
import { DETECTOR_CONFIG, type DetectorConfig } from '../ring/failure-detector.ts';
import type { MergeConfig } from '../ring/merger.ts';
import { RING_CONFIG, type RingConfig } from '../ring/ring.ts';
import { LINK_KEEPER_CONFIG, type LinkKeeperConfig } from '../routing/link-keeper.ts';

type Changeable<T> = { -readonly [K in keyof T]: T[K] };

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

/** The configuration of the modules that read it at every use, so that it can change while they run. */
export class Tunable {
  readonly detector: Changeable<DetectorConfig>;
  readonly ring: Changeable<RingConfig>;
  readonly linkKeeper: Changeable<LinkKeeperConfig>;
  readonly courier: Changeable<CourierConfig>;
  backgroundShare = 1;
  /** No module reads it: pipes bypass the peer. */
  #uploadKbps: number | null = null;

  constructor({ detector, ring, merge, linkKeeper, messaging }: InitialConfig) {
    this.detector = { ...DETECTOR_CONFIG, ...detector };
    this.ring = { ...RING_CONFIG, ...ring };
    this.ring.merge = { ...this.ring.merge, ...merge };
    this.linkKeeper = { ...LINK_KEEPER_CONFIG, ...linkKeeper };
    this.courier = { ...COURIER_CONFIG, ...messaging?.courier };
  }

  get tuning(): Required<Tuning> {
    const { detector, ring, linkKeeper, courier } = this;
    return {
      heartbeatMs: detector.nearPingMs,
      patienceMs: detector.patienceMs,
      stabilizeMs: ring.ownStabilizeMs ?? ring.stabilizeMs,
      linkCountMin: linkKeeper.linkCountMin,
      repeatMs: courier.tryMs,
      backgroundShare: this.backgroundShare,
      uploadKbps: this.#uploadKbps,
    };
  }

  set tuning(tuning: Tuning) {
    this.detector.nearPingMs = tuning.heartbeatMs;
    this.detector.patienceMs = tuning.patienceMs;
    this.ring.ownStabilizeMs = tuning.stabilizeMs;
    this.linkKeeper.linkCountMin = tuning.linkCountMin;
    this.courier.tryMs = tuning.repeatMs;
    this.backgroundShare = tuning.backgroundShare ?? 1;
    this.#uploadKbps = tuning.uploadKbps ?? null;
  }
}
