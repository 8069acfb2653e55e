export { collection, type Collection } from './collection.ts';
export type {
  CollectionOptions,
  NoOverlapOptions,
  ObserveSearchOptions,
  SearchOptions,
  SearchResult,
} from './collection-options.ts';
export type { Violation } from './constraints/violations.ts';
export type { BackgroundOptions } from './environment.ts';
export { CollectionError, type CollectionErrorCode } from './errors.ts';
export type { Folded } from './indexes/folded.ts';
export { keepIdentity } from './queries/keep-identity.ts';
export type { RowId } from './indexes/index-entry.ts';
export { actions, type ActionCall, type Actions, type ActionsOptions } from './offline/actions.ts';
export type {
  ActionContext,
  ActionFunction,
  OutboxState,
  OutboxStatus,
  PendingAction,
  RejectedAction,
} from './offline/contract.ts';
export { OutboxError, type OutboxErrorCode } from './offline/errors.ts';
export { outbox, Outbox } from './offline/outbox.ts';
export type { Query } from './queries/query.ts';
export type { TransactionQuery } from './queries/transaction-query.ts';
export type {
  Conditions,
  ObserveRowsOptions,
  Page,
  PageOptions,
  ReadOptions,
  RowsDetails,
  WhereOptions,
} from './queries/query-types.ts';
export type { ValueRange } from './queries/query-plan.ts';
export type { RowConflict } from './merges/row-conflicts.ts';
export type { RowGap } from './recovery/salvage.ts';
export type { RowOperations, RowUpdate } from './writes/row-operations.ts';
export { decodeKey, encodeKey, type KeyPart } from './runs/sort-key.ts';
export type { InputOf, OutputOf, StandardSchema } from './schema/standard-schema.ts';
export type { PartitionStore, StoreCallOptions, StoreTransaction } from './store.ts';
export { sql } from './sql/sql.ts';
export { exportFile, importFile } from './import-export/on-demand.ts';
export type { FileError } from './import-export/file-error.ts';
export type {
  ColumnOptions,
  ColumnType,
  ExportFileOptions,
  FileContent,
  ImportFileOptions,
} from './import-export/options.ts';
export type { InsertAllOptions } from './writes/insert-all.ts';
export { RowsController } from './queries/rows-controller.ts';
export { RowsSource, type RowsState } from './queries/rows-source.ts';
export type { Member, Point } from './presence/members.ts';
export { Presence } from './presence/presence.ts';
export { UndoManager, type UndoOptions, type UndoState } from './undo/undo-manager.ts';
