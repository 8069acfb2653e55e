/* What a gateway needs in order to read and write for its clients. Not part of the package's API. */

export { contexts } from '../support/backend.ts';
export { ringContextOf, ringOf } from '../ring/ring-backend.ts';
export type { OperationContext } from '../ring/operation-context.ts';
export { commitBatch } from '../local/offline/batch.ts';
export { rowKey } from '../model/index-entry.ts';
export { withIds } from '../local/offline/action-ids.ts';
export { packResult, RESULT_LIMIT } from '../local/offline/results.ts';
export { definitions } from '../local/offline/actions.ts';
export type { ActionWork } from '../local/offline/catalog.ts';
export { guarded } from '../local/offline/dependencies.ts';
export { failureOf, isTransient } from '../local/offline/failures.ts';
export { receiptsName, type Receipt } from '../local/offline/receipts.ts';
export { readWhere } from '../support/query-steps.ts';
export { meets } from '../model/queries/row-order.ts';
export { recordChanges, type RowChange } from '../support/row-changes.ts';
export { readAhead, ringQuery, untrustedStep } from './ring-rows.ts';
export { applyStep, stepFilters } from '../support/row-steps.ts';
export { cascadeOnlyAsDeclared } from '../ring/constraints/deletion.ts';
export { checkReadable, fieldsOf, fieldsOfQuery } from '../model/schema/versions.ts';
export { RingQuery } from '../ring/queries/ring-query.ts';
export { unlessOutdated } from '../support/latest-version.ts';
export { RingWatch } from '../ring/queries/ring-watch.ts';
export { rowOrderOf } from '../support/query-steps.ts';
export { onDemand } from '../ring/attachments/on-demand.ts';
export { attachers, type Attacher } from '../support/attachments.ts';
