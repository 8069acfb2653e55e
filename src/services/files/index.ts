// Files that are stored in pieces, fetched from several peers and kept in several browsers.
export { MemoryDisk, MemoryVolume } from './disk/index.ts';
export type { Disk, MemoryVolumeOptions } from './disk/index.ts';
export { FilesError, type FilesErrorCode } from './errors.ts';
export type { KeepingTiming } from './keeping/timing.ts';
export { hashOf } from './manifest.ts';
export { openFiles, type FilesOptions } from './open-files.ts';
export type {
  AccessRequest,
  AddedFile,
  AddOptions,
  BlobOptions,
  Challenge,
  FetchOptions,
  FileData,
  FileId,
  Files,
  FilesMetrics,
  FileState,
  FileStatus,
  Keeper,
  KeptOptions,
  PinOptions,
  Pins,
  ReadOptions,
  SharingOptions,
  UrlOptions,
} from './types.ts';
