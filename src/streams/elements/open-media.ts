import type { Tabring } from '../../index.ts';
import { StreamError, testPicture } from '../index.ts';

/** What `<ring-broadcast>` can share. */
export type MediaSourceName = 'camera' | 'screen' | 'test';

/** Asks for a source. Rejects with `denied`, `no-device` or `unsupported`. */
export async function openMedia(
  name: MediaSourceName,
  ring: Tabring,
  height: number,
): Promise<MediaStream> {
  if (name === 'test') return testPicture(ring);
  const call = name === 'camera' ? 'getUserMedia' : 'getDisplayMedia';
  // Pages on plain HTTP have no `mediaDevices`, and phones cannot share a screen.
  if (!navigator.mediaDevices?.[call]) {
    throw new StreamError('unsupported', `this page cannot capture a ${name}`);
  }
  try {
    if (name === 'camera') return await openCamera(height);
    return await navigator.mediaDevices.getDisplayMedia({ video: true, audio: true });
  } catch (cause) {
    const reason = cause instanceof Error ? `${cause.name}: ${cause.message}` : String(cause);
    const isDenied = /^(NotAllowed|Security|InvalidState)Error/.test(reason);
    const code = reason.startsWith('NotSupported')
      ? 'unsupported'
      : isDenied
        ? 'denied'
        : 'no-device';
    throw new StreamError(code, `cannot capture the ${name} (${reason})`, { cause });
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
