import { bitByTrial, flippedBit, isIntact, type Checked } from './checksum.ts';

/*
 * LevelDB's log format, which its manifest has too. A write is one fragment, or several if it crosses a block's end.
 * A fragment's header has a checksum (4 bytes), a length (2) and a type (1).
 */

export const BLOCK_BYTES = 32_768;
const HEADER_BYTES = 7;
const FULL = 1;
const FIRST = 2;
const MIDDLE = 3;
const LAST = 4;

/** The small writes after a torn one need not have been flushed either. A longer loss is not taken for a torn write. */
const UNFLUSHED_BYTES = 8_192;
/** Chromium keeps values from this size on outside the log. */
const WRITE_BYTES = 65_536;

export type LogEnd =
  | { readonly type: 'whole' }
  /** Only the last write is unreadable, as a crash leaves it. */
  | { readonly type: 'torn' }
  | { readonly type: 'damaged'; readonly at: number; readonly bit: number | null };

export type Log = {
  /** The fragments of each complete write, up to the first fault. */
  readonly writes: Uint8Array[][];
  /** The offset at which each of these writes ends. */
  readonly ends: readonly number[];
  /** The offset at which the last of them ends. */
  readonly validBytes: number;
  readonly end: LogEnd;
};

type Fragment = Checked & { readonly type: number };

/** `from`: the end of a write, or 0. `file` may lack earlier blocks. */
export function readLog(file: Uint8Array, from = 0): Log {
  const writes: Uint8Array[][] = [];
  const ends: number[] = [];
  let parts: Uint8Array[] = [];
  let validBytes: number = from;
  for (let at = headerFrom(from); at < file.length;) {
    const fragment = fragmentAt(file, at);
    const types = parts.length > 0 ? [MIDDLE, LAST] : [FULL, FIRST];
    if (!types.includes(fragment.type) || !isValid(file, fragment)) {
      return { writes, ends, validBytes, end: endAt(file, at, parts.length > 0) };
    }
    parts.push(file.subarray(at + HEADER_BYTES, fragment.to));
    at = headerFrom(fragment.to);
    if (fragment.type === FIRST || fragment.type === MIDDLE) continue;
    writes.push(parts);
    ends.push(fragment.to);
    parts = [];
    validBytes = fragment.to;
  }
  return { writes, ends, validBytes, end: { type: parts.length > 0 ? 'torn' : 'whole' } };
}

function endAt(file: Uint8Array, at: number, isInWrite: boolean): LogEnd {
  const fragment = fragmentAt(file, at);
  const length = { from: at + 4, to: at + 6 };
  const bit =
    flippedBit(file, fragment) ??
    bitByTrial(file, length, () => isValid(file, fragmentAt(file, at)));
  const hasEnd = fragment.type === FULL || fragment.type === LAST;
  const isLong = !hasEnd && (isInWrite || fragment.type === FIRST);
  const reach = (hasEnd ? fragment.to : at) + (isLong ? WRITE_BYTES : 0) + UNFLUSHED_BYTES;
  const isTorn = bit === null && file.length <= reach && !hasWriteAfter(file, at);
  return isTorn ? { type: 'torn' } : { type: 'damaged', at, bit };
}

function hasWriteAfter(file: Uint8Array, from: number): boolean {
  for (let at = from + 1; at + HEADER_BYTES <= file.length; at++) {
    const type = file[at + 6];
    if ((type === FULL || type === FIRST) && isValid(file, fragmentAt(file, at))) return true;
  }
  return false;
}

function fragmentAt(file: Uint8Array, at: number): Fragment {
  const length = (file[at + 4] ?? 0) + 256 * (file[at + 5] ?? 0);
  return { checksumAt: at, from: at + 6, to: at + HEADER_BYTES + length, type: file[at + 6] ?? 0 };
}

function isValid(file: Uint8Array, fragment: Fragment): boolean {
  const { checksumAt, to } = fragment;
  return (checksumAt % BLOCK_BYTES) + to - checksumAt <= BLOCK_BYTES && isIntact(file, fragment);
}

/** The last bytes of a block are skipped if no header fits. */
function headerFrom(at: number): number {
  const leftBytes = BLOCK_BYTES - (at % BLOCK_BYTES);
  return leftBytes < HEADER_BYTES ? at + leftBytes : at;
}
