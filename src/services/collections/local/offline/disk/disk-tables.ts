import { CollectionError } from '../../../model/errors.ts';
import type { LatestVersion } from '../../../model/schema-record.ts';
import type { StoredRow } from '../../../model/values/stored-row.ts';
import type { DiskTransaction } from './device.ts';
import { parseRecord, rowRecordSchema, tableSchema } from './records.ts';

/* The rows of the offline copies on disk, with a log of their latest revisions. */

/** A tab that has missed more revisions of a table, or a larger one, reads all its rows. */
const LOG_LENGTH_MAX = 16;
const LOG_KEYS_MAX = 200;

/** The lineage of a copy that was deleted. Its record stays, so that other tabs see a new revision. */
const DROPPED = '';

const tableKey = (name: string): string => `table/${name}`;
export const pagesKey = (name: string): string => `pages/${name}`;
const rowPrefix = (name: string): string => `row/${JSON.stringify(name)}`;
const rowKeyOf = (name: string, key: string): string => `${rowPrefix(name)}/${key}`;

/** Rows by their keys; undefined for a deleted one. */
export type RowChanges = ReadonlyMap<string, StoredRow | undefined>;

export interface TableNews {
  readonly revision: number;
  /** Null if the disk has no copy. */
  readonly lineage: string | null;
  /** Whether `rows` has all rows, not only the changed ones. */
  readonly isWhole: boolean;
  readonly rows: RowChanges;
  readonly latest?: LatestVersion | undefined;
}

/** Tells the tab the latest version of a collection that is on disk, and returns the one that the tab knows. */
export type LatestPort = (
  name: string,
  stored: LatestVersion | undefined,
) => LatestVersion | undefined;

export function superseded(): CollectionError {
  return new CollectionError('aborted', 'another tab has taken over the outbox');
}

export async function tableNames(tx: DiskTransaction): Promise<string[]> {
  return (await tx.keys(tableKey(''), 'table0')).map(key => key.slice(tableKey('').length));
}

export async function tableOf(tx: DiskTransaction, name: string) {
  const record = await tx.get(tableKey(name));
  return record === undefined
    ? { revision: 0, lineage: null, log: [], latest: undefined }
    : parseRecord(tableSchema, record);
}

/** Null if the table is at the known revision. */
export async function readTable(
  tx: DiskTransaction,
  name: string,
  known: number,
): Promise<TableNews | null> {
  const { revision, lineage, log, latest } = await tableOf(tx, name);
  if (revision === known) return null;
  const isWhole = known <= 0 || known > revision || revision - known > log.length;
  const keys = isWhole ? [] : [...new Set(log.slice(known - revision).flat())];
  const records = await (isWhole
    ? tx.list(`${rowPrefix(name)}/`, `${rowPrefix(name)}0`)
    : Promise.all(keys.map(key => tx.get(rowKeyOf(name, key)))));
  const rows = new Map<string, StoredRow | undefined>(keys.map(key => [key, undefined]));
  for (const record of records) {
    if (record !== undefined) rows.set(...parseRecord(rowRecordSchema, record));
  }
  return { revision, lineage: lineage === DROPPED ? null : lineage, isWhole, rows, latest };
}

export async function dropTable(tx: DiskTransaction, name: string): Promise<void> {
  const { revision } = await tableOf(tx, name);
  for (const key of await tx.keys(`${rowPrefix(name)}/`, `${rowPrefix(name)}0`)) tx.delete(key);
  tx.delete(pagesKey(name));
  tx.put(tableKey(name), { revision: revision + 1, lineage: DROPPED, log: [] });
}

export async function writeTable(
  tx: DiskTransaction,
  name: string,
  lineage: string,
  { revision, rows }: { readonly revision: number; readonly rows: RowChanges },
  latestOf: LatestPort,
): Promise<void> {
  const before = await tableOf(tx, name);
  if (before.revision !== revision) throw superseded();
  for (const [key, row] of rows) {
    if (row) tx.put(rowKeyOf(name, key), [key, row]);
    else tx.delete(rowKeyOf(name, key));
  }
  tx.delete(pagesKey(name)); // They may have a deleted row.
  const log = rows.size > LOG_KEYS_MAX ? [] : [...before.log, [...rows.keys()]];
  const record = { revision: revision + 1, lineage, log: log.slice(-LOG_LENGTH_MAX) };
  const latest = latestOf(name, before.latest);
  tx.put(tableKey(name), latest ? { ...record, latest } : record);
}
