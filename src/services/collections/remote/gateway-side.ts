/* What a gateway needs in order to read and write for its clients. Not part of the package's API. */

export { contexts } from '../import-export/contexts.ts';
export { rowKey } from '../indexes/index-entry.ts';
export { definitions } from '../offline/actions.ts';
export type { ActionWork } from '../offline/catalog.ts';
export { guarded } from '../offline/dependencies.ts';
export { failureOf, isTransient } from '../offline/failures.ts';
export { receiptsName } from '../offline/receipts.ts';
export { readWhere } from '../queries/query-steps.ts';
export { meets } from '../queries/row-order.ts';
export { LocalCopy } from '../search/local-copy.ts';
export { recordChanges, type RowChange } from '../undo/row-changes.ts';
export { checkedWork, type RowRule } from './checked-work.ts';
export { readAhead, ringQuery, untrustedStep } from './ring-rows.ts';
export { applyStep } from '../writes/row-operations.ts';
