export { RECOVERIES } from '../core/replication/lineage/recoveries-key.ts';
