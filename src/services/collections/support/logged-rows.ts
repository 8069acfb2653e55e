import { firstCopies, type FirstCopy } from '../../../kit/first-rows.ts';
import type { SchemaRecord } from '../model/schema-record.ts';
import { KEY_END, KEY_START } from '../model/sort-key.ts';
import type { StoredRow } from '../model/values/stored-row.ts';
import type { RowContext } from './backend.ts';
import { latestVersion } from './latest-version.ts';
import type { LoggedRows, RunDigests } from './row-copy.ts';
import { lineageOf } from './store.ts';
import { asBounds, BOUNDS } from './run-bounds.ts';
import { isWithin, runsIn, type RunEntry } from './run-entries.ts';
import { asSchema, SCHEMA, schemaPartitionOf } from './schema-partition.ts';

/* The offline engine runs this file before the page has the code of the ring's backend. */

type LoggedRuns = {
  readonly log: FirstCopy & { readonly lineage: string };
  readonly schema: SchemaRecord;
  /** The partition that lists the runs. */
  readonly directory: string;
  readonly runs: readonly RunEntry[];
};

/**
 * Finds a collection in the log that a new device has verified. Null unless all its rows are in their place: after a
 * merge or a recovery, only an opening with a majority can move them there.
 */
export function findLoggedRuns({ store, name, key }: RowContext): LoggedRuns | null {
  const log = firstCopies.get(store);
  if (!log || log.lineage !== lineageOf(store)) return null;

  const head = log.read(schemaPartitionOf(name))?.entries;
  const schema = asSchema(head?.get(SCHEMA));
  const hasOneFounding = head?.size === 2 && head.has(schema.rows);
  if (!hasOneFounding || schema.key !== key || schema.isStandIn) return null;

  const directory = `${schemaPartitionOf(name)}/${schema.rows}`;
  const entries = log.read(directory)?.entries;
  const runs = entries && runsIn(entries, KEY_START, KEY_END);
  return runs ? { log, schema, directory, runs } : null;
}

/** The rows of that collection. Null also if a run does not have the bounds that the directory lists. */
export function readLoggedRows(context: RowContext): LoggedRows | null {
  const logged = findLoggedRuns(context);
  if (!logged) return null;

  const { log, schema, runs } = logged;
  const rows = new Map<string, StoredRow>();
  const digests = new Map<string, NonNullable<ReturnType<RunDigests['get']>>>();
  for (const run of runs) {
    const { low, high } = run;
    const found = log.read(run.name);
    const bounds = asBounds(found?.entries.get(BOUNDS));
    if (!found || bounds?.low !== low || bounds.high !== high) return null;
    for (const [at, row] of found.entries) if (isWithin(at, run)) rows.set(at, row as StoredRow);
    digests.set(run.name, { low, high, digest: found.digest });
  }

  latestVersion(context.store, context.name, schema.latest);
  return { lineage: log.lineage, rows, digests };
}
