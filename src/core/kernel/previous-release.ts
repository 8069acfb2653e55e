/**
 * Fields that this release sends but does not read. A tab or a server of 0.9.0 takes a missing field for a sign of an
 * earlier release, and then does what each comment says. Only 0.9.0 needs them, so the release after this one can
 * delete this file, and follow the compiler to its users.
 */

/** In the hello of a link. Without it, 0.9.0 sends no media, keeps bulk data on the main channel, and refuses pipes. */
export const HELLO_FIELDS: { readonly features: string[] } = {
  features: ['channels', 'bulk', 'pipes'],
};

/** In `view.prepare`. Without them, 0.9.0 gives no promise while a batch or a large plan is locked. */
export const VIEW_PREPARE_FIELDS = { knowsLargePlans: true, knowsBatches: true } as const;

/** In `replica.pull`. Without them, 0.9.0 gives no copy while such a plan is locked, and lists all versions of a slot. */
export const PULL_FIELDS = { ...VIEW_PREPARE_FIELDS, knowsChanges: true } as const;

/** In the answer to `transaction.reserve`. Without that answer, 0.9.0 rejects its own large transactions. */
export const RESERVE_ANSWER_FIELDS: { readonly isReserved: true; readonly newer: never[] } = {
  isReserved: true,
  newer: [],
};

/** In the confirmation of a run. Without it, a host of 0.9.0 stores no confirmation of an owner that is present. */
export const CONFIRMATION_FIELDS = { canHoldWords: true } as const;

/** In `lineage.away`. Without it, a network of 0.9.0 that has continued for good ignores the message. */
export const AWAY_FIELDS = { isChecked: true } as const;

/** In a gateway's welcome. Without them, a client of 0.9.0 refuses groups, files and live queries. */
export const WELCOME_FIELDS: { readonly readsWhole: true; readonly features: string[] } = {
  readsWhole: true,
  features: ['digests', 'pieces', 'in', 'live', 'groups', 'files', 'group-edits', 'has', 'deep'],
};

/** In a client's first `got`. Without it, a gateway of 0.9.0 sends no deep rows. */
export const FIRST_GOT_FIELDS = { isDeep: true } as const;

/** In the row of a disk of files. Without it, 0.9.0 takes the disk's tab for one that repairs too little, and repairs its shards too. */
export const DISK_ROW_FIELDS = { rules: 2 } as const;
