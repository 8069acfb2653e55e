import type { Column } from './syntax.ts';
import type { Table } from './table.ts';
import type { QueryText } from './tokens.ts';
import { lowerAscii } from './values.ts';

/** Names in an error message, at most. */
const LISTED_MAX = 20;

/** A column of one of the tables of a query. */
export interface Field {
  readonly table: Table;
  /** The position of the table in `FROM` and the joins. */
  readonly index: number;
  readonly name: string;
}

/** Resolves the names of tables and columns in a query. */
export class Scope {
  readonly tables: readonly Table[];
  readonly #text: QueryText;

  constructor(tables: readonly Table[], text: QueryText) {
    this.tables = tables;
    this.#text = text;
  }

  /** The tables that the name before a dot refers to; all of them if there is no such name. */
  sources(name: string | null, at: number): Omit<Field, 'name'>[] {
    const all = this.tables.map((table, index) => ({ table, index }));
    if (name === null) return all;
    const named = all.filter(({ table }) => lowerAscii(table.name) === lowerAscii(name));
    if (named.length === 1) return named;
    const problem =
      named.length === 0
        ? `no collection is called ${name}: expected ${listOf(this.tables.map(table => table.name))}`
        : `two collections are called ${name}: give each its own alias`;
    throw this.#text.error(problem, at);
  }

  /** All columns that a name may refer to. */
  candidates({ source, name, at }: Column): Field[] {
    return this.sources(source, at).flatMap(({ table, index }) =>
      table.find(name).map(found => ({ table, index, name: found })),
    );
  }

  /** The column that a name refers to. Throws if there is none, or more than one. */
  resolve(column: Column): Field {
    const { source, name, isQuoted, at } = column;
    const [field, ...others] = this.candidates(column);
    if (field && others.length === 0) {
      field.table.checkKept(field.name);
      return field;
    }
    if (field) {
      const choices = [field, ...others].map(each => `${each.table.name}.${each.name}`);
      throw this.#text.error(`the column ${name} is ambiguous: write ${listOf(choices)}`, at);
    }
    const sources = this.sources(source, at);
    for (const { table } of sources) table.checkKept(name); // No row has it any more.
    const unknown = sources.find(({ table }) => table.isUnknown);
    if (unknown) return { ...unknown, name };
    const known = listOf([...new Set(sources.flatMap(({ table }) => table.names))]);
    const hint = isQuoted && source === null ? ` (a text takes single quotes: '${name}')` : '';
    throw this.#text.error(`unknown column ${name}${hint}: expected ${known}`, at);
  }
}

function listOf(names: readonly string[]): string {
  if (names.length > LISTED_MAX) return `${names.slice(0, LISTED_MAX).join(', ')} or another`;
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} or ${names.at(-1)}`;
}
