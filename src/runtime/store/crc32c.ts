/** The reversed Castagnoli polynomial: it finds more errors in records than that of CRC-32. */
const POLYNOMIAL = 0x82f63b78;

/** Bytes processed at once: with tables for eight, a byte costs a third of the time that it takes with one table. */
const STRIDE = 8;

/** `TABLES[256 · n + b]`: the checksum of byte `b` with `n` zero bytes behind it. */
const TABLES = makeTables();

/**
 * CRC-32C of bytes (Castagnoli et al. 1993; RFC 3720, appendix B.4), an integer below 2^32. Detects all damage within
 * 32 consecutive bits, and misses one in 2^32 of all other cases. `before` is the checksum of the preceding bytes, so
 * that a checksum can be computed in parts.
 */
export function crc32c(bytes: Uint8Array, before = 0): number {
  let crc = ~before;
  let at = 0;
  for (const end = bytes.length - STRIDE; at <= end; at += STRIDE) {
    const low = crc ^ wordAt(bytes, at);
    const high = wordAt(bytes, at + 4);
    crc =
      tableAt(7, low) ^
      tableAt(6, low >>> 8) ^
      tableAt(5, low >>> 16) ^
      tableAt(4, low >>> 24) ^
      tableAt(3, high) ^
      tableAt(2, high >>> 8) ^
      tableAt(1, high >>> 16) ^
      tableAt(0, high >>> 24);
  }
  for (; at < bytes.length; at++) crc = next(crc, bytes[at] ?? 0);
  return ~crc >>> 0;
}

/** The same for a string's UTF-16 code units, two bytes each, low byte first. */
export function crc32cOfText(text: string, before = 0): number {
  let crc = ~before;
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at);
    crc = next(next(crc, unit & 0xff), unit >>> 8);
  }
  return ~crc >>> 0;
}

function next(crc: number, byte: number): number {
  return (crc >>> 8) ^ tableAt(0, crc ^ byte);
}

/** The table entry for the lowest byte of `word`. */
function tableAt(zeroCount: number, word: number): number {
  return TABLES[(zeroCount << 8) | (word & 0xff)] ?? 0;
}

/** Reads four bytes as a little-endian number. */
export function wordAt(bytes: Uint8Array, at: number): number {
  return (
    (bytes[at] ?? 0) |
    ((bytes[at + 1] ?? 0) << 8) |
    ((bytes[at + 2] ?? 0) << 16) |
    ((bytes[at + 3] ?? 0) << 24)
  );
}

function makeTables(): Int32Array {
  const tables = new Int32Array(256 * STRIDE);
  for (let byte = 0; byte < 256; byte++) {
    let crc = byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? POLYNOMIAL : 0);
    tables[byte] = crc;
  }
  for (let index = 256; index < tables.length; index++) {
    const before = tables[index - 256] ?? 0;
    tables[index] = (before >>> 8) ^ (tables[before & 0xff] ?? 0);
  }
  return tables;
}
