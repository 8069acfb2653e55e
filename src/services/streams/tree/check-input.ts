import { checkRange, StreamError } from '../errors.ts';
import { AUDIO_BYTES_MAX, CODEC_PATTERN, VIDEO_BYTES_MAX } from '../frame.ts';
import type { AudioInput, VideoInput } from './contract.ts';

const UPLOAD_KBPS_MAX = 1_000_000;

export function checkUpload(uploadKbps: unknown): number {
  return checkRange('uploadKbps', uploadKbps, 0, UPLOAD_KBPS_MAX);
}

/** 0 stands for a stream without video. */
export function checkKbps(kbps: unknown): number {
  return kbps === 0 ? 0 : checkRange('kbps', kbps, 50, 4_000);
}

/** Viewers would reject a frame that the wire format cannot hold, so the source refuses it. */
export function checkVideo({ captureMs, layer, config, data }: VideoInput): void {
  checkFrame(captureMs, data, VIDEO_BYTES_MAX);
  if (![0, 1, 2].includes(layer)) throw invalid(`layer must be 0, 1 or 2, got ${layer}`);
  if (!config) return;
  checkRange('width', config.width, 1, 0xffff);
  checkRange('height', config.height, 1, 0xffff);
  if (!CODEC_PATTERN.test(config.codec)) throw invalid('codec must be 1 to 64 ASCII characters');
}

export function checkAudio({ captureMs, channels, data }: AudioInput): void {
  checkFrame(captureMs, data, AUDIO_BYTES_MAX);
  if (![1, 2].includes(channels)) throw invalid(`channels must be 1 or 2, got ${channels}`);
}

function checkFrame(captureMs: number, data: Uint8Array, bytesMax: number): void {
  if (!Number.isFinite(captureMs)) throw invalid(`captureMs must be finite, got ${captureMs}`);
  checkRange('the size of a frame in bytes', data.length, 0, bytesMax);
}

function invalid(message: string): StreamError {
  return new StreamError('invalid-argument', message);
}
