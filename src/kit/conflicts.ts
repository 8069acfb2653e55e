export {
  CONFLICTS,
  conflictsPrefix,
  inboxesOf,
  inboxOf,
  WITHHELD_PREFIX,
} from '../core/replication/lineage/changes/names.ts';
export {
  conflictRecord,
  LISTED,
  type ConflictRecord,
} from '../core/replication/lineage/changes/conflicts.ts';
export { listConflict, shownConflicts, WATCHED_NOTE } from '../api/conflicts/listing.ts';
export { storedKey } from '../core/replication/content/sort-key.ts';
