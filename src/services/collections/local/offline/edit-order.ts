import { sourceOf } from '../../model/folded.ts';
import type { StoredRow } from '../../model/values/stored-row.ts';
import type { RowContext } from '../../support/backend.ts';
import type { DraftRun } from './copy/draft.ts';
import type { Action } from './disk/records.ts';

/*
 * An edit may pass a waiting one only if their order cannot matter. Each edit leaves marks, and stays behind an earlier
 * one whose mark it needs. The marks come from its first run on local rows:
 *
 *   wrote C ID, got C ID  it has written or read this row of the collection C
 *   wrote C, queried C    it has written some row, or run a query
 *   new ID                it has created a row with this key, which a field of another row may name
 *   under C, deleted C    it has used a row that refers to C, directly or not, or deleted a row of C
 *   limits C, unique …    it may free or take a unique value or an interval
 *   edit, unknown         any edit; an action that could not run on local rows
 */
export type Order = NonNullable<Action['order']>;

const EDIT = mark('edit');
const UNKNOWN = mark('unknown');
const ANY_ORDER: Order = { marks: [EDIT, UNKNOWN], needs: [EDIT], rows: [] };

/** The write of one row. `values` has the fields that it sets. */
interface Write {
  readonly context: RowContext;
  readonly id: string | number;
  readonly type: string;
  readonly values: StoredRow;
}

/** The edits that have been walked over, in their order. */
export class EarlierEdits {
  readonly #marks = new Set<string>();

  add({ order = ANY_ORDER }: Action): void {
    for (const one of order.marks) this.#marks.add(one);
  }

  /** Whether a later edit must stay behind one of them. */
  isBehind({ order = ANY_ORDER }: Action): boolean {
    return order.needs.some(one => this.#marks.has(one));
  }
}

export function orderOf(action: Action, run: DraftRun): Order {
  if (action.kind === 'row' ? run.accesses.length === 0 : run.failure) return ANY_ORDER;
  const marks = new Set([EDIT]);
  const needs = new Set([UNKNOWN]);
  const pair = (own: string, ...others: readonly string[]): void => {
    marks.add(own);
    for (const other of others) needs.add(other);
  };
  for (const { context, type, id } of run.accesses) {
    const { name } = context;
    if (type === 'query') pair(mark('queried', name), mark('wrote', name));
    // With the gateway's data, the action may ask for another key.
    if (type === 'get') pair(mark('got', name, id), mark('wrote', name));
    for (const above of ancestorsOf(context)) pair(mark('under', above), mark('deleted', above));
  }
  const writes = writesOf(action, run);
  for (const write of writes) {
    const { id, type, values } = write;
    const { name, key } = write.context;
    pair(mark('wrote', name, id), mark('wrote', name, id), mark('got', name, id));
    pair(mark('wrote', name), mark('queried', name));
    if (type === 'delete') pair(mark('deleted', name), mark('under', name));
    else if (type !== 'update') pair(mark('new', id));
    for (const [field, value] of Object.entries(values)) {
      const mayBeKey =
        typeof value === 'number' || (typeof value === 'string' && value.length <= 1_024);
      if (mayBeKey && field !== key) needs.add(mark('new', value));
    }
    for (const [own, ...others] of limitsOf(write)) pair(own, ...others);
  }
  const changed = writes.filter(({ type }) => type !== 'insert');
  const rows = changed.map(({ context, id }) => ({ collection: context.name, id }));
  return { marks: [...marks], needs: [...needs], rows };
}

/** The argument of a row's write says all, also where the row is not local. */
function writesOf({ kind, name, args }: Action, { accesses, written }: DraftRun): Write[] {
  const all = accesses.flatMap(({ context, type, id, row }): Write[] =>
    type === 'write' && id !== undefined ? [{ context, id, type: 'put', values: row ?? {} }] : [],
  );
  if (kind === 'row') {
    const { changes = {} } = args as { readonly changes?: StoredRow };
    return all.map(one => ({ ...one, type: name, ...(name === 'update' && { values: changes }) }));
  }
  const local = written.map(({ context, id, before, after }): Write => {
    const fields = Object.keys({ ...before, ...after }).filter(
      field => after?.[field] !== before?.[field],
    );
    const values = Object.fromEntries(fields.map(field => [field, after?.[field] ?? null]));
    return { context, id, values, type: after ? (before ? 'update' : 'insert') : 'delete' };
  });
  const names = new Set(local.map(({ context }) => context.name));
  return [...local, ...all.filter(({ context }) => !names.has(context.name))];
}

/** Two new rows compete only for equal unique values. Other writes may free values that only the gateway knows. */
function limitsOf({ context, type, values }: Write): [string, ...string[]][] {
  const limits = mark('limits', context.name);
  const added = mark('unique', context.name);
  return context.indexes.flatMap(
    ({ fields, isUnique, constraints = [] }): [string, ...string[]][] => {
      const ends = constraints.flatMap(one => (one.type === 'noOverlap' ? one.to : []));
      const ruled = [...fields.map(sourceOf), ...ends];
      if (!isUnique && ends.length === 0) return [];
      if (type === 'update' && !ruled.some(field => field in values)) return [];
      const isExact = type === 'insert' && ends.length === 0 && fields.every(one => one in values);
      if (!isExact) return [[limits, limits, added]];
      const value = mark(
        'unique',
        context.name,
        fields,
        fields.map(field => values[field]),
      );
      return [
        [added, limits],
        [value, value],
      ];
    },
  );
}

function ancestorsOf(context: RowContext, found = new Set<string>()): Set<string> {
  for (const { constraint, parent } of context.constraints) {
    if (constraint.type !== 'references' || found.has(constraint.collection)) continue;
    found.add(constraint.collection);
    if (parent) ancestorsOf(parent, found);
  }
  return found;
}

function mark(...parts: readonly unknown[]): string {
  return JSON.stringify(parts);
}
