export { collection, type Collection } from './collection.ts';
export type {
  CollectionOptions,
  Conditions,
  ObserveSearchOptions,
  SearchOptions,
  SearchResult,
  WhereOptions,
} from './collection-options.ts';
export { CollectionError, type CollectionErrorCode } from './errors.ts';
export type { Folded } from './folded.ts';
export { keepIdentity } from './keep-identity.ts';
export type { RowId } from './index-entry.ts';
export { actions, type ActionCall, type Actions, type ActionsOptions } from './offline/actions.ts';
export type {
  ActionFunction,
  OutboxState,
  OutboxStatus,
  PendingAction,
  RejectedAction,
} from './offline/contract.ts';
export { OutboxError, type OutboxErrorCode } from './offline/errors.ts';
export { outbox, Outbox } from './offline/outbox.ts';
export type { Query } from './query.ts';
export type {
  ObserveRowsOptions,
  Page,
  PageOptions,
  ReadOptions,
  RowsDetails,
} from './query-types.ts';
export type { ValueRange } from './query-plan.ts';
export type { RowConflict } from './row-conflicts.ts';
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
