/* What a client needs in order to name a file. Not part of the package's API. */

export { PIECE_BYTES, pieceCountOf } from '../disk/disk.ts';
export { createManifest, FILE_BYTES_MAX, hashOf, idOf, type Bytes } from '../manifest.ts';
