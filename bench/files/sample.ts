/** Bytes that depend only on the seed, and in which no two pieces are alike. */
export function sample(size: number, seed = 1): Uint8Array<ArrayBuffer> {
  const words = new Uint32Array(Math.ceil(size / 4));
  for (let i = 0; i < words.length; i++) words[i] = Math.imul(i + 1 + (seed << 20), 0x9e3779b1);
  return new Uint8Array(words.buffer, 0, size);
}
