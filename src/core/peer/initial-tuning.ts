import { DEFAULT_TUNING } from '../kernel/default-tuning.ts';
import type { InitialConfig, Tuning } from './tuning.ts';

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
