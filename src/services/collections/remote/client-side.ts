/* What a client needs in order to be the store of collections. Not part of the package's API. */

export type { Batch } from '../local/offline/outbox/batch.ts';
export { rowIntent } from '../local/offline/outbox/row-intent.ts';
export { isReopened } from '../local/offline/copy/drafting.ts';
export { revivers } from '../local/offline/disk/failures.ts';
export { MemoryRecords, recordsDevice } from '../local/offline/disk/memory-device.ts';
export { withEngine } from '../local/offline/on-demand.ts';
export { pack, unpack } from '../local/offline/disk/packed.ts';
export { Receipts } from '../local/offline/outbox/receipts.ts';
export {
  idOf,
  type Failure,
  type Intent,
  type SavedAction,
} from '../local/offline/disk/records.ts';
export { REMOTE } from '../local/remote.ts';
export { CollectionError, type CollectionErrorCode } from '../model/errors.ts';
export type { RowPage, RowWindow } from '../model/queries/row-order.ts';
export { visible } from '../model/schema/row-validator.ts';
export { isSameValue } from '../../../kit/same-value.ts';
export type { StoredRow } from '../model/values/stored-row.ts';
export type { RemoteRooms } from '../presence/presence.ts';
export type {
  Outcome,
  Read,
  Snapshot,
  Watch,
  Backend,
  RowCall,
  RowContext,
  RowStep,
} from '../support/backend.ts';
export { environmentOf } from '../support/environment.ts';
export type { QueryOptions } from '../support/query-types.ts';
export { RowCopy, type RowSource, type SourcePorts } from '../support/row-copy.ts';
export { hasFunction } from '../support/row-steps.ts';
export type { StorePage } from '../support/store.ts';
export { needsNewPage, outdatedPage } from '../model/errors.ts';
export type { LatestVersion } from '../model/schema-record.ts';
export { changedFields, type Fields } from '../model/schema/update-fields.ts';
export { hashOf } from '../model/values/hash-value.ts';
export { latestVersion } from '../support/latest-version.ts';
export type { Outgoing } from '../local/remote.ts';
export { compareKeys } from '../model/sort-key.ts';
export { isLongList, PAGE_SIZES } from '../support/query-steps.ts';
