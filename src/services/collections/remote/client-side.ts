/* What a client needs in order to be the store of collections. Not part of the package's API. */

export { environmentOf } from '../environment.ts';
export { CollectionError, type CollectionErrorCode } from '../errors.ts';
export { rowIntent } from '../offline/catalog.ts';
export type { RowCall, RowFeed, RowSink } from '../offline/contract.ts';
export { devices } from '../offline/device.ts';
export { MemoryRecords, recordsDevice } from '../offline/memory-device.ts';
export { revivers } from '../offline/failures.ts';
export { withEngine } from '../offline/on-demand.ts';
export { Receipts } from '../offline/receipts.ts';
export { idOf, type Failure, type SavedAction } from '../offline/records.ts';
export type { OperationContext } from '../operation-context.ts';
export type { QueryOptions } from '../queries/query-steps.ts';
export type { RowPage, RowWindow } from '../queries/row-order.ts';
export { visible } from '../schema/row-validator.ts';
export type { CopyChanges } from '../search/local-copy.ts';
export type { StorePage } from '../store.ts';
export { Turns } from '../turns.ts';
export { isSameValue } from '../values/same-value.ts';
export type { StoredRow } from '../values/stored-row.ts';
export type { RowStep } from '../writes/row-operations.ts';
export { remotes, type Batch, type CopySource, type Remote, type RemoteRows } from './contract.ts';
