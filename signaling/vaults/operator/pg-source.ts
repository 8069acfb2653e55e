import { Database, type Query } from '../postgres/database.ts';
import {
  accessOf,
  checkTables,
  deleteData,
  IS_STORED,
  recount,
  setAccess,
  type VaultRow,
} from '../postgres/tables.ts';
import { damaged } from '../records.ts';
import { checkFormat } from '../storage.ts';
import { stateOf, type VaultImage, type VaultSource, type VaultSummary } from './source.ts';

/** A statement fetches this many rows, so that it ends in time on a slow line. */
const PAGE_ROW_COUNT = 64;

const VAULT = `select * from tabring_vaults where id = $1 and ${IS_STORED}`;

/** The vaults in a database that servers may be using. Only `delete` writes, so a replica will do for the rest. */
export class PgSource implements VaultSource {
  readonly #database: Database;

  constructor(address: string) {
    this.#database = new Database(address, () => {}); // The caller gets the error.
  }

  async list(): Promise<string[]> {
    const { query } = this.#database;
    if (!(await checkTables(query))) return [];
    const sql = `select id from tabring_vaults where ${IS_STORED} order by id`;
    return (await query<{ id: string }>(sql)).map(row => row.id);
  }

  async summaryOf(id: string): Promise<VaultSummary | null> {
    type Row = VaultRow & { file_bytes: string; written_at: Date };
    const [row] = await this.#database.query<Row>(VAULT, id);
    if (!row) return null;
    const state = stateOf(accessOf(row), row.generation ? { isEnd: row.is_ended } : null);
    const bytes = Number(row.bytes);
    const fileBytes = Number(row.file_bytes);
    return { id, state, bytes, fileBytes, lastUsed: row.written_at };
  }

  read(id: string): Promise<VaultImage | null> {
    return this.#database.snapshot(async query => {
      const [row] = await query<VaultRow>(VAULT, id);
      if (!row) return null;
      checkFormat(row.format);
      const own = 'where vault = $2 and generation = $3';
      const records = [] as Uint8Array[];
      const blobs = new Map<string, Uint8Array>();
      const values = [row.key, row.generation];
      let first = 0;
      for await (const [number, bytes] of rowsOf(
        query,
        `tabring_records ${own}`,
        'number',
        values,
      )) {
        first ||= Number(number);
        const next = first + records.length;
        if (Number(number) !== next) throw damaged(`record ${next} is missing`);
        records.push(bytes);
      }
      for await (const blob of rowsOf(query, `tabring_blobs ${own}`, 'name', values)) {
        blobs.set(...blob);
      }
      if (row.generation && first === 0) throw damaged('its records are missing');
      const origin = row.generation ? { first, format: row.format, isEnd: row.is_ended } : null;
      return { network: row.network, access: accessOf(row), origin, records, blobs };
    });
  }

  piecesOf(id: string): AsyncIterable<[string, Uint8Array]> {
    const from = 'tabring_pieces where vault = (select key from tabring_vaults where id = $2)';
    return rowsOf(this.#database.query, from, 'name', [id]);
  }

  delete(id: string): Promise<void> {
    return this.#database.transaction(async query => {
      for (const row of await query<VaultRow>(`${VAULT} for no key update`, id)) {
        await deleteData(query, row);
        await setAccess(query, row, { tokens: [], isDeleted: true });
        await recount(query, row);
      }
    });
  }

  close(): Promise<void> {
    return this.#database.close();
  }
}

/** The column `key` and the bytes of each row, in the order of that column. `values` begin at `$2`. */
async function* rowsOf(
  query: Query,
  from: string,
  key: 'number' | 'name',
  values: readonly unknown[],
): AsyncGenerator<[string, Uint8Array]> {
  const sql = `select ${key}, bytes from ${from} and ${key} > $1 order by ${key} limit ${PAGE_ROW_COUNT}`;
  for (let after: string | undefined = '0'; after !== undefined;) {
    const rows: (Record<typeof key, string> & { bytes: Buffer })[] = await query(
      sql,
      after,
      ...values,
    );
    for (const row of rows) yield [row[key], row.bytes];
    after = rows[PAGE_ROW_COUNT - 1]?.[key];
  }
}
