export type { ItemFailure } from '../../kit/item-failures.ts';
export { drive, type Drive } from './drive.ts';
export { DriveError, type DriveErrorCode } from './errors.ts';
export type {
  DriveOptions,
  EmptyTrashOptions,
  Entry,
  FileEntry,
  Folder,
  FolderEntry,
  FolderItem,
  FolderObserver,
  ObserveFolderOptions,
  TrashEntry,
  Version,
  WriteOptions,
} from './types.ts';
export type { WriteAllOptions, WriteAllResult, WriteProgress } from './write-all.ts';
export { zip, type ZipOptions } from './zip.ts';
