/* What a gateway needs in order to read and write for its clients. Not part of the package's API. */

export { contexts } from '../support/backend.ts';
export { ringContextOf, ringOf, watchRing } from '../ring/ring-backend.ts';
export type { OperationContext } from '../ring/operation-context.ts';
export { commitBatch } from '../local/offline/outbox/batch.ts';
export { rowKey } from '../model/index-entry.ts';
export { withIds } from '../local/offline/outbox/action-ids.ts';
export { packResult, RESULT_LIMIT } from '../local/offline/disk/results.ts';
export { definitions } from '../local/offline/actions.ts';
export type { ActionWork } from '../local/offline/outbox/catalog.ts';
export { guarded } from '../local/offline/outbox/dependencies.ts';
export { failureOf, isTransient } from '../local/offline/disk/failures.ts';
export { receiptsName, type Receipt } from '../local/offline/outbox/receipts.ts';
export { readWhere } from '../support/query-steps.ts';
export { meets } from '../model/queries/row-order.ts';
export { recordChanges, type RowChange } from '../support/row-changes.ts';
export { readAhead, ringQuery, untrustedStep } from './ring-rows.ts';
export { applyStep, stepFilters, withFilter, type RowsFilter } from '../support/row-steps.ts';
export { cascadeOnlyAsDeclared } from '../ring/constraints/deletion.ts';
export { checkReadable, fieldsOf, fieldsOfQuery } from '../model/schema/versions.ts';
export { RingQuery } from '../ring/queries/ring-query.ts';
export { unlessOutdated } from '../support/latest-version.ts';
export { rowOrderOf } from '../support/query-steps.ts';
export { onDemand } from '../support/on-demand.ts';
export { attachers, type Attacher } from '../support/attachments.ts';
export { hintOf, limitOf } from '../model/errors.ts';
export { TRANSACTION_LIMITS } from '../ring/writes/row-limit.ts';
export { inDependencyOrder } from '../model/constraints/dependency-order.ts';
