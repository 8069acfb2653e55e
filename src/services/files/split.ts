import type { Environment } from '../../index.ts';
import { invalid } from './arguments.ts';
import { PIECE_BYTES } from './disk/disk.ts';
import type { Bytes } from './manifest.ts';
import type { FileData } from './types.ts';

/** Each read of a `Blob` is a call to another process, so one read takes several pieces. */
const SLICE_BYTES = 8 * PIECE_BYTES;

/** The data of `add`, cut into pieces. The pieces are copies, and only the last one is short. */
export interface Pieces extends AsyncIterable<Bytes> {
  /** Undefined for a stream. */
  readonly size: number | undefined;
}

/** When the signal fires, a stream is cancelled, so that a pending read ends. */
export function split(data: FileData, environment: Environment, signal: AbortSignal): Pieces {
  if (typeof data === 'string') return split(new TextEncoder().encode(data), environment, signal);
  if (data instanceof ArrayBuffer) return split(new Uint8Array(data), environment, signal);
  if (ArrayBuffer.isView(data)) {
    const bytes = new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
    return bySlices(bytes.length, async (from, to) => bytes.slice(from, to));
  }
  if (data instanceof Blob) {
    const slice = async (from: number, to: number): Promise<Bytes> =>
      new Uint8Array(await environment.external(data.slice(from, to).arrayBuffer()));
    return bySlices(data.size, slice);
  }
  if (data instanceof ReadableStream && !data.locked) {
    return { size: undefined, [Symbol.asyncIterator]: () => ofStream(data, signal) };
  }
  throw invalid('data', 'a Blob, an unlocked ReadableStream, bytes or a string', data);
}

function bySlices(size: number, slice: (from: number, to: number) => Promise<Bytes>): Pieces {
  async function* pieces(): AsyncGenerator<Bytes> {
    for (let from = 0; from < size; from += SLICE_BYTES) {
      const bytes = await slice(from, from + SLICE_BYTES);
      for (let at = 0; at < bytes.length; at += PIECE_BYTES) {
        yield bytes.subarray(at, at + PIECE_BYTES);
      }
    }
  }
  return { size, [Symbol.asyncIterator]: pieces };
}

async function* ofStream(
  stream: ReadableStream<unknown>,
  signal: AbortSignal,
): AsyncGenerator<Bytes> {
  const reader = stream.getReader();
  // Cancelling a failed stream rejects with the error that `read` has already thrown.
  const cancel = (): void => void reader.cancel(signal.reason).catch(() => {});
  signal.addEventListener('abort', cancel);
  try {
    let [piece, length] = [new Uint8Array(PIECE_BYTES), 0];
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      const chunk = next.value;
      if (!(chunk instanceof Uint8Array)) throw invalid('a chunk of data', 'a Uint8Array', chunk);
      for (let at = 0; at < chunk.length;) {
        const part = chunk.subarray(at, at + PIECE_BYTES - length);
        piece.set(part, length);
        at += part.length;
        length += part.length;
        if (length < PIECE_BYTES) continue;
        yield piece;
        [piece, length] = [new Uint8Array(PIECE_BYTES), 0];
      }
    }
    if (length > 0) yield piece.slice(0, length);
  } finally {
    signal.removeEventListener('abort', cancel);
    cancel();
  }
}
