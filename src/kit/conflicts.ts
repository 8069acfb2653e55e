export {
  CONFLICTS,
  conflictsPrefix,
  inboxesOf,
  WITHHELD_PREFIX,
} from '../core/replication/lineage/changes/names.ts';
export { conflictRecord, LISTED } from '../core/replication/lineage/changes/conflicts.ts';
export { listConflict } from '../api/conflicts/listing.ts';
export { storedKey } from '../core/replication/content/sort-key.ts';
