export { hasPiece, PIECE_BYTES, pieceBytesOf, pieceCountOf } from './disk.ts';
export type { Disk, DiskFile, DiskUsage, Draft, NewFile, Retention } from './disk.ts';
export { MemoryDisk } from './memory-disk.ts';
export { MemoryVolume, type MemoryVolumeOptions } from './memory-volume.ts';
export { openDisk, type OpenDiskOptions } from './open-disk.ts';
