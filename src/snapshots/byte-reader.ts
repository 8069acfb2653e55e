import { aborted } from '../api/calls/give-up.ts';
import { streamOfBlob } from '../kit/blob-stream.ts';
import { unlessAborted } from '../runtime/wait.ts';
import { checks } from './errors.ts';
import type { SnapshotChunks, SnapshotSource } from './types.ts';

type Chunks = {
  next(): Promise<{ readonly done?: boolean | undefined; readonly value?: unknown }>;
  cancel(): Promise<unknown>;
};

/** Reads a source in portions of exact sizes. Errors of the source pass unchanged. */
export class ByteReader {
  readonly #chunks: Chunks;
  readonly #signal: AbortSignal | undefined;
  #rest: Uint8Array = new Uint8Array();
  #offset = 0;

  static async open(source: SnapshotSource, signal?: AbortSignal): Promise<ByteReader> {
    if (signal?.aborted) throw aborted(signal);
    return new ByteReader(chunksOf(await openSource(source)), signal);
  }

  private constructor(chunks: Chunks, signal: AbortSignal | undefined) {
    this.#chunks = chunks;
    this.#signal = signal;
  }

  /** The number of bytes that have been read. */
  get offset(): number {
    return this.#offset;
  }

  /** A copy of the next bytes. It is shorter only at the end of the source. */
  async read(length: number): Promise<Uint8Array> {
    if (this.#signal?.aborted) throw aborted(this.#signal);
    const bytes = new Uint8Array(length);
    let at = 0;
    while (at < length && (this.#rest.length > 0 || (await this.#refill()))) {
      const part = this.#rest.subarray(0, length - at);
      bytes.set(part, at);
      at += part.length;
      this.#rest = this.#rest.subarray(part.length);
    }
    this.#offset += at;
    return bytes.subarray(0, at);
  }

  /** Does not wait: a source that hangs in a read must not hold up an abort. */
  close(): void {
    this.#chunks.cancel().catch(() => {}); // A failed source rejects with the error that `read` has thrown.
  }

  async #refill(): Promise<boolean> {
    const signal = this.#signal;
    const { done, value } = await unlessAborted(this.#chunks.next(), signal, () => aborted(signal));
    if (done) return false;
    if (!(value instanceof Uint8Array)) throw checks.refusal('a chunk', 'a Uint8Array', value);
    this.#rest = value;
    return true;
  }
}

/** The size of the file, if that is known before it is read. */
export function sizeOf(source: SnapshotSource): number | null {
  if (source instanceof Uint8Array) return source.length;
  return source instanceof Blob ? source.size : null;
}

async function openSource(source: SnapshotSource): Promise<SnapshotChunks> {
  if (source instanceof Blob) return streamOfBlob(source);
  if (source instanceof Uint8Array) return once(source);
  if (typeof source === 'function') return source();
  throw checks.refusal('source', 'a Blob, a Uint8Array or a function that opens a stream', source);
}

async function* once(bytes: Uint8Array): AsyncGenerator<Uint8Array> {
  yield bytes;
}

/** Safari cannot iterate over a web stream. */
function chunksOf(opened: SnapshotChunks): Chunks {
  if (opened instanceof ReadableStream) {
    const reader = opened.getReader();
    return { next: () => reader.read(), cancel: () => reader.cancel() };
  }
  if (typeof opened?.[Symbol.asyncIterator] !== 'function') {
    throw checks.refusal('the result of source', 'a stream of bytes', opened);
  }
  const iterator = opened[Symbol.asyncIterator]();
  return { next: () => iterator.next(), cancel: async () => iterator.return?.() };
}
