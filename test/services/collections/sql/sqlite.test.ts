import assert from 'node:assert/strict';
import initSqlite, { type Database } from '@sqlite.org/sqlite-wasm';
import * as v from 'valibot';
import { collection, CollectionError, sql } from '../../../../src/services/collections/index.ts';
import { Random } from '../../../../src/simulation/world/random.ts';
import { isLong } from '../../../support/scale.ts';
import { MemoryStore } from '../memory-store.ts';
import {
  generateRows,
  QueryGenerator,
  TABLE_NAMES,
  type Cell,
  type GeneratedQuery,
  type Row,
} from './queries.ts';

/*
 * Goal: `sql` gives SQLite's answer or an error. Method: generated queries run over the same generated rows in both.
 * A valid query must be answered. A sloppy one may be refused, but must not get another answer.
 */

const SEED_COUNT = isLong ? 60 : 2;
const QUERIES_PER_SEED = 150;

const sqlite = await initSqlite();

const FIELDS = {
  id: v.number(),
  i: v.nullish(v.number()),
  r: v.nullish(v.number()),
  s: v.nullish(v.string()),
  u: v.nullish(v.string()),
  f: v.nullish(v.boolean()),
  mixed: v.nullish(v.union([v.number(), v.string()])),
  tags: v.nullish(v.array(v.string())),
};

const toSqlite = (value: unknown): string | number | null =>
  typeof value === 'boolean' ? Number(value) : (value as string | number | null);

function createTable(database: Database, name: string, rows: readonly Row[]): void {
  const names = [...Object.keys(FIELDS), `${name}_only`];
  const isReal = rows.some(({ r }) => typeof r === 'number' && !Number.isInteger(r));
  const places = names.map(column => (column === 'r' && isReal ? 'CAST(? AS REAL)' : '?'));
  // No declared types: SQLite would convert the text '1' to compare it with a column declared as a number.
  database.exec(`CREATE TABLE ${name} (${names.join()})`);
  for (const row of rows) {
    const cells = names.map(column => row[column] ?? null);
    const bind = cells.map(cell => (Array.isArray(cell) ? JSON.stringify(cell) : toSqlite(cell)));
    database.exec({ sql: `INSERT INTO ${name} VALUES (${places.join()})`, bind });
  }
}

/** SQLite has no ILIKE. Its REGEXP has the same precedence, and calls this function. */
function ilike(_: unknown, pattern: unknown, text: unknown): number | null {
  if (pattern === null || text === null) return null;
  const fold = (value: unknown): string[] => Array.from(String(value).toLowerCase());
  const matches = ([first, ...rest]: string[], letters: string[]): boolean => {
    if (first === undefined) return letters.length === 0;
    if (first === '%' && matches(rest, letters)) return true;
    if (letters.length === 0) return false;
    if (first === '%') return matches([first, ...rest], letters.slice(1));
    return (first === '_' || first === letters[0]) && matches(rest, letters.slice(1));
  };
  return Number(matches(fold(pattern), fold(text)));
}

function askSqlite(database: Database, { text, values }: GeneratedQuery): unknown[][] {
  const bind: Cell[] = [];
  const place = (value: Cell): string => `?${bind.push(value)}`;
  const statement = text
    .replaceAll('@', '')
    .replaceAll('ILIKE', 'REGEXP')
    .replaceAll(' / ', ' * 1.0 / ') // SQLite would divide integers as integers.
    .replaceAll(/IN (?:\(\?(\d+)\)|\?(\d+))|\?(\d+)/g, (_, enclosed, bare, single) => {
      const cells = [values[Number(enclosed ?? bare ?? single)] ?? null].flat();
      const list = cells.map(place).join();
      return single === undefined ? `IN (${list})` : list;
    });
  const options = bind.length === 0 ? {} : { bind: bind.map(toSqlite) };
  return database.exec({ sql: statement, ...options, rowMode: 'array', returnValue: 'resultRows' });
}

async function askTabring(tables: ReadonlyMap<string, unknown>, query: GeneratedQuery) {
  const pieces = query.text.split(/(@\w|\?\d+)/);
  const strings = pieces.filter((_, at) => at % 2 === 0);
  const values = pieces
    .filter((_, at) => at % 2 === 1)
    .map(mark => tables.get(mark) ?? query.values[Number(mark.slice(1))]);
  const rows = await sql(Object.assign(strings, { raw: strings }), ...values);
  return rows.map(row => Object.values(row).map(toSqlite));
}

/** Rows as texts. Sums of reals depend on the order of the rows in their last digits. */
function comparable(rows: readonly unknown[][], isOrdered: boolean): string[] {
  const round = (cell: unknown): unknown =>
    typeof cell === 'number' || typeof cell === 'bigint' ? +Number(cell).toPrecision(13) : cell;
  const lines = rows.map(row => JSON.stringify(row.map(round)));
  return isOrdered ? lines : lines.sort();
}

/** Returns the share of the queries that were answered with at least one row. */
async function compareSeed(seed: number, isSloppy: boolean): Promise<number> {
  const random = new Random(seed);
  const [store, database] = [new MemoryStore(), new sqlite.oo1.DB()];
  database.createFunction('regexp', ilike);
  const tables = new Map<string, { close(): void }>();
  let answeredCount = 0;
  try {
    for (const name of TABLE_NAMES) {
      const rows = generateRows(random, name);
      const row = v.object({ ...FIELDS, [`${name}_only`]: v.nullish(v.number()) });
      const table = collection(store, name, { row });
      tables.set(`@${name}`, table);
      await table.insertAll(rows as never[]);
      createTable(database, name, rows);
    }
    for (let count = 0; count < QUERIES_PER_SEED; count++) {
      const query = new QueryGenerator(random, isSloppy).generate();
      try {
        const rows = await askTabring(tables, query);
        const expected = askSqlite(database, query);
        assert.deepEqual(comparable(rows, query.isOrdered), comparable(expected, query.isOrdered));
        if (rows.length > 0) answeredCount += 1;
      } catch (cause) {
        if (isSloppy && cause instanceof CollectionError && cause.code === 'syntax') continue;
        const values = JSON.stringify(query.values);
        throw new Error(`seed ${seed}: ${query.text}\nvalues: ${values}\n${String(cause)}`, {
          cause,
        });
      }
    }
  } finally {
    for (const table of tables.values()) table.close();
    database.close();
  }
  return answeredCount / QUERIES_PER_SEED;
}

async function compareAll(isSloppy: boolean): Promise<number> {
  let total = 0;
  for (let seed = 1; seed <= SEED_COUNT; seed++) total += await compareSeed(seed, isSloppy);
  return total / SEED_COUNT;
}

describe('SQL, compared with SQLite', () => {
  it('gives the same answer to every valid query', async () => {
    const share = await compareAll(false);
    assert.ok(share > 0.4, `only ${share} of the queries returned rows: too mild a test`);
  });

  it('gives the same answer or an error to sloppy queries', async () => {
    const share = await compareAll(true);
    assert.ok(share > 0.15, `only ${share} of the queries returned rows: too mild a test`);
  });
});
