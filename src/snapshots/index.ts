// Snapshots of a whole network: backup, a reader that needs no browser, and restore.
export { backUp, type BackUpOptions, type SnapshotStream } from './back-up.ts';
export { readSnapshot } from './entries.ts';
export { SnapshotError, type SnapshotErrorCode } from './errors.ts';
export { restoreFiles, type RestoredFiles } from './restore-files.ts';
export { restore, type Restored, type RestoreOptions } from './restore.ts';
export { retiredStores, type RetiredStore } from './retired-stores.ts';
export type {
  MissingFile,
  SnapshotChunks,
  SnapshotEntry,
  SnapshotHeader,
  SnapshotOptions,
  SnapshotProgress,
  SnapshotSource,
  SnapshotSummary,
} from './types.ts';
export { readSnapshotHeader, verifySnapshot } from './verify.ts';
