/** The bytes from `from` up to, but not including, `to`. */
export interface ByteRange {
  readonly from: number;
  readonly to: number;
}

const ONE_RANGE = /^bytes=[ \t]*(\d*)-(\d*)[ \t]*$/i;

/**
 * Interprets a `Range` header for a file of this size, as RFC 9110 does in section 14. Returns null if the whole file
 * is to be sent: for no header, an invalid one, another unit, or several ranges.
 */
export function parseRange(
  header: string | null,
  size: number,
): ByteRange | 'unsatisfiable' | null {
  const [, first = '', last = ''] = ONE_RANGE.exec(header ?? '') ?? [];
  if (first === '') {
    if (last === '') return null;
    if (Number(last) === 0) return 'unsatisfiable';
    // `Content-Range` cannot describe the suffix of an empty file.
    return size === 0 ? null : { from: Math.max(0, size - Number(last)), to: size };
  }
  if (last !== '' && BigInt(last) < BigInt(first)) return null;
  const from = Number(first);
  if (from >= size) return 'unsatisfiable';
  return { from, to: last === '' ? size : Math.min(size, Number(last) + 1) };
}
