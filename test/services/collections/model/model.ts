/*
 * The reference model: what a call does to a map of rows. It checks constraints by brute force, and knows no indexes,
 * modes or versions. It shares no code with the library.
 */

import { isDeepStrictEqual } from 'node:util';
import { A_DATE, INFINITY, SPLIT_SIZE, UNDEFINED } from './program.ts';
import type { Id, Name, Operation, Query, Read, Row, Rules, Schema, Write } from './program.ts';

/** `origins` name the calls that have created the row. They tell it from another row with the same key. */
export type Entry = { readonly row: Row; readonly origins: readonly string[] };
export type Rows = ReadonlyMap<Id, Entry>;
export type Change = {
  readonly id: Id;
  readonly before?: Entry;
  readonly after?: Entry;
  /** `blind put`: the call has not read the row. */
  readonly by?: 'put' | 'blind put' | 'update' | 'delete' | 'cascade';
};

/** What a page knows of the rows, and the rules that are in force. */
export interface Terms extends Rules, Pick<Schema, 'hasDefault' | 'hasTransform' | 'hasColor'> {
  /** On a local copy, deletions cascade but references are not checked. */
  readonly isLocal?: boolean;
  /** The call is only drawn on a view, and no constraint is checked. */
  readonly isPreview?: boolean;
  /** The only rooms whose items the call sees. The rules see all. */
  readonly rooms?: readonly string[];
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
  /** How many of them the call has got through with. */
  readonly doneCount?: number;
  /** The keys of the rows that the call has read. */
  readonly read?: ReadonlySet<Id>;
  /** Those that it has asked for by their keys. */
  readonly got?: readonly Id[];
  /** How it has looked for rows: the keys that it has asked for before it wrote them, and null for a query of items. */
  readonly sought?: ReadonlySet<Id | null>;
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

export const isItem = (id: Id): boolean => typeof id === 'string' && !id.startsWith('#');
export const nameOf = (id: Id): Name => (isItem(id) ? 'items' : 'lists');
export const itemsOf = (rows: Rows): Row[] =>
  Array.from(rows.values(), ({ row }) => row).filter(({ id }) => isItem(id));

export function seenUnder({ rooms }: Terms, rows: Rows): Rows {
  if (!rooms) return rows;
  return new Map(
    [...rows].filter(([id, { row }]) => !isItem(id) || rooms.includes(row['room'] as string)),
  );
}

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

/** A patch shows during its call, without the fields that the validator refuses, and before it is found unstorable. */
function drawn({ code, extra, to, ...rest }: Row, terms: Terms): Row {
  const isEndless = to === INFINITY && !terms.noOverlap;
  const valid = compact({
    ...rest,
    code: typeof code === 'number' ? undefined : code,
    extra: extra === A_DATE ? new Date(0) : extra,
    to: isEndless ? Infinity : to,
  });
  return stored(valid, terms);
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
  readonly #read = new Set<Id>();
  readonly #got: Id[] = [];
  readonly #sought = new Set<Id | null>();
  #doneCount = 0;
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
    const trace = { changes: this.changes, read: this.#read, got: this.#got, sought: this.#sought };
    try {
      return [{ value: work(), rows: this.rows, ...trace, result: this.#result }];
    } catch (error) {
      if (!(error instanceof Refused)) throw error;
      return error.codes.map(code => ({
        rows: this.#initial,
        code,
        ...trace,
        doneCount: this.#doneCount,
      }));
    }
  }

  write(write: Write): unknown {
    if (!('operations' in write)) return this.checked(() => this.#apply(write));
    const { operations, deferred } = write;
    const step = (work: () => unknown): unknown => {
      const value = deferred ? work() : this.checked(work);
      this.#doneCount = this.changes.length;
      return value;
    };
    if (deferred) this.checked(() => this.#run(operations, step));
    else this.#run(operations, step);
    return undefined;
  }

  /** `step` makes one write. */
  #run(operations: readonly Operation[], step: (work: () => unknown) => unknown): void {
    const insert = (row: Row, origin?: string): unknown =>
      step(() =>
        this.put(newRow(row, this.#terms), { mustBeNew: true, ...(origin && { origin }) }),
      );
    for (const one of operations) {
      if (one.type === 'claim') {
        const held = this.#get(one.row.id);
        if (!held) insert(one.row);
        const hasWon = !held || held['count'] === one.row['count'];
        if (one.tells) this.#result.push(hasWon);
        this.#run((hasWon ? one.won : one.lost) ?? [], step);
      } else if (one.type === 'bump') {
        const { id } = one.row;
        if (this.#get(id)) step(() => this.#apply({ type: 'increment', id }));
        else insert(one.row);
      } else if (one.type === 'split') {
        const found = this.#select(one.query, SPLIT_SIZE);
        for (const [at, { id }] of found.entries()) {
          const note = `${id} of ${found.length}`;
          // A list without a name is known to its user only by what it says.
          insert(
            { id: `${one.serial}.${one.isNamed ? id : at}`, note },
            one.isNamed ? undefined : `${this.#origin}: ${note}`,
          );
        }
      } else {
        const summary = summaryOf(
          one,
          step(() => this.#apply(one)),
        );
        if (summary !== null) this.#result.push(summary);
      }
    }
  }

  /** The rows that the call sees. */
  get #seen(): Rows {
    return seenUnder(this.#terms, this.rows);
  }

  #get(id: Id): Row | undefined {
    this.#got.push(id);
    if (!this.changes.some(one => one.id === id)) this.#sought.add(id);
    if (this.#seen.has(id)) this.#read.add(id);
    return this.#seen.get(id)?.row;
  }

  #select(query: Query, size: number): Row[] {
    this.#sought.add(null);
    const found = select(this.#seen, query, this.#terms).slice(0, size);
    for (const { id } of found) this.#read.add(id);
    return found;
  }

  /** Checks the constraints once, after all changes of `work`. */
  checked<T>(work: () => T): T {
    const [before, count] = [new Map(this.rows), this.changes.length];
    const result = work();
    if (this.#terms.isPreview) return result;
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

  put(row: Row, { mustBeNew = false, origin = this.#origin } = {}): Row {
    const before = this.rows.get(row.id);
    if (before && (mustBeNew || !this.#seen.has(row.id))) refuseIf(['duplicate']);
    // A page keeps the fields that it does not declare.
    const kept = this.#terms.hasColor ? {} : { color: before?.row['color'] };
    const after = compact({ ...kept, ...row });
    this.#set(
      row.id,
      { row: after, origins: before?.origins ?? [origin] },
      this.#read.has(row.id) ? 'put' : 'blind put',
    );
    return after;
  }

  delete(id: Id, by: 'delete' | 'cascade' = 'delete'): boolean {
    if (!(by === 'delete' ? this.#seen : this.rows).has(id)) return false;
    this.#set(id, undefined, by);
    for (const field of referencesOf(this.#terms).filter(one => this.#terms[one]?.cascades)) {
      for (const item of itemsOf(this.rows)) {
        if (item[field] === id) this.delete(item.id, 'cascade');
      }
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

  #apply(operation: Exclude<Operation, { type: 'claim' | 'bump' | 'split' }>): unknown {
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
        const found = this.#select(operation.query, 8).map(({ id }) => id);
        return this.#update({ id: operation.id, extra: found.join() });
      }
      case 'delete':
        return this.delete(operation.id);
      case 'throw':
        return refuseIf(['refused']);
    }
  }

  #update(patch: Row): Row {
    const before = this.#seen.get(patch.id);
    if (!before) {
      const invalid = this.attempt(() => stored(patch, this.#terms)).flatMap(one => one.code ?? []);
      throw new Refused(['not-found', ...invalid]);
    }
    const fields = (this.#terms.isPreview ? drawn : stored)(patch, this.#terms);
    const row = compact({ ...before.row, ...fields });
    this.#set(patch.id, { ...before, row });
    return row;
  }

  #set(id: Id, after: Entry | undefined, by: Change['by'] = 'update'): void {
    const before = this.rows.get(id);
    this.changes.push({ id, by, ...(before && { before }), ...(after && { after }) });
    if (after) this.rows.set(id, after);
    else this.rows.delete(id);
  }
}

/** The part of an operation's value that an action returns; null for none. */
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
  const {
    by,
    room = null,
    rooms = [room],
    among,
    is,
    range = {},
    reverse,
    tag,
    isAnywhere,
  } = query;
  const key = (row: Row): unknown => (by === 'code' ? codeOf(row, rules) : row[by]) ?? null;
  const bound = (value: unknown): unknown => key({ id: '', [by]: value });
  const isBeyond = (value: unknown, given: unknown, side: 'from' | 'to'): boolean =>
    given !== undefined &&
    (typeof value !== typeof given || compare(value, bound(given)) < 0 === (side === 'from'));
  const isMatch = (row: Row): boolean => {
    const value = key(row);
    if (tag && !(row['tags'] as string[] | undefined)?.includes(tag)) return false;
    const namesRoom = ['price', 'from'].includes(by) && !isAnywhere;
    if (namesRoom && !rooms.includes((row['room'] ?? null) as string)) return false;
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
