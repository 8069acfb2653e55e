import type { Value } from '../../../index.ts';
import { imported } from '../../../kit/errors.ts';
import { groupBy } from '../../../kit/lists.ts';
import { beginCall } from '../../../kit/transactions.ts';
import { invalid } from '../model/errors.ts';
import { contexts, environmentOfCollection } from '../support/backend.ts';

/**
 * Runs a `SELECT` over the copies of its collections in this tab, and resolves to the rows that SQLite would return.
 * Unlike there, division is exact.
 * The first call loads the query engine and makes the copies. See docs/reference/sql.md for the supported subset.
 *
 * ```ts
 * await sql`SELECT p.name, count(*) AS n FROM ${tasks} t JOIN ${people} p ON t.owner = p.id
 *   WHERE t.done = false GROUP BY p.name ORDER BY n DESC LIMIT 10`;
 * ```
 *
 * Rejects with `syntax` and a `position` for a query that is refused, and with `incomplete` if a collection cannot
 * be read in time.
 */
export async function sql<Row extends object = Record<string, Value>>(
  strings: TemplateStringsArray,
  ...values: readonly unknown[]
): Promise<Row[]> {
  if (!Array.isArray(strings)) {
    throw invalid('sql must be used as a template tag: sql`SELECT * FROM ${tasks}`');
  }
  // JavaScript passes undefined for a part of a tagged template with an escape that it cannot read.
  if (!strings.every(part => typeof part === 'string')) {
    throw invalid('the query has an invalid escape sequence: write a backslash as \\\\');
  }
  // The caller may change its arrays while the engine loads.
  const copies = values.map(value => (Array.isArray(value) ? [...(value as unknown[])] : value));
  const table = values.find(value => contexts.has(value as object));
  const run = async (): Promise<unknown> => {
    const { runQuery } = await environmentOfCollection(table).external(
      imported(import('./run.ts')),
    );
    return await runQuery(strings, copies);
  };

  // One guard for each ring, so that the waits for its tables do not add up.
  const tables = values.flatMap(value => contexts.get(value as object) ?? []);
  const guarded = [...groupBy(tables, ({ store }) => store)].reduce((read, [store, own]) => {
    const names = own.map(({ name }) => name);
    return () => beginCall(store)?.run(names, read) ?? read();
  }, run);
  return (await guarded()) as Row[];
}
