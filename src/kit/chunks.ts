import type { Environment } from '../index.ts';
import { onAbort } from './waiting.ts';

type Bytes = Uint8Array<ArrayBuffer>;

/**
 * Cuts a stream into copies of `size` bytes and a shorter last one. An empty stream has no chunk. When the signal fires,
 * the stream is cancelled, so that a pending read ends. `check` gets each value that the stream yields.
 */
export async function* chunksOf(
  stream: ReadableStream<Uint8Array>,
  size: number,
  { signal, check }: { readonly signal?: AbortSignal; check?(value: unknown): void } = {},
): AsyncGenerator<Bytes> {
  const reader = stream.getReader();
  // Cancelling a failed stream rejects with the error that `read` has already thrown.
  const cancel = (): void => void reader.cancel(signal?.reason).catch(() => {});
  const stop = onAbort(signal, cancel);
  try {
    let chunk = new Uint8Array(size);
    let length = 0;
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      check?.(next.value);
      for (let at = 0; at < next.value.length;) {
        const part = next.value.subarray(at, at + size - length);
        chunk.set(part, length);
        at += part.length;
        length += part.length;
        if (length < size) continue;
        yield chunk;
        chunk = new Uint8Array(size);
        length = 0;
      }
    }
    if (length > 0) yield chunk.slice(0, length);
  } finally {
    stop();
    cancel();
  }
}

/** Reads a `Blob` in slices of `size` bytes and a shorter last one. */
export async function* slicesOf(
  blob: Blob,
  size: number,
  environment: Pick<Environment, 'external'>,
): AsyncGenerator<Bytes> {
  for (let at = 0; at < blob.size; at += size) {
    yield new Uint8Array(await environment.external(blob.slice(at, at + size).arrayBuffer()));
  }
}
