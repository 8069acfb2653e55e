import { bitByTrial, flippedBit, isIntact, type Checked } from './checksum.ts';
import { Cursor, Malformed, unlessMalformed } from './cursor.ts';

/*
 * LevelDB's table format. The footer locates two blocks, whose entries locate all others. Each block is followed by
 * the kind of its compression (1 byte) and a checksum (4).
 */

const FOOTER_BYTES = 48;
const MAGIC = Buffer.from('57fb808b247547db', 'hex');
const PLAIN = 0;
const SNAPPY = 1;

export type TableFault = { readonly at: number; readonly bit: number | null };

/** The first fault of a table; null if it has none. */
export function checkTable(file: Uint8Array): TableFault | null {
  const footer = { from: Math.max(0, file.length - FOOTER_BYTES), to: file.length };
  const indexes = indexesOf(file);
  const [wrong] = indexes?.filter(block => !isIntact(file, block)) ?? [];
  if (!indexes || wrong) {
    const isRight = (): boolean => indexesOf(file)?.every(one => isIntact(file, one)) ?? false;
    const bit = (wrong && flippedBit(file, wrong)) ?? bitByTrial(file, footer, isRight);
    return { at: wrong?.from ?? footer.from, bit };
  }
  const blocks = unlessMalformed(() => indexes.flatMap(index => listedIn(contentOf(file, index))));
  if (!blocks) return { at: footer.from, bit: null };
  const damaged = blocks.find(block => !isIntact(file, block));
  return damaged ? { at: damaged.from, bit: flippedBit(file, damaged) } : null;
}

function indexesOf(file: Uint8Array): Checked[] | null {
  if (file.length < FOOTER_BYTES || !MAGIC.equals(file.subarray(-MAGIC.length))) return null;
  const footer = new Cursor(file.subarray(-FOOTER_BYTES));
  return unlessMalformed(() => [blockAt(footer), blockAt(footer)]);
}

function blockAt(handle: Cursor): Checked {
  const from = handle.varint();
  const to = from + handle.varint() + 1;
  return { from, to, checksumAt: to };
}

function listedIn(index: Uint8Array): Checked[] {
  const restartCount = new Cursor(index.subarray(-4)).fixed(4);
  const entries = new Cursor(index.subarray(0, -4 * (restartCount + 1)));
  const blocks: Checked[] = [];
  while (!entries.isAtEnd) {
    entries.varint(); // Skips the length of the prefix that this key shares with the one before.
    const keyBytes = entries.varint();
    const valueBytes = entries.varint();
    entries.take(keyBytes);
    blocks.push(blockAt(new Cursor(entries.take(valueBytes))));
  }
  return blocks;
}

function contentOf(file: Uint8Array, { from, to }: Checked): Uint8Array {
  const stored = file.subarray(from, to - 1);
  const compression = file[to - 1];
  if (compression === PLAIN) return stored;
  if (compression !== SNAPPY) throw new Malformed();
  return fromSnappy(stored);
}

/** The input is its length, and then literals and copies of earlier output. Its checksum has been verified. */
function fromSnappy(stored: Uint8Array): Uint8Array {
  const input = new Cursor(stored);
  const length = input.varint();
  if (length > 32 * stored.length) throw new Malformed(); // Three bytes yield at most 64.
  const output = new Uint8Array(length);
  for (let at = 0; at < length;) {
    const tag = input.fixed(1);
    const kind = tag & 3;
    const high = tag >> 2;
    if (kind === 0) {
      const literal = input.take(1 + (high < 60 ? high : input.fixed(high - 59)));
      if (at + literal.length > length) throw new Malformed();
      output.set(literal, at);
      at += literal.length;
      continue;
    }
    const back = kind === 1 ? 256 * (tag >> 5) + input.fixed(1) : input.fixed(2 * kind - 2);
    const end = at + (kind === 1 ? 4 + (high & 7) : 1 + high);
    for (; at < end; at++) output[at] = output[at - back] ?? 0;
  }
  return output;
}
