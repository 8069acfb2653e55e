export {
  createBackup,
  openBackup,
  type CreateBackupOptions,
  type OpenBackupOptions,
} from './account.ts';
export type { Backup } from './backup.ts';
export { BackupError, type BackupErrorCode } from './errors.ts';
export type {
  BackupFolder,
  BackupItem,
  RestoredItem,
  RestoreOptions,
  SavedSnapshot,
  SaveOptions,
  SaveProgress,
  Snapshot,
  SnapshotEntry,
} from './types.ts';
