/** Every supported browser takes messages of this size on a data channel. */
export const CHUNK_BYTES_MAX: number = 64 * 1024;

const HEADER_BYTES = 4;

/** Cuts a frame into messages. The first begins with the frame's length. */
export function* chunksOf(frame: Uint8Array): Generator<Uint8Array<ArrayBuffer>> {
  const bytes = new Uint8Array(HEADER_BYTES + frame.length);
  new DataView(bytes.buffer).setUint32(0, frame.length);
  bytes.set(frame, HEADER_BYTES);
  for (let start = 0; start < bytes.length; start += CHUNK_BYTES_MAX) {
    yield bytes.subarray(start, start + CHUNK_BYTES_MAX);
  }
}

/** Joins the messages of `chunksOf` into frames. */
export class ChunkJoiner {
  #frame: Uint8Array | null = null;
  #filledBytes = 0;

  /** A complete frame, `'more'`, or `'invalid'`. An oversized frame is refused by its header, before it is buffered. */
  take(chunk: Uint8Array, frameBytesMax: number): Uint8Array | 'more' | 'invalid' {
    let body = chunk;
    if (this.#frame === null) {
      if (chunk.length < HEADER_BYTES) return 'invalid';
      const length = new DataView(chunk.buffer, chunk.byteOffset).getUint32(0);
      if (length > frameBytesMax) return 'invalid';
      body = chunk.subarray(HEADER_BYTES);
      this.#frame = new Uint8Array(length);
      this.#filledBytes = 0;
    }
    const frame = this.#frame;
    if (this.#filledBytes + body.length > frame.length) return 'invalid';
    frame.set(body, this.#filledBytes);
    this.#filledBytes += body.length;
    if (this.#filledBytes < frame.length) return 'more';
    this.#frame = null;
    return frame;
  }
}
