import { VaultRefusal } from '../../../src/runtime/vault/frames.ts';
import type { Access } from '../../../src/runtime/vault/server/stored-log.ts';
import { blobUsage } from '../limits.ts';
import { OPEN_ACCESS, type Origin } from '../storage.ts';
import type { Query } from './database.ts';

/** A row and its entry in the index take about this much beside the record. */
export const RECORD_COST_BYTES = 128;

/** Entry N takes the tables from version N to the next one. */
const MIGRATIONS = [
  `create table tabring_server (
    version int not null,
    -- The new vaults that still count towards the hourly limit, and when that was.
    creations float8 not null default 0,
    created_at timestamptz not null default now()
  );
  insert into tabring_server (version) values (0);
  create sequence tabring_generations;
  create table tabring_vaults (
    key bigint generated always as identity primary key,
    id text not null unique,
    network text not null unique,
    fence bigint not null default 0,
    format int not null default 1,
    generation bigint,
    is_ended bool not null default false,
    staged bigint,
    written_at timestamptz not null default now(),
    bytes bigint not null default 0,
    cost bigint not null default 0
  );
  create table tabring_records (
    vault bigint references tabring_vaults on delete cascade,
    generation bigint,
    number bigint,
    bytes bytea not null,
    primary key (vault, generation, number)
  );
  create table tabring_blobs (
    vault bigint references tabring_vaults on delete cascade,
    generation bigint,
    name text,
    bytes bytea not null,
    primary key (vault, generation, name)
  );
  -- Sealed bytes do not compress.
  alter table tabring_records alter bytes set storage external;
  alter table tabring_blobs alter bytes set storage external`,
  `alter table tabring_vaults
    add tokens text[] not null default '{}',
    add is_deleted bool not null default false,
    add idle_days int,
    add idle_day int,
    add file_bytes bigint not null default 0,
    add file_cost bigint not null default 0;
  create table tabring_pieces (
    vault bigint references tabring_vaults on delete cascade,
    name text collate "C",
    bytes bytea not null,
    primary key (vault, name)
  );
  alter table tabring_pieces alter bytes set storage external`,
  'alter table tabring_vaults add base float8',
];

/** A row of `tabring_vaults`. `generation` is the log, and it is null while the first one is staged. */
export type VaultRow = {
  readonly key: string;
  readonly network: string;
  readonly fence: string;
  readonly format: number;
  readonly generation: string | null;
  readonly is_ended: boolean;
  readonly staged: string | null;
  readonly bytes: string;
  readonly cost: string;
  /** See `Standing`. */
  readonly base: number | null;
  readonly tokens: readonly string[];
  readonly is_deleted: boolean;
  readonly idle_days: number | null;
  readonly idle_day: number;
  readonly file_cost: string;
};

/** The row has no generation, so it takes no vault's place. */
export const IS_EMPTY = 'coalesce(generation, staged) is null';

export const IS_MARKER = `(is_deleted or tokens <> '{}')`;

export const IS_STORED = `(generation is not null or ${IS_MARKER})`;

export const accessOf = (row: VaultRow | undefined): Access =>
  row ? { tokens: row.tokens, isDeleted: row.is_deleted } : OPEN_ACCESS;

/** The version of the tables, or 0. Throws for those of a later release. */
async function versionOf(query: Query): Promise<number> {
  const found = await query(`select where to_regclass('tabring_server') is not null`);
  const [{ version } = { version: 0 }] =
    found.length > 0 ? await query<{ version: number }>('select version from tabring_server') : [];
  if (version <= MIGRATIONS.length) return version;
  const message = `the tables have version ${version}, but this server knows up to version ${MIGRATIONS.length}`;
  throw new VaultRefusal('failed', message);
}

/** For a reader, which upgrades nothing. Resolves with whether there are tables. */
export async function checkTables(query: Query): Promise<boolean> {
  const version = await versionOf(query);
  if (version === 1) {
    throw new Error('The tables are outdated. Start the server once to upgrade them.');
  }
  return version > 0;
}

/** Creates or upgrades the tables, in a transaction. Resolves with whether there were none. */
export async function migrate(query: Query): Promise<boolean> {
  await query(`select pg_advisory_xact_lock(hashtext('tabring_server'))`);
  const version = await versionOf(query);
  for (const migration of MIGRATIONS.slice(version)) await query(migration);
  await query('update tabring_server set version = $1', MIGRATIONS.length);
  return version === 0;
}

/** The caller has locked the vault's row, and calls `recount` afterwards. */
export async function deleteGeneration(
  query: Query,
  { key }: VaultRow,
  generation: string | null,
): Promise<void> {
  if (generation === null) return;
  await query(
    `with records as (delete from tabring_records where vault = $1 and generation = $2),
      blobs as (delete from tabring_blobs where vault = $1 and generation = $2)
    update tabring_vaults set staged = nullif(staged, $2) where key = $1`,
    key,
    generation,
  );
}

/** As `deleteGeneration`, for all but the one that is `kept`, which is staged afterwards. */
export async function deleteGenerations(
  query: Query,
  { key }: VaultRow,
  kept: string | null,
): Promise<void> {
  const others = 'vault = $1 and generation is distinct from $2';
  await query(
    `with records as (delete from tabring_records where ${others}), blobs as (delete from tabring_blobs where ${others})
    update tabring_vaults set generation = null, staged = $2, idle_days = null where key = $1`,
    ...[key, kept],
  );
}

/** As `deleteGeneration`, for all generations and files. */
export async function deleteData(query: Query, row: VaultRow): Promise<void> {
  await deleteGenerations(query, row, null);
  await deletePieces(query, row);
}

async function deletePieces(query: Query, { key }: VaultRow): Promise<void> {
  await query(
    `with pieces as (delete from tabring_pieces where vault = $1)
    update tabring_vaults set file_bytes = 0, file_cost = 0 where key = $1`,
    key,
  );
}

export async function commitStaged(
  query: Query,
  row: VaultRow,
  { isEnd, format }: Omit<Origin, 'first'>,
): Promise<void> {
  if (isEnd) {
    await deleteGeneration(query, row, row.generation);
    await deletePieces(query, row);
  }
  await query(
    `update tabring_vaults set generation = staged, staged = null, is_ended = $2, format = greatest(format, $3)
    where key = $1`,
    ...[row.key, isEnd, format],
  );
}

export async function setAccess(query: Query, { key }: VaultRow, access: Access): Promise<void> {
  const sql = 'update tabring_vaults set tokens = $2, is_deleted = $3 where key = $1';
  await query(sql, key, access.tokens, access.isDeleted);
}

/** Measures the vault, or deletes its row if it has no generation and is no marker. */
export async function recount(query: Query, { key }: VaultRow): Promise<VaultRow | undefined> {
  await query(
    `delete from tabring_vaults where key = $1 and ${IS_EMPTY} and tokens = '{}' and not is_deleted`,
    key,
  );
  const [row] = await query<VaultRow>(
    `update tabring_vaults set (bytes, cost) = (
      select coalesce(sum(size), 0), coalesce(sum(size + extra), 0) from (
        select length(bytes), ${RECORD_COST_BYTES} from tabring_records where vault = $1 union all
        select length(bytes), ${blobUsage(0).cost} from tabring_blobs where vault = $1
      ) as pieces (size, extra)
    ) where key = $1 returning *`,
    key,
  );
  return row;
}
