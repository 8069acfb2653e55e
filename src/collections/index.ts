export {
  collection,
  type Collection,
  type CollectionOptions,
  type Conditions,
  type ObserveSearchOptions,
  type SearchOptions,
  type SearchResult,
  type WhereOptions,
} from './collection.ts';
export { CollectionError, type CollectionErrorCode } from './errors.ts';
export type { Folded } from './folded.ts';
export { keepIdentity } from './keep-identity.ts';
export type { RowId } from './index-entry.ts';
export type { ObserveRowsOptions, Page, PageOptions, Query } from './query.ts';
export type { ValueRange } from './query-plan.ts';
export type { RowOperations, RowUpdate } from './row-operations.ts';
export { decodeKey, encodeKey, type KeyPart } from './sort-key.ts';
export type { InputOf, OutputOf, StandardSchema } from './standard-schema.ts';
export type { PartitionStore, StoreCallOptions, StoreTransaction } from './store.ts';
export { sql } from './sql/sql.ts';
export { exportFile, importFile } from './files/on-demand.ts';
export type { FileError } from './files/file-error.ts';
export type {
  ColumnOptions,
  ColumnType,
  ExportFileOptions,
  FileContent,
  ImportFileOptions,
} from './files/options.ts';
export type { InsertAllOptions } from './insert-all.ts';
export { RowsController } from './rows-controller.ts';
export { RowsSource, type RowsState } from './rows-source.ts';
export type { Member, Point } from './presence/members.ts';
export { Presence } from './presence/presence.ts';
export { UndoManager, type UndoOptions, type UndoState } from './undo/undo-manager.ts';
