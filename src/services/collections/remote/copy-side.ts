/* What a gateway needs in order to feed the offline copies of its clients. Not part of the package's API. */

export type { Plan } from '../model/queries/query-plan.ts';
export type { RowCache } from '../ring/row-cache.ts';
export { ALL_ROWS } from '../ring/queries/read-steps.ts';
export { planOfScope, scopedCache } from '../ring/scoped-cache.ts';
export { refreshWhole, type CachedRun } from '../ring/whole-commits.ts';
