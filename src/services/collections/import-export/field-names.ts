import type { ImportFileOptions } from './options.ts';

/** Ignores case, spaces and punctuation: `Due date` matches `dueDate` and `due_date`. */
function fold(name: string): string {
  return name
    .normalize('NFKC')
    .toLowerCase()
    .replaceAll(/[^\p{L}\p{M}\p{N}]/gu, '');
}

/** The same, but `Price $` differs from `Price €`. */
function foldKeepingSigns(name: string): string {
  return fold(name) + name.replaceAll(/[^\p{S}%#]/gu, '');
}

/** Finds the field that a column of a table, or a property of a JSON object, belongs to. */
export class FieldNames {
  readonly #columns: ReadonlyMap<string, string | null>;
  readonly #known = new Set<string>();
  /** Null where several fields fold to the same name. */
  readonly #byFold = new Map<string, string | null>();
  readonly #found = new Map<string, string | null | undefined>();

  constructor(fields: Iterable<string>, columns: ImportFileOptions['columns'] = {}) {
    this.#columns = new Map(Object.entries(columns));
    for (const field of fields) this.add(field);
  }

  /** Returns whether the field is new. */
  add(field: string): boolean {
    if (this.#known.has(field)) return false;
    this.#known.add(field);
    const folded = fold(field);
    if (folded !== '') this.#byFold.set(folded, this.#byFold.has(folded) ? null : field);
    this.#found.clear();
    return true;
  }

  /** Null for a column that the option `columns` leaves out; undefined for one that matches nothing. */
  find(column: string): string | null | undefined {
    if (this.#known.has(column) && this.#columns.size === 0) return column;
    if (!this.#found.has(column)) this.#found.set(column, this.#match(column));
    return this.#found.get(column);
  }

  /** Whether the option `columns` names this column. */
  isMapped(column: string): boolean {
    return this.#columns.size > 0 && this.#mapped(column) !== undefined;
  }

  #match(column: string): string | null | undefined {
    const mapped = this.#mapped(column);
    if (mapped !== undefined) return mapped;
    return this.#known.has(column) ? column : (this.#byFold.get(fold(column)) ?? undefined);
  }

  #mapped(column: string): string | null | undefined {
    if (this.#columns.has(column)) return this.#columns.get(column);
    // `{ Name: null }` must not drop the column `name`, if that is exactly a field.
    const folded = foldKeepingSigns(column);
    const found = [...this.#columns].find(([name]) => foldKeepingSigns(name) === folded)?.[1];
    return found === null && this.#known.has(column) ? undefined : found;
  }
}
