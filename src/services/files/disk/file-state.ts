import {
  hasPiece,
  PIECE_BYTES,
  pieceBytesOf,
  pieceCountOf,
  type DiskFile,
  type NewFile,
  type Retention,
} from './disk.ts';

/** The state of a file without pieces. */
export function emptyFile({ id, size, retention }: NewFile, usedAtMs: number): DiskFile {
  const missing = pieceCountOf(size);
  return { id, size, retention, bitmap: new Uint8Array(Math.ceil(missing / 8)), missing, usedAtMs };
}

/** The state of a file with all pieces. */
export function completeFile(file: NewFile, usedAtMs: number): DiskFile {
  const empty = emptyFile(file, usedAtMs);
  const all = Array.from({ length: empty.missing }, (_, index) => index);
  return withPieces(empty, all, true);
}

/** A copy of the state in which these bits are set or cleared. */
export function withPieces<File extends DiskFile>(
  file: File,
  indexes: Iterable<number>,
  isStored: boolean,
): File {
  const bitmap = file.bitmap.slice();
  let { missing } = file;
  for (const index of indexes) {
    if (hasPiece({ bitmap }, index) === isStored) continue;
    bitmap[index >> 3] = (bitmap[index >> 3] ?? 0) ^ (1 << (index & 7));
    missing += isStored ? -1 : 1;
  }
  return { ...file, bitmap, missing };
}

/** The stronger of two retentions. */
export function raised(former: Retention | undefined, wanted: Retention): Retention {
  return former === 'kept' ? former : wanted;
}

/** The cache files in the order of their eviction: the least recently used first. */
export function evictionOrder<File extends DiskFile>(files: Iterable<File>): File[] {
  const cache = [...files].filter(file => file.retention === 'cache');
  return cache.sort((a, b) => a.usedAtMs - b.usedAtMs);
}

/** Throws unless the file has a piece of this index and length. */
export function checkPiece({ size }: DiskFile, index: number, piece: Uint8Array): void {
  const isIndex = Number.isInteger(index) && index >= 0 && index < pieceCountOf(size);
  if (isIndex && piece.length === pieceBytesOf(size, index)) return;
  throw new RangeError(`a file of ${size} bytes has no piece ${index} of ${piece.length} bytes`);
}

/** Throws unless the piece can follow `size` bytes of a draft. */
export function checkAppend(size: number, piece: Uint8Array): void {
  if (size % PIECE_BYTES === 0 && piece.length > 0 && piece.length <= PIECE_BYTES) return;
  throw new RangeError(`a piece of ${piece.length} bytes cannot follow ${size} bytes`);
}
