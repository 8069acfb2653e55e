/** Longer texts are checked faster as strings than byte by byte. */
const TEXT_BYTES_MAX = 64;

/**
 * `malformed`: not to be decoded. `value`: whatever the decoder makes of it is a `Value`. `unsure`: the decoded result
 * has to be checked. `marked`: the same, and a string begins with U+FEFF.
 */
export type Verdict = 'malformed' | 'value' | 'unsure' | 'marked';

/**
 * Reads MessagePack without allocating anything. It is malformed if it is too short for all that its arrays and maps
 * claim to hold: the decoder allocates memory before it checks that, and a hundred bytes could claim gigabytes. Most
 * messages have only short ASCII texts, finite numbers and few containers, and then need no second pass.
 */
export function prescan(bytes: Uint8Array, depthMax: number): Verdict {
  let at = 0;
  let containerCount = 0;
  let isSure = true;
  let isMarked = false;
  for (let owedCount = 1; owedCount > 0; owedCount--) {
    if (owedCount > bytes.length - at) return 'malformed';
    const head = bytes[at++] ?? 0;
    if (head < 0x80 || head >= 0xe0) continue; // A small integer.
    const sizeBytes = sizeBytesOf(head);
    const size =
      sizeBytes > 0 ? numberAt(bytes, at, sizeBytes) : head & (head < 0xa0 ? 0x0f : 0x1f);
    at += sizeBytes;
    if (head < 0xa0 || head >= 0xdc) {
      const isMap = head < 0x90 || head >= 0xde;
      owedCount += isMap ? 2 * size : size;
      containerCount += 1;
    } else if (head < 0xc0 || head >= 0xd9) {
      isSure &&= size <= TEXT_BYTES_MAX && isAscii(bytes, at, size);
      isMarked ||= size >= 3 && bytes[at] === 0xef && numberAt(bytes, at, 3) === 0xefbbbf;
      at += size;
    } else if (sizeBytes > 0) {
      containerCount += 1; // Bytes count as a level of nesting.
      at += size;
    } else if (head === 0xca || head === 0xcb) {
      isSure &&= ((bytes[at] ?? 0) & 0x7f) !== 0x7f; // Only the highest exponents can be infinite, or no number.
      at += head === 0xca ? 4 : 8;
    } else if (head >= 0xcc && head < 0xd4) at += 1 << (head % 4);
    else if (head > 0xc3) return 'malformed'; // An extension.
  }
  if (at > bytes.length) return 'malformed';
  if (isMarked) return 'marked';
  return isSure && containerCount <= depthMax ? 'value' : 'unsure';
}

/** The number of bytes after this head that hold the size of bytes, a text, an array or a map; 0 if there are none. */
function sizeBytesOf(head: number): number {
  if (head < 0xc4) return 0;
  if (head < 0xc7) return 1 << (head - 0xc4);
  if (head < 0xd9) return 0;
  return head < 0xdc ? 1 << (head - 0xd9) : 2 << (head % 2);
}

/** A big-endian number; bytes beyond the end count as zeros. */
function numberAt(bytes: Uint8Array, from: number, count: number): number {
  let number = 0;
  for (let at = from; at < from + count; at++) number = number * 256 + (bytes[at] ?? 0);
  return number;
}

function isAscii(bytes: Uint8Array, from: number, count: number): boolean {
  let bits = 0;
  for (let at = from; at < from + count; at++) bits |= bytes[at] ?? 0;
  return bits < 0x80;
}
