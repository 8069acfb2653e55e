/** A set of piece indexes, in the layout of `DiskFile.bitmap`. */
export class Bitmap {
  readonly bytes: Uint8Array;
  readonly length: number;
  #count = 0;

  /** Bits beyond the length are ignored. */
  constructor(length: number, bytes: Uint8Array = new Uint8Array()) {
    this.length = length;
    this.bytes = new Uint8Array(Math.ceil(length / 8));
    this.bytes.set(bytes.subarray(0, this.bytes.length));
    const last = this.bytes.length - 1;
    if (length % 8 > 0) this.bytes[last] = (this.bytes[last] ?? 0) & ((1 << (length % 8)) - 1);
    for (let byte of this.bytes) for (; byte > 0; byte &= byte - 1) this.#count += 1;
  }

  get isFull(): boolean {
    return this.#count === this.length;
  }

  has(index: number): boolean {
    return ((this.bytes[index >> 3] ?? 0) & (1 << (index & 7))) !== 0;
  }

  /** Returns whether the set has changed. An index beyond the length changes nothing. */
  set(index: number, isSet: boolean): boolean {
    if (index >= this.length || this.has(index) === isSet) return false;
    this.bytes[index >> 3] = (this.bytes[index >> 3] ?? 0) ^ (1 << (index & 7));
    this.#count += isSet ? 1 : -1;
    return true;
  }

  /** The indexes that only one of the two sets has. */
  differences(other: Bitmap): number[] {
    const indexes: number[] = [];
    for (let at = 0; at < this.bytes.length; at++) {
      if (this.bytes[at] === other.bytes[at]) continue;
      for (let i = 8 * at; i < 8 * at + 8; i++) if (this.has(i) !== other.has(i)) indexes.push(i);
    }
    return indexes;
  }
}
