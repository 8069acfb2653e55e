/** The unit of comparison: a change in place, or at a file's end, sends only the chunks that it touches. */
export const CHUNK_BYTES = 2 ** 20;

export function concat(parts: readonly Uint8Array[]): Uint8Array<ArrayBuffer> {
  const whole = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    whole.set(part, at);
    at += part.length;
  }
  return whole;
}

/** Cuts a stream into chunks of `size` bytes and a shorter last one. An empty stream has no chunk. */
export async function* chunksOf(
  stream: ReadableStream<Uint8Array>,
  size: number,
): AsyncGenerator<Uint8Array<ArrayBuffer>> {
  const reader = stream.getReader();
  let parts: Uint8Array[] = [];
  let length = 0;
  try {
    for (let next = await reader.read(); !next.done; next = await reader.read()) {
      let rest = next.value;
      while (length + rest.length >= size) {
        yield concat([...parts, rest.subarray(0, size - length)]);
        rest = rest.subarray(size - length);
        [parts, length] = [[], 0];
      }
      parts.push(rest);
      length += rest.length;
    }
    if (length > 0) yield concat(parts);
  } finally {
    await reader.cancel(); // Rethrows the error of a stream that has failed.
  }
}
