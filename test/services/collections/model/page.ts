import { isDeepStrictEqual } from 'node:util';
import * as v from 'valibot';
import type { Tabring, Transaction } from '../../../../src/index.ts';
import { allow, Refusal, type Rule } from '../../../../src/services/access/gateway/index.ts';
import { history, type History } from '../../../../src/services/collections/history/index.ts';
import * as library from '../../../../src/services/collections/index.ts';
import type {
  ActionCall,
  ActionTransaction,
  Collection,
} from '../../../../src/services/collections/index.ts';
import { compare, isItem, summaryOf } from './model.ts';
import {
  A_DATE,
  INFINITY,
  SPLIT_SIZE,
  UNDEFINED,
  type Bulk,
  type Group,
  type Id,
  type Mode,
  type Name,
  type Operation,
  type Query,
  type Read,
  type Release,
  type Row,
  type RowWrite,
  type Rules,
  type Schema,
  type Style,
  type View,
} from './program.ts';
import { reactive, styled } from './styles.ts';
import { validatorsOf } from './validators.ts';

const { actions, collection, exportFile, importFile, live, outbox, sql, UndoManager } = library;

type Fields = Record<string, unknown>;
type Table = Collection<Fields>;
type Writable = Pick<Table, 'insert' | 'put' | 'update' | 'delete'>;

export type Store = library.PartitionStore;
export type File = { readonly blob: Blob | string; readonly version?: number };

export interface PageOptions {
  readonly schema: Schema;
  readonly mode: Mode;
  readonly release: Release;
  /** What the rooms and files of a program stand for: the ids of groups, and attachments. */
  readonly aliases: ReadonlyMap<unknown, unknown>;
  /** The other collection is opened when it is first used. */
  readonly only?: Name | undefined;
  onError(error: unknown): void;
  /** A run of an action has got this id. `token` names the call and the draw. */
  onId(token: string, id: string): void;
}

export function rulesOf(schema: Schema, release: Release): Rules {
  const names = ['unique', 'noOverlap', 'list', 'parent'] as const;
  const declared = names.filter(name => schema[name] && (release === 1 || !schema[name].isLate));
  return Object.fromEntries(declared.map(name => [name, schema[name]]));
}

const byId = <Found extends Fields>(rows: readonly Found[]): Found[] =>
  rows.toSorted((a, b) => compare(a['id'], b['id']));

/**
 * The application in one tab. It makes the calls of a program with the names that its release has for the fields, and
 * returns rows with the names of release 0.
 */
export class Page {
  readonly store: Store;
  readonly release: Release;
  readonly undo: library.UndoManager | null;
  /** Set on a peer's page with `hasHistory`. */
  history!: History;
  readonly #schema: Schema;
  readonly #aliases: PageOptions['aliases'];
  readonly #onId: PageOptions['onId'];
  readonly #open: (name: Name) => Table;
  readonly #tables: Partial<Record<Name, Table>> = {};
  readonly #indexed: readonly string[];
  readonly #isClient: boolean;
  /** The newest version comes last. */
  readonly #actions: Record<'run' | 'inRoom', (group: Group & { token: string }) => ActionCall>[];

  constructor(store: Store, { schema, mode, release, aliases, only, onError, onId }: PageOptions) {
    this.store = store;
    this.release = release;
    this.#schema = schema;
    this.#aliases = aliases;
    this.#onId = onId;
    const isClient = mode.endsWith('client');
    const { unique, noOverlap, list } = rulesOf(schema, release);
    const declared = [
      ...(schema.indexes ?? []),
      ...((release && schema.newIndex && [schema.newIndex]) || []),
    ];
    this.#indexed = [
      'id',
      ...declared,
      unique && 'code',
      noOverlap && 'from',
      list && 'list',
    ].filter(field => field !== undefined);
    this.#isClient = isClient;
    const { object, key, text } = validatorsOf(schema);
    const common = { offline: mode.startsWith('offline'), onError };
    const options = {
      lists: () => ({ row: object({ id: key, note: text }) }),
      items: (): object => ({
        ...this.#rowOptions(),
        ...this.#ruleOptions(),
        indexes: {
          ...Object.fromEntries(declared.map(by => [by, this.#indexFields(by)])),
          ...(schema.hasGroups && { room: ['room'] }),
        },
        ...(schema.hasFiles && { files: ['file'] }),
        search: [this.#name('note')],
      }),
    };
    const open = (name: Name): Table => {
      const table = collection<Fields>(store, name, { ...common, ...options[name]() });
      if (schema.hasHistory && !isClient) {
        this.history = history(store as Tabring, { of: [table], onError });
      }
      return table;
    };
    this.#open = name => (this.#tables[name] ??= open(name));
    for (const name of only ? [only] : (['lists', 'items'] as const)) this.#open(name);
    // A gateway runs the actions of former releases, so a client need not define them.
    const versions = release && schema.hasNewActions ? (isClient ? [1] : [0, 1]) : [0];
    const run = (tx: ActionTransaction, group: Group & { token: string }) => {
      for (const at of [1, 2]) onId(`${group.token}.${at}`, tx.id());
      return this.#run(tx, group);
    };
    this.#actions = versions.map(version =>
      actions(store, 'all', { run, inRoom: run }, { version }),
    );
    this.undo = isClient ? null : new UndoManager(store);
    outbox(store, { onError }).listen(() => {}); // The page shows its rejected edits.
  }

  get lists(): Table {
    return this.#open('lists');
  }

  get items(): Table {
    return this.#open('items');
  }

  get permissions(): Rule[] {
    const all = { read: 'reader', insert: 'writer', update: 'writer', delete: 'writer' } as const;
    const call = { call: 'writer', accepts: v.any(), returns: true } as const;
    const group = this.#schema.hasGroups && { group: 'room' };
    return [
      allow(this.lists, all),
      allow(this.items, { ...all, ...group }),
      ...this.#actions.flatMap(({ run, inRoom }) => [
        allow(run, call),
        allow(inRoom, {
          ...call,
          ...(group && { ...group, reads: this.#schema.readsAll ? 'all' : 'groups' }),
        }),
      ]),
    ];
  }

  hasIndexFor({ by, tag, isAnywhere }: Query): boolean {
    return this.#indexed.includes(by) && !isAnywhere && !(tag && by === 'id');
  }

  async write(write: RowWrite, style?: Style): Promise<unknown> {
    const result = await this.#write(id => this.#table(id, style), write, style);
    return typeof result === 'boolean' ? result : this.shown(result as Fields);
  }

  action(group: Group, token: string, style?: Style): ActionCall {
    const call = this.#actions.at(-1)![group.room ? 'inRoom' : 'run'];
    return styled(style, this.#real({ ...group, token }), call);
  }

  transaction(group: Group, style?: Style): Promise<void> {
    const runner = group.isUndoable ? this.undo : this.store;
    return (runner as Tabring).transaction(async tx => void (await this.#run(tx, group, style)));
  }

  async read(read: Exclude<Read, { type: 'export' }>, style?: Style): Promise<unknown> {
    const items = this.#table('', style);
    const options = read.optimistic ? { optimistic: true } : {};
    const shown = (rows: readonly Fields[]) => rows.map(row => this.shown(row));
    switch (read.type) {
      case 'get': {
        const row = await this.#table(read.id, style).get(read.id, options);
        return row && this.shown(row);
      }
      case 'localRows':
        return shown(byId(await items.localRows()));
      case 'search':
        return shown(byId((await items.search('roof')).hits.map(({ row }) => row)));
      case 'sql':
        return this.#name('price') === 'price'
          ? sql`SELECT id, price FROM ${items} WHERE price > 0 ORDER BY id`
          : sql`SELECT id, price2 AS price FROM ${items} WHERE price2 > 0 ORDER BY id`;
    }
    const { query: given } = read as { readonly query: Query };
    const plain = this.#query(items, given);
    const query = style === 'reactive' ? reactive(plain) : plain;
    if (read.type === 'count') return query.count(options);
    if (read.type === 'first') return query.first(options).then(row => row && this.shown(row));
    if (read.type === 'all') return shown(await query.all(options));
    const rows: Fields[] = [];
    for (let after: string | null | undefined; after !== null;) {
      const size = rows.length < 6 ? 2 : 200;
      const page = await query.page({ ...options, size, ...(after !== undefined && { after }) });
      rows.push(...page.rows);
      after = page.end;
    }
    return shown(rows);
  }

  /** The rows of the local copies, in the order of their keys. */
  async copied(names: readonly Name[] = ['lists', 'items']): Promise<Row[]> {
    const all = await Promise.all(names.map(name => this.#open(name).localRows()));
    return byId(all.flat()).map(row => this.shown(row));
  }

  export(isCsv = false): Promise<Blob> {
    return exportFile(this.items, { format: isCsv ? 'csv' : 'jsonl' });
  }

  import({ blob, version }: File, replace = false): Promise<number> {
    return importFile(this.items, blob, { replace, ...(version !== undefined && { version }) });
  }

  bulk(call: Bulk, style?: Style): Promise<number> {
    const items = this.#table('', style);
    if (call.type === 'deleteAll') {
      return call.query ? this.#query(items, call.query).delete() : items.clear();
    }
    const [rows, replace] = [call.rows.map(row => this.#input(row)), call.replace ?? false];
    if (call.type === 'insertAll') {
      return styled(style, rows, own => items.insertAll(own, { replace }));
    }
    return this.import({ blob: rows.map(row => JSON.stringify(row)).join('\n') }, replace);
  }

  /** `show` gets the rows, or the error. */
  observe({ query, ...options }: View, show: (state: Row[] | Error) => void): void {
    const onError = (error: unknown): void => show(error as Error);
    const onRows = (rows: readonly Fields[]): void => show(rows.map(row => this.shown(row)));
    this.#query(this.items, query).observe(onRows, { size: 50, ...options, onError });
  }

  /** A join of both collections. `show` gets its value, or the error. */
  live(query: Query, show: (state: unknown) => void): void {
    const join = live(this.store, async tx => {
      const found = this.#query(this.items.in(tx) as never, query);
      const shown = (row?: Fields) => (row ? this.shown(row) : null);
      const get = async (id: unknown) =>
        id
          ? shown(
              await this.#table(id as Id)
                .in(tx)
                .get(id as Id),
            )
          : null;
      const { rows } = await found.page({ size: 6 });
      const pairs = await Promise.all(
        rows.map(async row => [shown(row), await get(row['parent'])]),
      );
      return [
        pairs,
        await Promise.all([1, 2, 'a'].map(get)),
        shown(await found.first()),
        await found.count(),
      ];
    });
    join.listen(() => show(join.state.error ?? join.state.value));
  }

  /** The row as the model has it. Release 0 may get a row in either form, and release 1 must get its own. */
  shown(row: Fields): Row {
    if (!isItem(row['id'] as Id)) {
      return {
        ...row,
        id: typeof row['id'] === 'string' ? row['id'].split(' ')[0] : row['id'],
      } as Row;
    }
    const { renamed, hasColor } = this.#schema;
    const isNew = this.release === 1;
    const fields = Object.entries({ ...(isNew && hasColor && { color: 'missing' }), ...row })
      .filter(([field, value]) => field !== 'color' || (isNew && value !== 'grey'))
      .map(([field, value]) => {
        const alias = [...this.#aliases].find(([, real]) => isDeepStrictEqual(real, value));
        const own = alias ? alias[0] : value;
        if (field === `${renamed}2`) return [renamed, own];
        return [field === renamed && isNew ? `former ${field}` : field, own];
      });
    return Object.fromEntries(fields) as Row;
  }

  /** Replaces the aliases in a part of a program. */
  #real<Part>(part: Part): Part {
    if (this.#aliases.size === 0) return part;
    return JSON.parse(
      JSON.stringify(part, (_, own: unknown) => this.#aliases.get(own) ?? own),
    ) as Part;
  }

  #name(field: string): string {
    return this.release === 1 && field === this.#schema.renamed ? `${field}2` : field;
  }

  #indexFields(by: string): string[] {
    if (by === 'code' && this.#schema.unique?.isFolded) return [`folded(${this.#name(by)})`];
    return (['price', 'from'].includes(by) ? ['room', by] : [by]).map(field => this.#name(field));
  }

  #rowOptions(): object {
    const { renamed, hasColor, hasFiles } = this.#schema;
    const { object, key, text, value, price, meta, tags, extra, file, color } = validatorsOf(
      this.#schema,
    );
    const fields = {
      ...{ id: key, code: text, room: text, note: text, price, meta, tags, extra },
      ...{ from: value, to: value, list: value, parent: value, count: value },
      ...(hasFiles && { file }),
      ...(this.release === 1 && hasColor && { color }),
    };
    const named = Object.entries(fields).map(([field, own]) => [this.#name(field), own]);
    const row = object(Object.fromEntries(named) as Fields);
    if (this.release === 0 || !renamed) return { row };
    const upgrade = ({ [renamed]: own, ...rest }: Fields) => ({ ...rest, [`${renamed}2`]: own });
    return { row, version: 1, upgrade };
  }

  #ruleOptions(): object {
    const { unique, noOverlap, list, parent } = rulesOf(this.#schema, this.release);
    const reference = (to: unknown, cascades = false) =>
      cascades ? { to, onDelete: 'cascade' } : to;
    const slot = { equal: [this.#name('room')], from: 'from', to: this.#name('to') };
    return {
      ...(unique && { unique: { code: this.#indexFields('code') } }),
      ...(noOverlap && {
        noOverlap: { slot: { ...slot, ...(noOverlap.openEnd && { openEnd: true }) } },
      }),
      references: {
        ...(list && { [this.#name('list')]: reference(this.lists, list.cascades) }),
        ...(parent && { parent: reference('self', parent.cascades) }),
      },
    };
  }

  #table(id: Id, style?: Style): Table {
    const table = isItem(id) ? this.items : this.lists;
    return style === 'reactive' ? reactive(table) : table;
  }

  #input(row: Row): Fields {
    const special = new Map<unknown, unknown>([
      [INFINITY, Infinity],
      [A_DATE, new Date(0)],
      [UNDEFINED, undefined],
    ]);
    const fields = Object.entries(this.#real(row)).map(([field, value]) => [
      isItem(row.id) ? this.#name(field) : field,
      special.has(value) ? special.get(value) : value,
    ]);
    return Object.fromEntries(fields) as Fields;
  }

  #write(tableOf: (id: Id) => Writable, write: RowWrite, style?: Style): Promise<unknown> {
    if (!('row' in write)) {
      const { id } = this.#real(write);
      if (write.type === 'delete') return tableOf(id).delete(id);
      return tableOf(id).update(id, row => ({ ...row, count: Number(row['count'] ?? 0) + 1 }));
    }
    const { type, row } = write;
    const table = tableOf(row.id);
    if (type !== 'update') return styled(style, this.#input(row), own => table[type](own));
    const { id: _id, ...patch } = this.#input(row);
    return styled(style, patch, own => table.update(this.#real(row.id), own));
  }

  async #run(tx: Transaction, { operations, deferred }: Group, style?: Style): Promise<unknown[]> {
    const result: unknown[] = [];
    const tableOf = (id: Id) => this.#table(id).in(tx, ...(deferred ? [{ deferred }] : []));
    const write = (one: RowWrite) => this.#write(tableOf, one, style);
    const find = async (query: Query, size: number): Promise<readonly Fields[]> =>
      query.by === 'id' && query.is && !query.among && !query.tag
        ? [(await tableOf('').get(query.is)) ?? []].flat()
        : (await this.#query(tableOf('') as never, query, true).page({ size })).rows;
    const run = async (one: Operation): Promise<void> => {
      if (one.type === 'throw') throw new Refusal('the program says so');
      if (one.type === 'tally') {
        const extra = (await find(one.query, 8)).map(row => row['id']).join();
        result.push(summaryOf(one, await tableOf(one.id).update(one.id, { extra })));
      } else if (one.type === 'split') {
        const found = await find(one.query, SPLIT_SIZE);
        for (const [at, row] of found.entries()) {
          const [name, { id: draw }] = [row['id'] as string, tx as Partial<ActionTransaction>];
          const key = `${one.serial}.${one.isNamed ? name : at}`;
          const id = draw?.(one.isNamed ? name : undefined) ?? `of ${key}`;
          this.#onId(key, id);
          await write({
            type: 'insert',
            row: { id: `${key} ${id}`, note: `${name} of ${found.length}` },
          });
        }
      } else if (one.type === 'claim' || one.type === 'bump') {
        const { id, count } = one.row;
        const held = await tableOf(id).get(id);
        if (!held) await write({ type: 'insert', row: one.row });
        if (one.type === 'bump') return void (held && (await write({ type: 'increment', id })));
        const hasWon = !held || held['count'] === count;
        if (one.tells) result.push(hasWon);
        for (const next of (hasWon ? one.won : one.lost) ?? []) await run(next);
      } else {
        const summary = summaryOf(one, await write(one));
        if (summary !== null) result.push(summary);
      }
    };
    for (const one of operations) await run(one);
    return result;
  }

  /** A client needs no index, except in an action, which its gateway runs as a peer. */
  #query(items: Pick<Table, 'where'>, query: Query, isInside = false): library.Query<Fields> {
    const { room = null, rooms, among, is, range, reverse = false } = this.#real(query);
    const [field, group] = this.#indexFields(query.by).reverse() as [string, string?];
    const bounds =
      range?.prefix === undefined ? { from: undefined, to: undefined, ...range } : range;
    const conditions = {
      ...(query.tag && { tags: { has: query.tag } }),
      ...(group && !query.isAnywhere && { [group]: rooms ? { in: rooms } : room }),
      ...(is === undefined ? range && { [field]: bounds } : { [field]: is }),
      ...(among && { [field]: { in: among } }),
    };
    const scan = !this.hasIndexFor(query) && (isInside || !this.#isClient);
    const found = items.where(conditions, { scan });
    const isBounded = !among && Object.keys(range ?? {}).length > 0;
    const isSorted = query.by === 'id' || (isBounded && !scan && this.#indexed.includes(query.by));
    return query.isUnordered && isSorted && !reverse ? found : found.orderBy(field, { reverse });
  }
}
