import { crc32c, wordAt } from '../../src/runtime/store/crc32c.ts';

const POLYNOMIAL = 0x82f63b78;
/** LevelDB stores a CRC-32C rotated, plus this constant. */
const MASK = 0xa282ead8;

/** A checksummed part of a file: the range of its bytes, and the offset of its checksum. */
export type Checked = { readonly from: number; readonly to: number; readonly checksumAt: number };

export function isIntact(file: Uint8Array, part: Checked): boolean {
  const isInside = part.to <= file.length && part.checksumAt + 4 <= file.length;
  return isInside && maskedOf(crcOf(file, part)) === wordAt(file, part.checksumAt) >>> 0;
}

/** The position of the one bit, counted from the file's start, whose flip explains a wrong checksum; else null. */
export function flippedBit(file: Uint8Array, part: Checked): number | null {
  const { from, to, checksumAt } = part;
  if (to > file.length || checksumAt + 4 > file.length) return null;
  const crc = crcOf(file, part);
  const stored = wordAt(file, checksumAt);
  const inChecksum = Math.log2((maskedOf(crc) ^ stored) >>> 0);
  if (Number.isInteger(inChecksum)) return 8 * checksumAt + inChecksum;
  // A CRC is linear: the difference depends only on how many bits follow the flipped one.
  const difference = crc ^ unmaskedOf(stored);
  for (let bit = 8 * to - 1, effect = 1; bit >= 8 * from; bit--) {
    effect = (effect >>> 1) ^ (effect & 1 ? POLYNOMIAL : 0);
    if (effect === difference) return bit;
  }
  return null;
}

export function flip(file: Uint8Array, bit: number): void {
  const at = Math.floor(bit / 8);
  file[at] = (file[at] ?? 0) ^ (1 << (bit % 8));
}

/** The bit of this range whose flip makes `isRight` true; else null. For fields that no checksum covers. */
export function bitByTrial(
  file: Uint8Array,
  { from, to }: Pick<Checked, 'from' | 'to'>,
  isRight: () => boolean,
): number | null {
  for (let bit = 8 * from; bit < 8 * to; bit++) {
    flip(file, bit);
    const isFound = isRight();
    flip(file, bit);
    if (isFound) return bit;
  }
  return null;
}

export function maskedOf(crc: number): number {
  return (((crc >>> 15) | (crc << 17)) + MASK) >>> 0;
}

function unmaskedOf(masked: number): number {
  const rotated = (masked - MASK) >>> 0;
  return (rotated >>> 17) | (rotated << 15);
}

function crcOf(file: Uint8Array, { from, to }: Checked): number {
  return crc32c(file.subarray(from, to));
}
