import type { Tabring } from '../../../index.ts';
import { StreamError, testPicture, type StreamErrorCode } from '../index.ts';

/** What `<ring-broadcast>` can share. */
export type MediaSourceName = 'camera' | 'screen' | 'test';

/** By the name of the browser's error. Any other means that the device is missing or busy. */
const CODES: Readonly<Record<string, StreamErrorCode>> = {
  NotAllowedError: 'denied',
  SecurityError: 'denied',
  InvalidStateError: 'denied',
  NotSupportedError: 'unsupported',
  TypeError: 'invalid-argument',
};

/** Asks for a source. Rejects with `denied`, `no-device` or `unsupported`. */
export async function openMedia(
  name: MediaSourceName,
  ring: Tabring,
  height: number,
): Promise<MediaStream> {
  if (name === 'test') return testPicture(ring);
  if (!['camera', 'screen'].includes(name)) {
    throw new StreamError('invalid-argument', `source must be camera, screen or test, got ${name}`);
  }
  const call = name === 'camera' ? 'getUserMedia' : 'getDisplayMedia';
  // Pages on plain HTTP have no `mediaDevices`, and phones cannot share a screen.
  if (!navigator.mediaDevices?.[call]) {
    throw new StreamError('unsupported', `this page cannot capture a ${name}`);
  }
  try {
    if (name === 'camera') return await openCamera(height);
    return await navigator.mediaDevices.getDisplayMedia({ video: true, audio: true });
  } catch (cause) {
    const code = (cause instanceof Error && CODES[cause.name]) || 'no-device';
    throw new StreamError(code, `cannot capture the ${name} (${String(cause)})`, { cause });
  }
}

/** A computer may have only one of camera and microphone. */
async function openCamera(height: number): Promise<MediaStream> {
  const video = { height, width: Math.round((height * 16) / 9) };
  for (const constraints of [{ video, audio: true }, { video }]) {
    try {
      return await navigator.mediaDevices.getUserMedia(constraints);
    } catch (error) {
      if (!(error instanceof Error) || error.name !== 'NotFoundError') throw error;
    }
  }
  return navigator.mediaDevices.getUserMedia({ audio: true });
}
