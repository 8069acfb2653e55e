import { COURIER_CONFIG, type CourierConfig } from '../messaging/courier.ts';
import { DETECTOR_CONFIG, type DetectorConfig } from '../ring/failure-detector.ts';
import { RING_CONFIG, type RingConfig } from '../ring/ring.ts';
import { LINK_KEEPER_CONFIG, type LinkKeeperConfig } from '../routing/link-keeper.ts';
import { initialTuning, type InitialConfig, type Tuning } from './tuning.ts';

type Changeable<T> = { -readonly [K in keyof T]: T[K] };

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
      ...initialTuning({ detector, ring, linkKeeper, messaging: { courier } }),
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
