import { VaultRefusal, type PieceRequest } from '../frames.ts';

type Put = Extract<PieceRequest, { type: 'putPiece' }>;

/** By connection, the one piece that is arriving in parts. */
const partials = new WeakMap<object, { name: string; bytes: Uint8Array; filled: number }>();

/** The request with its whole piece; null while parts are missing. A connection sends the parts of a piece in order. */
export function joinParts(connection: object, request: Put): Put | null {
  const { name, bytes, part } = request;
  if (!part) return request;
  if (part.at === 0) {
    partials.set(connection, { name, bytes: new Uint8Array(part.total), filled: 0 });
  }
  const piece = partials.get(connection);
  const isNext = piece?.name === name && piece.filled === part.at;
  if (!isNext || part.at + bytes.length > piece.bytes.length) {
    throw new VaultRefusal('malformed', 'the part does not continue the piece under way');
  }
  piece.bytes.set(bytes, part.at);
  piece.filled += bytes.length;
  if (piece.filled < piece.bytes.length) return null;
  partials.delete(connection);
  return { ...request, bytes: piece.bytes };
}

/** The memory of the piece that is arriving on this connection. Its first part reserves all of it. */
export function partialBytesOf(connection: object): number {
  return partials.get(connection)?.bytes.length ?? 0;
}

/** The requested part of a piece; null behind its end. */
export function partOf(
  piece: Uint8Array | null,
  { at = 0, bytesMax = Infinity }: Extract<PieceRequest, { type: 'getPiece' }>,
): Uint8Array | null {
  const part = piece?.subarray(at, at + bytesMax);
  return part?.length ? part : null;
}
