/**
 * Prefix of the records of a standby copy in the table `meta`. Stored: releases before 0.5.0 ignore unknown keys of
 * that table.
 */
export const STANDBY_PREFIX = 'standby ';

export function isStandbyRecord(record: {
  readonly table: string;
  readonly key: string | null;
}): boolean {
  return record.table === 'meta' && record.key?.startsWith(STANDBY_PREFIX) === true;
}

/** The record in `meta` which says that the peer's standby copy is its browser's cache of a vault's log. */
export const IN_LOG_KEY = 'standbyInLog';

/** The record in `meta` of when an owner's replicas were last known to be up to date. */
export const REPLICA_AGE_KEY = 'replicaAge';
