/*
 * The reference model: what a call does to a map of rows. It checks constraints by brute force, and knows no indexes,
 * modes or versions. It shares no code with the library.
 */

import { isDeepStrictEqual } from 'node:util';
import { A_DATE, INFINITY, UNDEFINED } from './program.ts';
import type { Id, Name, Operation, Query, Read, Row, Rules, Schema, Write } from './program.ts';

/** `origins` name the calls that have created the row. They tell it from another row with the same key. */
export type Entry = { readonly row: Row; readonly origins: readonly string[] };
export type Rows = ReadonlyMap<Id, Entry>;
export type Change = { readonly id: Id; readonly before?: Entry; readonly after?: Entry };

/** What a page knows of the rows, and the rules that are in force. */
export interface Terms extends Rules, Pick<Schema, 'hasDefault' | 'hasTransform' | 'hasColor'> {
  /** On a local copy, deletions cascade but references are not checked. */
  readonly isLocal?: boolean;
}

/** One permitted end of a call. */
export interface Outcome {
  readonly rows: Rows;
  readonly value?: unknown;
  /** What an action returns. */
  readonly result?: readonly unknown[];
  readonly code?: string;
  /** For a refusal, the changes that were made before it and are rolled back. */
  readonly changes?: readonly Change[];
}

class Refused extends Error {
  readonly codes: readonly string[];

  constructor(codes: readonly string[]) {
    super(codes.join());
    this.codes = codes;
  }
}

function refuseIf(codes: readonly string[]): void {
  if (codes.length > 0) throw new Refused(codes);
}

export const isItem = (id: Id): boolean => typeof id === 'string';
export const nameOf = (id: Id): Name => (isItem(id) ? 'items' : 'lists');
export const itemsOf = (rows: Rows): Row[] =>
  Array.from(rows.values(), ({ row }) => row).filter(({ id }) => isItem(id));

function compact(row: Row): Row {
  return Object.fromEntries(Object.entries(row).filter(([, value]) => value !== undefined)) as Row;
}

/** The stored form of the given fields. */
function stored(given: Row, terms: Terms): Row {
  refuseIf([
    ...(typeof given['code'] === 'number' ? ['invalid-row'] : []),
    ...(given['extra'] === A_DATE || (given['to'] === INFINITY && !terms.noOverlap)
      ? ['invalid-argument']
      : []),
  ]);
  const fields = Object.entries(given).map(([field, input]) => {
    const value = input === UNDEFINED ? undefined : input === INFINITY ? Number.MAX_VALUE : input;
    if (field === 'meta' && value) return [field, { rank: 1, ...value }];
    if (field !== 'price') return [field, value];
    const price = (value ?? (terms.hasDefault ? 5 : undefined)) as number | undefined;
    return [field, price && terms.hasTransform ? 100 * price : price];
  });
  return Object.fromEntries(fields) as Row;
}

export function newRow(given: Row, terms: Terms): Row {
  return compact(stored(isItem(given.id) ? { price: UNDEFINED, ...given } : given, terms));
}

export function codeOf({ code }: Row, { unique }: Rules): unknown {
  return typeof code === 'string' && unique?.isFolded ? code.toLowerCase() : code;
}

function intervalOf(row: Row, { noOverlap }: Rules): readonly [number, number] | 'invalid' | null {
  const bounds = [row['from'], row['to'] ?? (noOverlap?.openEnd ? Infinity : null)];
  if (!noOverlap || [row['room'], ...bounds].some(value => (value ?? null) === null)) return null;
  const [from, to] = bounds.map(bound => (typeof bound === 'string' ? Date.parse(bound) : bound));
  return (from as number) < (to as number) ? ([from, to] as [number, number]) : 'invalid';
}

export function overlap(a: Row, b: Row, rules: Rules): boolean {
  if (a.id === b.id || a['room'] !== b['room']) return false;
  const [one, two] = [intervalOf(a, rules), intervalOf(b, rules)];
  return Array.isArray(one) && Array.isArray(two) && one[0] < two[1] && two[0] < one[1];
}

const referencesOf = (rules: Rules) => (['list', 'parent'] as const).filter(field => rules[field]);

export function parentsOf(row: Row, rules: Rules): Id[] {
  return referencesOf(rules).flatMap(field => (row[field] ?? []) as Id | []);
}

/** The codes of the rules that a row breaks. A rule ignores a write that leaves its fields as they were in `before`. */
export function faultsOf(rows: Rows, row: Row, rules: Rules, before?: Row): string[] {
  const changes = (...fields: string[]) => !before || fields.some(one => before[one] !== row[one]);
  const hasOther = (isMatch: (other: Row) => boolean) => itemsOf(rows).some(isMatch);
  const code = (rules.unique && codeOf(row, rules)) ?? null;
  const interval = changes('room', 'from', 'to') ? intervalOf(row, rules) : null;
  const isOrphan = (field: string) => (row[field] ?? null) !== null && !rows.has(row[field] as Id);
  const faults = {
    duplicate: code !== null && hasOther(one => one.id !== row.id && codeOf(one, rules) === code),
    'invalid-row': interval === 'invalid',
    overlap: interval !== null && hasOther(other => overlap(row, other, rules)),
    'not-found': referencesOf(rules).some(field => changes(field) && isOrphan(field)),
  };
  return Object.entries(faults).flatMap(([fault, isFound]) => (isFound ? fault : []));
}

/** The rows during one transaction. */
export class Draft {
  readonly rows: Map<Id, Entry>;
  readonly changes: Change[] = [];
  /** For each operation: whether it has deleted a row, or the fields that it has computed. */
  readonly #result: unknown[] = [];
  readonly #initial: Rows;
  readonly #terms: Terms;
  readonly #origin: string;

  constructor(rows: Rows, terms: Terms, origin: string) {
    this.rows = new Map(rows);
    this.#initial = rows;
    this.#terms = terms;
    this.#origin = origin;
  }

  /** Runs `work` as a transaction. If several rules refuse it, each of their codes is a permitted outcome. */
  attempt(work: () => unknown): Outcome[] {
    const { changes } = this;
    try {
      return [{ value: work(), rows: this.rows, changes, result: this.#result }];
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      return error.codes.map(code => ({ rows: this.#initial, code, changes }));
    }
  }

  write(write: Write): unknown {
    if (!('operations' in write)) return this.checked(() => this.#apply(write));
    const { operations, deferred } = write;
    const apply = (one: Operation): unknown => this.#result.push(summaryOf(one, this.#apply(one)));
    if (deferred) this.checked(() => operations.map(apply));
    else for (const one of operations) this.checked(() => apply(one));
    return undefined;
  }

  /** Checks the constraints once, after all changes of `work`. */
  checked<T>(work: () => T): T {
    const [before, count] = [new Map(this.rows), this.changes.length];
    const result = work();
    const faults = this.changes.slice(count).flatMap(({ id }) => {
      const row = this.rows.get(id)?.row;
      if (row) return faultsOf(this.rows, row, this.#terms, before.get(id)?.row);
      const hasChild = itemsOf(this.rows).some(item => parentsOf(item, this.#terms).includes(id));
      return before.has(id) && hasChild ? ['referenced'] : [];
    });
    const isOfReference = (code: string) => ['not-found', 'referenced'].includes(code);
    refuseIf(faults.filter(code => !(this.#terms.isLocal && isOfReference(code))));
    return result;
  }

  put(row: Row, { mustBeNew = false } = {}): Row {
    const before = this.rows.get(row.id);
    if (before && mustBeNew) refuseIf(['duplicate']);
    // A page keeps the fields that it does not declare.
    const kept = this.#terms.hasColor ? {} : { color: before?.row['color'] };
    const after = compact({ ...kept, ...row });
    this.#set(row.id, { row: after, origins: before?.origins ?? [this.#origin] });
    return after;
  }

  delete(id: Id): boolean {
    if (!this.rows.has(id)) return false;
    this.#set(id, undefined);
    for (const field of referencesOf(this.#terms).filter(one => this.#terms[one]?.cascades)) {
      for (const item of itemsOf(this.rows)) if (item[field] === id) this.delete(item.id);
    }
    return true;
  }

  /** Makes a recorded change again, for undo and redo. It sets only the fields that the change has set. */
  replay({ id, before, after }: Change): void {
    const found = this.rows.get(id);
    if (!found || !before || !after) {
      if (!isDeepStrictEqual(found?.row, before?.row)) refuseIf(['changed']);
      return this.#set(id, after);
    }
    const fields = differingFields(before.row, after.row);
    if (differingFields(found.row, before.row).some(one => fields.includes(one))) {
      refuseIf(['changed']);
    }
    const patch = Object.fromEntries(fields.map(field => [field, after.row[field]]));
    this.#set(id, { ...found, row: compact({ ...found.row, ...patch }) });
  }

  #apply(operation: Operation): unknown {
    switch (operation.type) {
      case 'insert':
      case 'put':
        return this.put(newRow(operation.row, this.#terms), {
          mustBeNew: operation.type === 'insert',
        });
      case 'update':
        return this.#update(operation.row);
      case 'increment': {
        const count = (this.rows.get(operation.id)?.row['count'] ?? 0) as number;
        return this.#update({ id: operation.id, count: count + 1 });
      }
      case 'tally': {
        const found = select(this.rows, operation.query, this.#terms).map(({ id }) => id);
        return this.#update({ id: operation.id, extra: found.slice(0, 8).join() });
      }
      case 'delete':
        return this.delete(operation.id);
      case 'throw':
        return refuseIf(['refused']);
    }
  }

  #update(patch: Row): Row {
    const before = this.rows.get(patch.id);
    if (!before) {
      const invalid = this.attempt(() => stored(patch, this.#terms)).flatMap(one => one.code ?? []);
      throw new Refused(['not-found', ...invalid]);
    }
    const row = compact({ ...before.row, ...stored(patch, this.#terms) });
    this.#set(patch.id, { ...before, row });
    return row;
  }

  #set(id: Id, after: Entry | undefined): void {
    const before = this.rows.get(id);
    this.changes.push({ id, ...(before && { before }), ...(after && { after }) });
    if (after) this.rows.set(id, after);
    else this.rows.delete(id);
  }
}

/** The part of an operation's value that an action returns. */
export function summaryOf({ type }: Operation, value: unknown): unknown {
  if (type === 'delete') return value;
  return type === 'tally' || type === 'increment'
    ? (value as Row)[type === 'tally' ? 'extra' : 'count']
    : null;
}

export function differingFields(a: Row, b: Row): string[] {
  return Object.keys({ ...a, ...b }).filter(field => !isDeepStrictEqual(a[field], b[field]));
}

export function outcomesOf(rows: Rows, write: Write, terms: Terms, origin: string): Outcome[] {
  const draft = new Draft(rows, terms, origin);
  return draft.attempt(() => draft.write(write));
}

/** Null sorts before numbers, and those before strings. */
export function compare(a: unknown, b: unknown): number {
  const rank = (value: unknown) => ['number', 'string'].indexOf(typeof value);
  return rank(a) - rank(b) || Number((a as Id) > (b as Id)) - Number((a as Id) < (b as Id));
}

export function select(rows: Rows, query: Query, rules: Rules): Row[] {
  const { by, room = null, rooms = [room], among, is, range = {}, reverse } = query;
  const key = (row: Row): unknown => (by === 'code' ? codeOf(row, rules) : row[by]) ?? null;
  const bound = (value: unknown): unknown => key({ id: '', [by]: value });
  const isBeyond = (value: unknown, given: unknown, side: 'from' | 'to'): boolean =>
    given !== undefined &&
    (typeof value !== typeof given || compare(value, bound(given)) < 0 === (side === 'from'));
  const isMatch = (row: Row): boolean => {
    const value = key(row);
    if (['price', 'from'].includes(by) && !rooms.includes((row['room'] ?? null) as string)) {
      return false;
    }
    if (among) return among.some(one => value === bound(one));
    if (is !== undefined) return value === bound(is);
    if (range.prefix === undefined) {
      return !isBeyond(value, range.from, 'from') && !isBeyond(value, range.to, 'to');
    }
    return typeof value === 'string' && value.startsWith(bound(range.prefix) as string);
  };
  const found = itemsOf(rows).filter(isMatch);
  found.sort((a, b) => compare(key(a), key(b)) || compare(a.id, b.id));
  return reverse ? found.reverse() : found;
}

/** The result of a read. Unordered results are sorted by key. */
export function resultOf(rows: Rows, read: Read, rules: Rules): unknown {
  const all = select(rows, 'query' in read ? read.query : { by: 'id' }, rules);
  switch (read.type) {
    case 'get':
      return rows.get(read.id)?.row;
    case 'first':
      return all[0];
    case 'count':
      return all.length;
    case 'search':
      return all.filter(({ note }) => typeof note === 'string' && note.includes('roof'));
    case 'sql':
      return all.flatMap(({ id, price }) => (price === undefined ? [] : { id, price }));
    case 'export':
      return all.map(({ id }) => id);
    default:
      return all;
  }
}

/** The rows after a merge, and the keys of the incoming rows that lose their key or their unique value. */
export function merged(staying: Rows, incoming: Rows, rules: Rules): { rows: Rows; losers: Id[] } {
  const [rows, losers]: [Map<Id, Entry>, Id[]] = [new Map(staying), []];
  for (const [id, { row, origins }] of incoming) {
    const own = staying.get(id);
    if (own && isDeepStrictEqual(own.row, row)) {
      rows.set(id, { row, origins: [...own.origins, ...origins] });
    } else if (own) losers.push(id);
    else if (faultsOf(staying, row, rules).includes('duplicate')) {
      losers.push(id);
      rows.set(id, { row: compact({ ...row, code: undefined }), origins });
    } else rows.set(id, { row, origins });
  }
  return { rows, losers };
}
