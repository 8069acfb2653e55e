/* What a client needs in order to be the store of collections. Not part of the package's API. */

export { environmentOf } from '../support/environment.ts';
export { CollectionError, type CollectionErrorCode } from '../model/errors.ts';
export { rowIntent } from '../local/offline/catalog.ts';
export type { RowCall, RowFeed, RowSink } from '../local/offline/contract.ts';
export { devices } from '../local/offline/device.ts';
export { MemoryRecords, recordsDevice } from '../local/offline/memory-device.ts';
export { revivers } from '../local/offline/failures.ts';
export { withEngine } from '../local/offline/on-demand.ts';
export { Receipts } from '../local/offline/receipts.ts';
export { idOf, type Failure, type SavedAction } from '../local/offline/records.ts';
export type { OperationContext } from '../ring/operation-context.ts';
export type { QueryOptions } from '../ring/queries/query-steps.ts';
export type { RowPage, RowWindow } from '../model/queries/row-order.ts';
export { visible } from '../model/schema/row-validator.ts';
export type { CopyChanges } from '../local/local-copy.ts';
export type { StorePage } from '../support/store.ts';
export { Turns } from '../support/turns.ts';
export { isSameValue } from '../model/values/same-value.ts';
export type { StoredRow } from '../model/values/stored-row.ts';
export type { RowStep } from '../ring/writes/row-operations.ts';
export {
  remotes,
  type Batch,
  type CopySource,
  type Remote,
  type RemoteRows,
} from '../local/contract.ts';
