/** The bytes are not what their format requires. */
export class Malformed extends Error {}

/** Reads the fields of LevelDB's formats. Throws `Malformed` beyond the end. */
export class Cursor {
  readonly #bytes: Uint8Array;
  #at = 0;

  constructor(bytes: Uint8Array) {
    this.#bytes = bytes;
  }

  get isAtEnd(): boolean {
    return this.#at === this.#bytes.length;
  }

  take(count: number): Uint8Array {
    if (!(count <= this.#bytes.length - this.#at)) throw new Malformed();
    return this.#bytes.subarray(this.#at, (this.#at += count));
  }

  /** A little-endian integer of so many bytes. */
  fixed(count: number): number {
    return this.take(count).reduceRight((sum, byte) => 256 * sum + byte, 0);
  }

  varint(): number {
    for (let value = 0, factor = 1; factor < 2 ** 64; factor *= 128) {
      const byte = this.fixed(1);
      value += (byte & 127) * factor;
      if (byte < 128) return value;
    }
    throw new Malformed();
  }
}

/** Null if the parser throws `Malformed`. */
export function unlessMalformed<T>(parse: () => T): T | null {
  try {
    return parse();
  } catch (error) {
    if (error instanceof Malformed) return null;
    throw error;
  }
}
