import type { Transaction } from '../../../../../index.ts';
import { codeOf } from '../../../../../kit/errors.ts';
import { isSameValue } from '../../../../../kit/same-value.ts';
import { checkAwaited } from '../../../../../kit/unawaited.ts';
import { checkAttachments } from '../../../model/attachment.ts';
import { CollectionError } from '../../../model/errors.ts';
import { duplicateValue, rowKey, type RowId, type StoredRow } from '../../../model/index-entry.ts';
import type { RowOrder, RowPage, RowWindow } from '../../../model/queries/row-order.ts';
import { visible } from '../../../model/schema/row-validator.ts';
import type { RowContext, RowStep, TransactionRows } from '../../../support/backend.ts';
import { checkChanges, hasDeclaredChecks } from '../../../support/declared-checks.ts';
import { rowOrderOf } from '../../../support/query-steps.ts';
import type { QueryOptions } from '../../../support/query-types.ts';
import { fieldsOf, rowName, type RowChange } from '../../../support/row-changes.ts';
import { Draft } from '../../../support/row-steps.ts';
import { DraftQueries } from './draft-queries.ts';
import { runAsDraft } from './drafting.ts';
import { searchOfPage } from './find-rows.ts';
import { cascadeLocally, checkLocalOverlaps, type LocalFilter } from './local-checks.ts';
import type { SlotValue, Table } from './table.ts';
import type { WriteMode } from '../../../model/constraints/constraint.ts';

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
  /** The changes that replace a whole row. */
  readonly #puts = new Set<RowChange>();
  /** The run that this one repeats. */
  #original: DraftRun = this;
  /** The first change of each row that is checked at the end, by the row's name. */
  readonly #deferred = new Map<string, RowChange>();
  /** The names of the rows that the action has read with `get` or a query. */
  readonly #got = new Set<string>();
  /** The names of the rows that it has asked for before it wrote them, and of the collections that it has queried. */
  readonly #sought = new Set<string>();
  /** False if the action has written a row without knowing the row that it replaces. */
  #isUndoable = true;
  #isOver = false;
  /** The run of the `checks` for its changes. It is apart, because its reads and its failure are not those of the action. */
  #checking: DraftRun | null = null;

  constructor(tables: ReadonlyMap<string, Table>) {
    this.#tables = tables;
  }

  /** Why the action or one of its checks has failed on the local rows. Null also if they lack the rows to tell. */
  get warning(): DraftRun['failure'] {
    const failure = this.failure ?? this.#checking?.failure ?? null;
    return codeOf(failure?.error) === 'incomplete' ? null : failure;
  }

  /** Whether it has succeeded, and has changed a collection with `checks`. */
  get needsChecks(): boolean {
    return !this.failure && this.#changes.some(({ context }) => hasDeclaredChecks(context));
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
    return this.#queries.areCurrent && (this.#checking?.isCurrent ?? true);
  }

  hasGot(collection: string, id: RowId): boolean {
    return this.#got.has(rowName(collection, id));
  }

  /** Whether both runs have looked for a row in the same way: by its key, or by a query of its collection. */
  hasSoughtLike(other: DraftRun, collection: string, id: RowId): boolean {
    return [rowName(collection, id), collection].some(
      name => this.#sought.has(name) && other.#original.#sought.has(name),
    );
  }

  /** The row as it was before this run. The action runs again when it changes. */
  follow(collection: string, id: RowId): StoredRow | undefined {
    const table = this.#tables.get(collection);
    const row = table?.slot(rowKey(id)) as StoredRow | undefined;
    if (table) slotsOf(this.#reads, table).set(rowKey(id), row);
    return row;
  }

  /** Hides a row from this run, which must not be shown then. */
  hide(collection: string, id: RowId): void {
    const table = this.#tables.get(collection);
    if (table) slotsOf(this.#writes, table).set(rowKey(id), undefined);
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

  /** Runs the checks of its changes. They only warn, because the local rows may be old, or only a part. Never rejects. */
  async check(): Promise<void> {
    const checking = new DraftRun(this.#tables);
    for (const [table, slots] of this.#writes) checking.#writes.set(table, slots);
    this.#checking = checking;

    await checking.run(tx => checkChanges(tx, this.#changes));
  }

  /** Makes the changes of this run on the present rows, without running the action or checking them. */
  async repeat(): Promise<DraftRun> {
    const original = this.#original;
    const run = new DraftRun(this.#tables);
    run.#original = original;
    await run.run(() => {
      for (const change of original.#changes) {
        const table = run.#tableWith(change.context, change.id);
        const before = run.#row(table, change.id);
        const after = original.#puts.has(change) ? change.after : patched(before, change);
        run.#write(table, { ...change, before, after });
      }
    });
    return run;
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
      this.#tables.get(context.name)?.suspect(rowKey(id));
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
      stored: async id => this.#row(this.#tableWith(context, id), id),
      apply: (step, mode = {}) => this.#apply(context, step, mode),
    };
  }

  async #get(context: RowContext, id: RowId): Promise<StoredRow | undefined> {
    this.accesses.push({ context, type: 'get', id });
    const table = this.#tableWith(context, id);
    const row = this.#row(table, id);
    if (!this.#writes.get(table)?.has(rowKey(id))) this.#sought.add(rowName(context.name, id));
    this.#got.add(rowName(context.name, id));
    return row && structuredClone(visible(row));
  }

  #select(context: RowContext, order: RowOrder, window: RowWindow): RowPage | null {
    const { name } = context;
    this.accesses.push({ context, type: 'query' });
    this.#sought.add(name);
    const table = this.#tables.get(name);
    if (!table?.hasCopy) return null;
    const writes = this.#writes.get(table);
    // Each write of this run may have taken a row out of the page.
    const search = searchOfPage(context, order, {
      ...window,
      size: window.size + (writes?.size ?? 0),
    });
    const page = order.page(this.#queries.filter(table, writes, search), window);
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
    const change = { context, id, before, after };
    const name = rowName(context.name, id);
    if (!mode.isDeferred && !mode.isReplay && !this.#deferred.has(name)) this.#check(table, change);
    else if (!this.#deferred.has(name)) this.#deferred.set(name, change);
    if (step.row) this.#puts.add(change);
    this.#write(table, change);
    if (before && !after && !mode.isReplay && !this.#isOver) this.#cascade(change);
    return after ? structuredClone(visible(after)) : before !== undefined;
  }

  readonly #filter: LocalFilter = ({ name }, search) => {
    const table = this.#tables.get(name);
    if (!table?.hasCopy) return null;
    return this.#queries.filter(table, this.#writes.get(table), search);
  };

  #check(table: Table, change: RowChange): void {
    const { id, after } = change;
    for (const { slot, index } of after ? table.uniquesOf(id, after) : []) {
      const owner = (this.#read(table, slot) ?? id) as RowId;
      if (after && owner !== id) throw duplicateValue(index, after, { id, other: owner });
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

/** A row with the fields that a change has set or removed. */
function patched(row: StoredRow | undefined, change: RowChange): StoredRow | undefined {
  const { before, after } = change;
  if (!before || !after || !row) return before ? undefined : after;
  const fields = fieldsOf(change);
  return Object.fromEntries([
    ...Object.entries(row).filter(([field]) => !fields.includes(field)),
    ...Object.entries(after).filter(([field]) => fields.includes(field)),
  ]);
}

function slotsOf(slots: Slots, table: Table): Map<string, SlotValue> {
  const known = slots.get(table) ?? new Map<string, SlotValue>();
  slots.set(table, known);
  return known;
}
