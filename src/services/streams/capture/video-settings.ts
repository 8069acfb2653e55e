import { requireClass } from '../codecs.ts';
import { checks, StreamError } from '../errors.ts';

/** How a broadcast encodes its pictures. */
export interface VideoSettings {
  /** The largest size of the picture's shorter side, 90 to 2,160 pixels. Default 360. */
  readonly height: number;
  /** The highest number of frames a second, 1 to 60. Default 30. */
  readonly frameRate: number;
  /** Default `'vp8'`. VP9 gives a better picture for twice the processor time. */
  readonly codec: 'vp8' | 'vp9';
}

export const DEFAULT_SETTINGS: VideoSettings = { height: 360, frameRate: 30, codec: 'vp8' };

const CODEC_STRINGS = { vp8: 'vp8', vp9: 'vp09.00.41.08' } as const;

export interface Size {
  readonly width: number;
  readonly height: number;
}

/** Returns the settings with the given changes. Throws `invalid-argument` for a wrong value. */
export function changeSettings(old: VideoSettings, changes: Partial<VideoSettings>): VideoSettings {
  const { height = old.height, frameRate = old.frameRate, codec = old.codec } = changes;
  if (!Object.hasOwn(CODEC_STRINGS, codec)) throw checks.refusal('codec', "'vp8' or 'vp9'", codec);
  return {
    height: checks.number('height', height, [90, 2_160]),
    frameRate: checks.number('frameRate', frameRate, [1, 60]),
    codec,
  };
}

/**
 * Scales a picture down to the settings, and then to a share of that. Sides are even, as the colour
 * planes have half the size.
 */
export function encodedSize({ width, height }: Size, settings: VideoSettings, share = 1): Size {
  const scale = share * Math.min(1, settings.height / Math.min(width, height));
  const even = (side: number): number => Math.max(2, 2 * Math.floor((side * scale + 0.5) / 2));
  return { width: even(width), height: even(height) };
}

export function encoderConfig(
  settings: VideoSettings,
  size: Size,
  kbps: number,
): VideoEncoderConfig {
  return {
    ...size,
    codec: CODEC_STRINGS[settings.codec],
    framerate: settings.frameRate,
    bitrate: kbps * 1_000,
    latencyMode: 'realtime',
    scalabilityMode: 'L1T3',
  };
}

/** Rejects with `unsupported` unless this browser can encode with these settings. */
export async function requireVideoEncoder(settings: VideoSettings): Promise<void> {
  requireClass('VideoEncoder');
  const config = encoderConfig(settings, { width: 640, height: 360 }, 600);
  if ((await VideoEncoder.isConfigSupported(config)).supported) return;
  const message = `this browser cannot encode ${settings.codec} with three temporal layers`;
  throw new StreamError('unsupported', message);
}
