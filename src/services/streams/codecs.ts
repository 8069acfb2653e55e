import { StreamError } from './errors.ts';

export const SAMPLE_RATE = 48_000;

/** Twice the usual length: each packet costs a page several tasks, to encode and to decode. */
export const PACKET_MS = 40;

/** Audio is mono. An Opus decoder mixes stereo packets down by itself. */
export const OPUS = { codec: 'opus', sampleRate: SAMPLE_RATE, numberOfChannels: 1 } as const;

type CodecClass = 'VideoEncoder' | 'VideoDecoder' | 'AudioEncoder' | 'AudioDecoder';

/** Throws `unsupported` unless this page has the WebCodecs class. */
export function requireClass(name: CodecClass): void {
  if (name in globalThis) return;
  const message = globalThis.isSecureContext
    ? `this browser has no ${name} (WebCodecs)`
    : `${name} (WebCodecs) needs a page on https or localhost`;
  throw new StreamError('unsupported', message);
}

/** Maps what a browser's media API has thrown. `task` completes "this browser cannot …". */
export function codecError(task: string, cause: unknown): StreamError {
  if (cause instanceof StreamError) return cause;
  if (cause instanceof Error && cause.name === 'NotSupportedError') {
    return new StreamError('unsupported', `this browser cannot ${task}`, { cause });
  }
  return new StreamError('codec-failed', `failed to ${task}: ${String(cause)}`, { cause });
}

/** Closes a codec. One that has reported an error is closed already, and would throw. */
export function closeCodec(codec: { readonly state: CodecState; close(): void } | null): void {
  if (codec && codec.state !== 'closed') codec.close();
}

export function bytesOf(chunk: EncodedVideoChunk | EncodedAudioChunk): Uint8Array {
  const bytes = new Uint8Array(chunk.byteLength);
  chunk.copyTo(bytes);
  return bytes;
}
