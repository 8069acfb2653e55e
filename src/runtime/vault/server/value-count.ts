/**
 * Whether MessagePack has at most this many values, keys and containers. It reads only their heads, at most `countMax` of
 * them, and allocates nothing. It does not tell whether the data is well-formed.
 */
export function hasAtMostValues(bytes: Uint8Array, countMax: number): boolean {
  let at = 0;
  for (let count = 0; at < bytes.length; count++) {
    if (count === countMax) return false;
    at += lengthAt(bytes, at);
  }
  return true;
}

/** The length of the value that begins here. For an array or a map, it is the length of the head. */
function lengthAt(bytes: Uint8Array, at: number): number {
  const head = bytes[at] ?? 0;
  const sized = (sizeBytes: number): number => {
    let size = 0;
    for (let i = 1; i <= sizeBytes; i++) size = size * 256 + (bytes[at + i] ?? 0);
    return 1 + sizeBytes + size;
  };

  if (head >= 0xa0 && head <= 0xbf) return 1 + (head - 0xa0); // A short text.
  if (head >= 0xc4 && head <= 0xc6) return sized(1 << (head - 0xc4)); // Bytes.
  if (head >= 0xd9 && head <= 0xdb) return sized(1 << (head - 0xd9)); // A longer text.
  if (head >= 0xca && head <= 0xd3) return 1 + (1 << (head % 4)); // A number.
  if (head >= 0xdc && head <= 0xdf) return 1 + (2 << (head % 2)); // A long array or map.
  return 1; // The codec refuses an extension, whatever follows it.
}
