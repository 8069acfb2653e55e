export { decodeValue, encodeValue } from '../api/arguments.ts';
export {
  DELIVERIES,
  rowTrailOf,
  senderOf,
  tagOfLineage,
  VALUE_SUFFIX,
} from '../core/replication/lineage/changes/names.ts';
export { rowRecord, type RowRecord } from '../core/replication/lineage/changes/records.ts';
export * from '../core/replication/lineage/changes/steps.ts';
