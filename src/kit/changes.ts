export { decodeValue, encodeValue } from '../api/arguments.ts';
export { VALUE_BYTES_MAX } from '../core/kernel/schema.ts';
export {
  DELIVERIES,
  LOSSY_DELIVERY,
  rowTrailOf,
  senderOf,
  tagOfLineage,
  VALUE_SUFFIX,
} from '../core/replication/lineage/changes/names.ts';
export { authorOf } from '../core/replication/lineage/changes/cut-off.ts';
export * from '../core/replication/lineage/changes/former.ts';
export {
  OF_FORMER,
  rowRecord,
  type RowRecord,
} from '../core/replication/lineage/changes/records.ts';
export * from '../core/replication/lineage/changes/steps.ts';
export * from '../core/replication/lineage/changes/due-changes.ts';
export { noteResult, noteRewrite } from '../core/replication/lineage/changes/past.ts';
export { isRecovery } from '../core/replication/lineage/recovery.ts';
export { BEGUN_HERE } from '../core/replication/lineage/unknown-slots.ts';
