export { RECOVERIES } from '../core/replication/lineage/recovery.ts';
