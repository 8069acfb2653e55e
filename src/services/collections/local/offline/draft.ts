import type { Transaction } from '../../../../index.ts';
import { checkAwaited } from '../../../../kit/unawaited.ts';
import { checkAttachments } from '../../model/attachment.ts';
import { CollectionError } from '../../model/errors.ts';
import { duplicateValue, rowKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import type { RowOrder, RowPage, RowWindow } from '../../model/queries/row-order.ts';
import { visible } from '../../model/schema/row-validator.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import type { RowContext, RowStep, TransactionRows } from '../../support/backend.ts';
import { rowOrderOf } from '../../support/query-steps.ts';
import type { QueryOptions } from '../../support/query-types.ts';
import { rowName, type RowChange } from '../../support/row-changes.ts';
import { Draft } from '../../support/row-steps.ts';
import { DraftQueries } from './draft-queries.ts';
import { runAsDraft } from './drafting.ts';
import { cascadeLocally, checkLocalOverlaps, type LocalFilter } from './local-checks.ts';
import type { SlotValue, Table } from './table.ts';
import type { WriteMode } from '../../model/constraints/constraint.ts';

type Slots = Map<Table, Map<string, SlotValue>>;

/** A call of an action. `row` is a new row, if the call brings one. */
interface Access {
  readonly context: RowContext;
  readonly type: 'get' | 'query' | 'write';
  readonly id?: RowId;
  readonly row?: StoredRow | undefined;
}

/** The result of running an action against the local rows. */
export class DraftRun {
  /** Set if the action has thrown, or has needed data that is not local. It then has no effect. */
  failure: { readonly error: unknown } | null = null;
  result: unknown;
  /** In their order, also those of rows that are not local. */
  readonly accesses: Access[] = [];
  readonly #tables: ReadonlyMap<string, Table>;
  readonly #reads: Slots = new Map();
  readonly #writes: Slots = new Map();
  readonly #queries = new DraftQueries();
  readonly #changes: RowChange[] = [];
  /** The changes that only follow from a deletion. The commit may find other such rows. */
  readonly #cascaded = new Set<RowChange>();
  /** The first change of each row that is checked at the end, by the row's name. */
  readonly #deferred = new Map<string, RowChange>();
  /** The names of the rows that the action has read with `get` or a query. */
  readonly #got = new Set<string>();
  /** False if the action has written a row without knowing the row that it replaces. */
  #isUndoable = true;
  #isOver = false;

  constructor(tables: ReadonlyMap<string, Table>) {
    this.#tables = tables;
  }

  /** What undo needs; nothing if that is not known completely. */
  get changes(): readonly RowChange[] {
    return this.failure || !this.#isUndoable ? [] : this.#changes;
  }

  /** The changes that the action itself has made, also those before a failure. */
  get written(): readonly RowChange[] {
    return this.#changes.filter(change => !this.#cascaded.has(change));
  }

  /** The rows that it has deleted, also by a cascade. */
  get deleted(): readonly RowChange[] {
    return this.#changes.filter(({ before, after }) => before && !after);
  }

  /** Whether the action has changed a row of which this tab has seen a later state in the ring. */
  get isOutdated(): boolean {
    return this.#changes.some(({ context, id }) =>
      this.#tables.get(context.name)?.outdated.has(rowKey(id)),
    );
  }

  /** Whether the action would find the same values now, so that it need not run again. */
  get isCurrent(): boolean {
    for (const [table, slots] of this.#reads) {
      for (const [slot, value] of slots) if (!isSameValue(table.slot(slot), value)) return false;
    }
    return this.#queries.areCurrent;
  }

  hasGot({ name }: RowContext, id: RowId): boolean {
    return this.#got.has(rowName(name, id));
  }

  /** Gives this run another state of a row. The run must not be shown then. */
  assume({ context: { name }, id, after }: RowChange): void {
    const table = this.#tables.get(name);
    if (table) slotsOf(this.#writes, table).set(rowKey(id), after);
  }

  /** Never rejects. */
  async run(work: (tx: Transaction) => unknown): Promise<void> {
    const refuse = (): never => this.#abort(notLocal('keys, sets and partitions'));
    const tx = Object.assign(new Draft(context => this.#rowsOf(context)), {
      ...{ get: refuse, getAll: refuse, put: refuse, delete: refuse },
      ...{ set: refuse, partition: refuse, assume: refuse },
      abort: (reason: unknown) => this.#abort(reason),
    });
    try {
      this.result = await runAsDraft(() => work(tx));
      checkAwaited(tx);
      this.#checkDeferred();
    } catch (error) {
      this.failure ??= { error };
    }
    this.#isOver = true;
  }

  /** Adds the writes to the overlays of the tables. */
  show(): void {
    if (this.failure) return;
    for (const [table, slots] of this.#writes) {
      for (const [slot, value] of slots) table.setPending(slot, value);
    }
  }

  /** Has the rows that the action has written read from the ring again. */
  suspectRows(): void {
    for (const { context, id } of this.#changes) {
      const table = this.#tables.get(context.name);
      table?.ring.suspect([rowKey(id)]);
      table?.outdated.delete(rowKey(id));
    }
  }

  #rowsOf(context: RowContext): TransactionRows {
    const find = async (query: QueryOptions, window: RowWindow): Promise<RowPage> =>
      this.#select(
        context,
        rowOrderOf({ ...context, isRemote: false }, query, window.after),
        window,
      ) ?? this.#abort(notLocal(`the rows of ${context.name}`));
    return {
      find,
      count: async query => (await find(query, { size: Infinity })).rows.length,
      get: id => this.#get(context, id),
      apply: (step, mode = {}) => this.#apply(context, step, mode),
    };
  }

  async #get(context: RowContext, id: RowId): Promise<StoredRow | undefined> {
    this.accesses.push({ context, type: 'get', id });
    const row = this.#row(this.#tableWith(context, id), id);
    this.#got.add(rowName(context.name, id));
    return row && structuredClone(visible(row));
  }

  #select(context: RowContext, order: RowOrder, window: RowWindow): RowPage | null {
    const { name } = context;
    this.accesses.push({ context, type: 'query' });
    const table = this.#tables.get(name);
    if (!table?.hasCopy) return null;
    const page = order.page(this.#queries.filter(table, this.#writes.get(table), order), window);
    for (const row of page.rows) this.#got.add(rowName(name, order.idOf(row)));
    return structuredClone(page);
  }

  async #apply(context: RowContext, step: RowStep, mode: WriteMode): Promise<unknown> {
    const { id } = step;
    this.accesses.push({ context, type: 'write', id, row: step.row });
    // A new row needs no old one, so it does not end the run where the old one is not local.
    const table = step.row ? this.#tables.get(context.name) : this.#tableWith(context, id);
    if (!table?.hasCopy) this.#isUndoable = false;
    if (!table) return visible(step.row ?? {});
    const before = this.#row(table, id);
    const after = structuredClone(await step.change(before));
    checkAttachments(context.files, before, after);
    if (this.#row(table, id) !== before) {
      // The order of concurrent writes is decided by the real transaction.
      return this.#abort(notLocal('rows that one action writes twice at the same time'));
    }
    const [change, name] = [{ context, id, before, after }, rowName(context.name, id)];
    if (!mode.isDeferred && !mode.isReplay && !this.#deferred.has(name)) this.#check(table, change);
    else if (!this.#deferred.has(name)) this.#deferred.set(name, change);
    this.#write(table, change);
    if (before && !after && !mode.isReplay && !this.#isOver) this.#cascade(change);
    return after ? structuredClone(visible(after)) : before !== undefined;
  }

  readonly #filter: LocalFilter = ({ name }, meets) => {
    const table = this.#tables.get(name);
    if (!table?.hasCopy) return null;
    return this.#queries.filter(table, this.#writes.get(table), { onlyKey: null, meets });
  };

  #check(table: Table, change: RowChange): void {
    const { id, after } = change;
    for (const { slot, index } of after ? table.uniquesOf(id, after) : []) {
      const owner = (this.#read(table, slot) ?? id) as RowId;
      if (after && owner !== id) throw duplicateValue(index, after, owner);
    }
    checkLocalOverlaps(this.#filter, change);
  }

  #checkDeferred(): void {
    for (const { context, id, before } of this.#deferred.values()) {
      const table = this.#tableWith(context, id);
      const after = this.#row(table, id);
      this.#check(table, { context, id, before, after });
      this.#claim(table, id, after);
    }
  }

  #cascade(deletion: RowChange): void {
    const isWhole = cascadeLocally(this.#filter, deletion, (context, id) => {
      const table = this.#tableWith(context, id);
      const change = { context, id, before: this.#row(table, id), after: undefined };
      this.#cascaded.add(change);
      this.#write(table, change);
    });
    this.#isUndoable &&= isWhole;
  }

  #write(table: Table, change: RowChange): void {
    const { id, before, after } = change;
    if (this.#isOver) return; // The action has not awaited this write, which the real transaction refuses.
    const writes = slotsOf(this.#writes, table);
    for (const { slot } of before ? table.uniquesOf(id, before) : []) {
      if (this.#read(table, slot) === id) writes.set(slot, undefined);
    }
    this.#claim(table, id, after);
    writes.set(rowKey(id), after);
    this.#changes.push(change);
  }

  /** Gives a row those of its unique values that are free. */
  #claim(table: Table, id: RowId, row: StoredRow | undefined): void {
    for (const { slot } of row ? table.uniquesOf(id, row) : []) {
      if (this.#read(table, slot) === undefined) slotsOf(this.#writes, table).set(slot, id);
    }
  }

  #tableWith({ name }: RowContext, id: RowId): Table {
    const table = this.#tables.get(name);
    if (!table) return this.#abort(notLocal(`the rows of ${name}`));
    this.#row(table, id); // The action runs again when the row appears.
    const key = rowKey(id);
    const isKnown = table.hasCopy || table.isPending(key) || this.#writes.get(table)?.has(key);
    return isKnown ? table : this.#abort(notLocal(`the rows of ${name}`));
  }

  #row(table: Table, id: RowId): StoredRow | undefined {
    return this.#read(table, rowKey(id)) as StoredRow | undefined;
  }

  #read(table: Table, slot: string): SlotValue {
    const writes = this.#writes.get(table);
    if (writes?.has(slot)) return writes.get(slot);
    const value = table.slot(slot);
    slotsOf(this.#reads, table).set(slot, value);
    return value;
  }

  /** The run fails even if the action catches the error. */
  #abort(error: unknown): never {
    this.failure ??= { error };
    throw error;
  }
}

export function notLocal(what: string): CollectionError {
  return new CollectionError('incomplete', `this browser has no local copy of ${what}`);
}

function slotsOf(slots: Slots, table: Table): Map<string, SlotValue> {
  const known = slots.get(table) ?? new Map<string, SlotValue>();
  slots.set(table, known);
  return known;
}
