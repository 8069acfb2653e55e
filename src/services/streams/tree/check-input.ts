import { checks } from '../errors.ts';
import { AUDIO_BYTES_MAX, CODEC_PATTERN, VIDEO_BYTES_MAX } from '../frame.ts';
import type { AudioInput, VideoInput } from './contract.ts';

const UPLOAD_KBPS_MAX = 1_000_000;

export function checkUpload(uploadKbps: unknown): number {
  return checks.number('uploadKbps', uploadKbps, [0, UPLOAD_KBPS_MAX]);
}

/** 0 stands for a stream without video. */
export function checkKbps(kbps: unknown): number {
  return kbps === 0 ? 0 : checks.number('kbps', kbps, [50, 4_000]);
}

/** Viewers would reject a frame that the wire format cannot hold, so the source refuses it. */
export function checkVideo({ captureMs, layer, config, data }: VideoInput): void {
  checkFrame(captureMs, data, VIDEO_BYTES_MAX);
  checks.integer('layer', layer, [0, 2]);
  if (!config) return;
  checks.number('width', config.width, [1, 0xffff]);
  checks.number('height', config.height, [1, 0xffff]);
  if (CODEC_PATTERN.test(config.codec)) return;
  throw checks.refusal('codec', '1 to 64 ASCII characters', config.codec);
}

export function checkAudio({ captureMs, channels, data }: AudioInput): void {
  checkFrame(captureMs, data, AUDIO_BYTES_MAX);
  checks.integer('channels', channels, [1, 2]);
}

function checkFrame(captureMs: number, data: Uint8Array, bytesMax: number): void {
  if (!Number.isFinite(captureMs)) throw checks.refusal('captureMs', 'finite', captureMs);
  checks.number('the size of a frame in bytes', data.length, [0, bytesMax]);
}
