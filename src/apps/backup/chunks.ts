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
