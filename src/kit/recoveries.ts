export {
  RECOVERIES,
  RETIREMENTS,
  SECRET_CHANGED,
} from '../core/replication/lineage/recoveries-key.ts';
export { hasBases } from '../core/replication/lineage/lineage-tag.ts';
