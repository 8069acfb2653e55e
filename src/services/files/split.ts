import type { Environment } from '../../index.ts';
import { chunksOf, slicesOf } from '../../kit/chunks.ts';
import { PIECE_BYTES } from './disk/disk.ts';
import { checks } from './errors.ts';
import type { Bytes } from './manifest.ts';
import type { FileData } from './types.ts';

/** Each read of a `Blob` is a call to another process, so one read takes several pieces. */
const SLICE_BYTES = 8 * PIECE_BYTES;

/** Cuts the data of `add` into pieces. They are copies, and only the last one is short. A stream has no `size`. */
export function split(
  data: FileData,
  environment: Environment,
  signal: AbortSignal,
): { readonly size?: number; readonly pieces: Iterable<Bytes> | AsyncIterable<Bytes> } {
  if (typeof data === 'string') return split(new TextEncoder().encode(data), environment, signal);
  if (data instanceof ArrayBuffer) return split(new Uint8Array(data), environment, signal);
  if (ArrayBuffer.isView(data)) {
    const bytes = new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
    return { size: bytes.length, pieces: ofBytes(bytes) };
  }
  if (data instanceof Blob) return { size: data.size, pieces: ofBlob(data, environment) };
  if (data instanceof ReadableStream && !data.locked) {
    return { pieces: chunksOf(data, PIECE_BYTES, { signal, check: checkChunk }) };
  }
  throw checks.refusal('data', 'a Blob, an unlocked ReadableStream, bytes or a string', data);
}

function* ofBytes(bytes: Uint8Array): Generator<Bytes> {
  for (let at = 0; at < bytes.length; at += PIECE_BYTES) yield bytes.slice(at, at + PIECE_BYTES);
}

async function* ofBlob(blob: Blob, environment: Environment): AsyncGenerator<Bytes> {
  for await (const slice of slicesOf(blob, SLICE_BYTES, environment)) {
    for (let at = 0; at < slice.length; at += PIECE_BYTES) {
      yield slice.subarray(at, at + PIECE_BYTES);
    }
  }
}

function checkChunk(chunk: unknown): void {
  if (chunk instanceof Uint8Array) return;
  throw checks.refusal('a chunk of data', 'a Uint8Array', chunk);
}
