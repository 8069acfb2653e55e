import type { Action } from '../../../collections/remote/file-side.ts';

/*
 * Which edits must not pass each other. An edit leaves marks, and stays behind an earlier one whose mark it needs.
 *
 *   row COLLECTION ID  writes this row
 *   key ID             writes a row with this key
 *   new ID             creates a row with this key
 *   names VALUE        has this value, which may refer to a row
 *   any VALUE          is an action whose rows are unknown, and has this value in its argument
 */
interface Traits {
  readonly marks: readonly string[];
  readonly needs: readonly string[];
}

const known = new WeakMap<Action, Traits>();

/** The edits that have been walked over, in their order. */
export class EarlierEdits {
  readonly #marks = new Set<string>();
  readonly #keyOf: (collection: string) => string | undefined;

  /** `keyOf` returns the key field of a collection that the page has opened. */
  constructor(keyOf: (collection: string) => string | undefined) {
    this.#keyOf = keyOf;
  }

  add(action: Action): void {
    for (const one of this.#traitsOf(action).marks) this.#marks.add(one);
  }

  /** Whether a later edit must stay behind one of them. */
  isBehind(action: Action): boolean {
    return this.#marks.size > 0 && this.#traitsOf(action).needs.some(one => this.#marks.has(one));
  }

  #traitsOf(action: Action): Traits {
    const key = this.#keyOf(action.group);
    const traits = known.get(action) ?? traitsOf(action, key);
    if (key !== undefined || action.kind !== 'row') known.set(action, traits);
    return traits;
  }
}

/** The existing rows that an edit writes, as far as this device knows. */
export function changedRows({ kind, group, name, args, seen = [] }: Action, key = 'id') {
  if (kind !== 'row') return seen.map(({ collection, id }) => ({ collection, id }));
  const id = (args as Readonly<Record<string, string | number>>)[name === 'put' ? key : 'id'];
  return name === 'insert' || id === undefined ? [] : [{ collection: group, id }];
}

/** The strings and numbers of an argument, at any depth. */
export function scalarsOf(value: unknown): unknown[] {
  if (typeof value === 'string' || typeof value === 'number') return [value];
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return [];
  return Object.values(value).flatMap(scalarsOf);
}

function traitsOf({ kind, group, name, args, seen = [] }: Action, key = 'id'): Traits {
  const rows = seen.map(({ collection, id }) => mark('row', collection, id));
  const marks = (type: string, values: readonly unknown[]): string[] =>
    values.map(value => mark(type, value));
  // No key is that long.
  const short = (values: unknown[]): unknown[] => values.filter(one => String(one).length <= 1_024);
  if (kind !== 'row') {
    const [values, ids] = [short(scalarsOf(args)), seen.map(({ id }) => id)];
    return {
      marks: [
        ...rows,
        ...marks('key', ids),
        ...marks(
          'new',
          seen.flatMap(row => (row.creation === null ? [row.id] : [])),
        ),
        ...marks('names', values),
        ...marks('any', ids[0] === undefined ? values : []),
      ],
      needs: [...rows, ...marks('key', values), ...marks('any', [...ids, ...values])],
    };
  }
  const isWhole = name === 'insert' || name === 'put';
  const given = args as Readonly<Record<string, unknown>>;
  const id = given[isWhole ? key : 'id'];
  const fields = Object.entries((isWhole ? given : given['changes']) ?? {});
  const values = short(
    fields.flatMap(([field, value]) => (field === key || typeof value === 'object' ? [] : [value])),
  );
  const own = mark('row', group, id);
  return {
    marks: [own, mark('key', id), ...marks('new', isWhole ? [id] : []), ...marks('names', values)],
    needs: [
      own,
      ...rows,
      mark('any', id),
      ...marks('new', values),
      ...marks('names', name === 'delete' ? [id] : []),
    ],
  };
}

function mark(...parts: readonly unknown[]): string {
  return JSON.stringify(parts);
}
