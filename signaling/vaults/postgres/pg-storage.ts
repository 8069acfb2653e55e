import { isDeepStrictEqual } from 'node:util';
import type { GlanceTarget } from '../../../src/runtime/vault/server/view-server.ts';
import { LogsInUse, type KnownVault, type Storage, type StorageOptions } from '../storage.ts';
import { Database } from './database.ts';
import { PgLog } from './pg-log.ts';
import { GLANCE, KNOWN } from './statements.ts';
import {
  accessOf,
  deleteGeneration,
  IS_MARKER,
  IS_STORED,
  migrate,
  recount,
  type VaultRow,
} from './tables.ts';
import { Totals } from './totals.ts';

/** No process knows whether the others still run. A staged generation that has not grown for this long is abandoned. */
const ABANDONED = `staged is not null and written_at < now() - interval '10 minutes'`;

type Glanced = { readonly vault: KnownVault; readonly pieces: Map<string, Uint8Array | null> };

type GlanceRow = KnownVault & {
  readonly at: number;
  readonly name: string | null;
  readonly head: Uint8Array | null;
};

/** The vaults in a PostgreSQL database, which several processes may share. */
export class PgStorage implements Storage {
  isNew = false;
  readonly #database: Database;
  readonly #totals: Totals;
  readonly #logs: LogsInUse<PgLog>;

  private constructor(database: Database, totals: Totals) {
    this.#database = database;
    this.#totals = totals;
    this.#logs = new LogsInUse(id => new PgLog(id, database, totals));
  }

  /** Creates or upgrades the tables. */
  static async open(address: string, options: StorageOptions): Promise<PgStorage> {
    let isOpen = false; // Until then the caller gets the error.
    const totals = new Totals(options);
    const database = new Database(address, error => {
      if (isOpen) options.onError(error);
    });
    const storage = new PgStorage(database, totals);
    try {
      storage.isNew = await database.transaction(migrate);
      await storage.survey();
      isOpen = true;
      return storage;
    } catch (error) {
      await database.close();
      throw (error as Error).cause ?? error;
    }
  }

  /** The marks use it too. */
  get database(): Database {
    return this.#database;
  }

  get status(): Storage['status'] {
    return this.#totals.status;
  }

  get reached(): Storage['reached'] {
    return this.#totals.reached;
  }

  async vaultOf(network: string): ReturnType<Storage['vaultOf']> {
    const [vault] = await this.#database.query<KnownVault>(
      `select ${KNOWN} from tabring_vaults where network = $1`,
      network,
    );
    return vault ?? null;
  }

  /** Reads the vault and the pieces of all targets in one statement. The result has null for a target without a vault. */
  async glanceAt(targets: readonly GlanceTarget[]): Promise<(Glanced | null)[]> {
    const networks = targets.map(target => target.network);
    const prefixes = targets.map(target => target.prefix);
    const rows = await this.#database.query<GlanceRow>(GLANCE, networks, prefixes);

    const found = targets.map((): Glanced | null => null);
    for (const { at, name, head, ...vault } of rows) {
      const { pieces } = (found[at] ??= { vault, pieces: new Map() });
      if (name !== null) pieces.set(name, head);
    }
    return found;
  }

  async list(): Promise<string[]> {
    const sql = `select id from tabring_vaults where ${IS_STORED} order by id`;
    return (await this.#database.query<{ id: string }>(sql)).map(row => row.id);
  }

  use<Result>(id: string, use: (log: PgLog) => Promise<Result>): Promise<Result> {
    return this.#logs.use(id, use);
  }

  async fault(): Promise<string | null> {
    try {
      await this.#database.transaction(query =>
        query('update tabring_server set version = version'),
      );
      return this.#database.isFull ? "the database's disk is full" : null;
    } catch (error) {
      return (error as Error).message;
    }
  }

  async survey(): Promise<void> {
    const database = this.#database;
    await database.transaction(async query => {
      const sql = `select * from tabring_vaults where ${ABANDONED} for no key update skip locked`;
      for (const row of await query<VaultRow>(sql)) {
        await deleteGeneration(query, row, row.staged);
        await recount(query, row);
      }
    });
    await this.#totals.measure(database.query);
    // Another process may have created a log for which tabs wait here, or may have changed its access.
    const { all } = this.#logs;
    const sql = `select id, tokens, is_deleted from tabring_vaults where id = any($1) and ${IS_MARKER}`;
    const rows = await database.query<VaultRow & { id: string }>(sql, [...all.keys()]);
    const found = new Map(rows.map(row => [row.id, row]));
    for (const [id, log] of all) {
      if (!log.exists || !isDeepStrictEqual(log.access, accessOf(found.get(id)))) {
        await log.refresh();
      }
    }
  }

  close(): Promise<void> {
    return this.#database.close();
  }
}
