import type { Value } from '../../index.ts';
import { closing, type Closing, Resource } from '../../kit/closing.ts';
import { guarded } from '../../kit/listeners.ts';
import { asService, reportOutsideWrite } from '../../kit/transactions.ts';
import { onAbort, type WaitOptions } from '../../kit/waiting.ts';
import {
  checkOptions,
  declarations,
  type CollectionOptions,
  type ObserveSearchOptions,
  type SearchOptions,
  type SearchResult,
  type UntypedOptions,
} from './collection-options.ts';
import { checkExistingRows, declareConstraints } from './ring/constraints/constraint-upkeep.ts';
import {
  readConstraints,
  withConstraints,
  type Declared,
} from './ring/constraints/declarations.ts';
import { findViolations, type Violation } from './ring/constraints/violations.ts';
import { environmentOf, reportLasting } from './support/environment.ts';
import { checks, CollectionError, invalid } from './model/errors.ts';
import { contexts } from './ring/contexts.ts';
import type { IndexField } from './model/folded.ts';
import { rowKey, type RowId, type StoredRow } from './model/index-entry.ts';
import { IndexUpkeep } from './ring/indexes/index-upkeep.ts';
import { Layout, type IndexDeclaration } from './ring/layout.ts';
import { insertInBatches, type InsertAllOptions } from './ring/writes/insert-all.ts';
import { LiveSearch } from './search/live-search.ts';
import { LocalCopy, type RowCopy } from './local/local-copy.ts';
import { MergeBarrier } from './ring/merges/merge-barrier.ts';
import { observePart } from './ring/runs/observed-runs.ts';
import type { RowCall } from './local/offline/contract.ts';
import { isInDraft } from './local/offline/drafting.ts';
import { OfflineLink } from './local/offline/on-demand.ts';
import { openedNames } from './support/opened-names.ts';
import { PendingWrites } from './local/pending-writes.ts';
import { Query, type QueryContext } from './query.ts';
import { readWhere } from './ring/queries/query-steps.ts';
import type { Conditions, ReadOptions, WhereOptions } from './ring/queries/query-types.ts';
import type { OperationContext } from './ring/operation-context.ts';
import { remotes, type RemoteRows } from './local/contract.ts';
import { Reunion } from './ring/merges/reunion.ts';
import { RowConflicts, type RowConflict } from './ring/merges/row-conflicts.ts';
import { Salvage, type RowGap } from './ring/recovery/salvage.ts';
import {
  applySteps,
  deleteStep,
  insertStep,
  putStep,
  RowOperations,
  updateStep,
  type RowStep,
  type RowUpdate,
} from './ring/writes/row-operations.ts';
import { ANY_ROW } from './model/schema/any-row.ts';
import { checkId, RowValidator } from './model/schema/row-validator.ts';
import type { SearchIndex } from './search/search-index.ts';
import { KEY_END, KEY_START } from './model/sort-key.ts';
import type { InputOf, OutputOf, StandardSchema } from './model/schema/standard-schema.ts';
import {
  callOptions,
  checkStore,
  leftSignal,
  readOptions,
  untilLeft,
  type PartitionStore,
  type StoreCallOptions,
  type StoreReadOptions,
  type StoreTransaction,
} from './support/store.ts';
import { TakeOver, type OnRowConflict } from './ring/schema/take-over.ts';
import { inTime, limited, unlessAborted, within } from './support/waiting.ts';
import { WriteQueue, type RowWrite } from './ring/writes/write-queue.ts';

const HITS_MAX = 20;
/** How long a search waits for what it has not read yet, before it answers with what is here. */
const SEARCH_WAIT_MS = 5_000;
const LOCAL_TIMEOUT_MS = 10_000;

/** Opens a collection without a validator: any object with a key is a row. The type `Row` is not checked at run time. */
export function collection<Row extends object = Record<string, Value>>(
  ring: PartitionStore,
  name: string,
  options?: Omit<CollectionOptions<StandardSchema<NoInfer<Row>>>, 'row'> & { readonly row?: never },
): Collection<Row>;
/** Opens a collection of rows in a ring. Nothing is read or written before it is used. */
export function collection<Schema extends StandardSchema>(
  ring: PartitionStore,
  name: string,
  options: CollectionOptions<Schema>,
): Collection<OutputOf<Schema>, InputOf<Schema>>;
export function collection(
  ring: PartitionStore,
  name: string,
  options: UntypedOptions = {},
): unknown {
  return new Collection(ring, name, options);
}

/** A set of rows with indexes, which every tab of the ring can read and write. Created by `collection`. */
export class Collection<Row, Input = Row> extends Resource {
  /** The name that was passed to `collection`. */
  readonly name: string;
  /** The validator of its rows. */
  readonly row: StandardSchema;
  /** The primary key field. */
  readonly key: string;
  readonly #layout: Layout;
  readonly #context: OperationContext;
  readonly #indexes: readonly IndexDeclaration[];
  readonly #constraints: readonly Declared[];
  readonly #searchFields: readonly string[];
  readonly #searches = new Set<LiveSearch<SearchResult<Row>>>();
  readonly #upkeep: IndexUpkeep;
  readonly #queue: WriteQueue<RowStep>;
  readonly #pending: PendingWrites;
  readonly #offline: OfflineLink | null;
  readonly #remote: RemoteRows | undefined;
  readonly #takeOver: TakeOver;
  readonly #conflicts: RowConflicts;
  readonly #barrier: MergeBarrier;
  readonly #reunion: Reunion;
  readonly #salvage: Salvage;
  /** Stop observing the stored schema and the ring's end. Empty while the collection holds nothing. */
  #stops: (() => void)[] = [];
  #copy: LocalCopy | undefined;
  #searching: Promise<SearchIndex> | undefined;
  #opening: Promise<void> | undefined;
  #didOpen = false;
  #hasWarned = false;

  constructor(ring: PartitionStore, name: string, options: UntypedOptions) {
    super();
    checkStore(ring);
    checkOptions(options);
    const { row = ANY_ROW, key = 'id', indexes, unique, search = [], onConflict } = options;
    this.name = name;
    this.row = row;
    this.key = key;
    this.#searchFields = search;
    this.#layout = new Layout(ring, name, options);
    this.#constraints = readConstraints(ring, options);
    const declared = [...declarations(unique, true), ...declarations(indexes, false)];
    this.#indexes = withConstraints(declared, this.#constraints);
    this.#context = {
      name,
      layout: this.#layout,
      validator: new RowValidator(row, key, options),
      key,
      indexes: this.#indexes,
      open: () => this.#open({}),
      awaitMerges: call => this.#barrier.beforeWrite(call),
      guard: (tx, reading, call) => this.#barrier.guard(tx, reading, call),
      untilComplete: rows => this.#barrier.untilComplete(rows),
      untilBuilt: () => this.#upkeep.build(),
      backlogOf: index => this.#upkeep.backlogOf(index),
      catchUp: (index, call, onRun) => this.#upkeep.catchUp(index, call, onRun),
      onWrite: written => (this.#offline ?? this.#copy)?.onWrite(written),
    };
    contexts.set(this, this.#context);
    openedNames(ring).add(name);
    this.#upkeep = new IndexUpkeep(this.#context, this.#indexes);
    this.#queue = WriteQueue.of(ring, name);
    this.#conflicts = new RowConflicts(this.#context);
    this.#takeOver = new TakeOver(
      this.#context,
      this.#conflicts,
      onConflict as OnRowConflict | undefined,
    );
    this.#salvage = new Salvage(this.#context);
    this.#barrier = new MergeBarrier(this.#context, this.#takeOver, this.#conflicts, () => {
      this.#salvage.suspect();
      return this.#openMaps();
    });
    this.#reunion = new Reunion(this.#layout, this.#takeOver, this.#barrier);
    this.#pending = new PendingWrites(this.#context);
    this.#remote = remotes.get(ring)?.rows(this.#context);
    this.#offline = options.offline ? this.#linkOffline() : null;
  }

  /** Returns the row with this key, or undefined. */
  async get(id: RowId, options: ReadOptions = {}): Promise<Row | undefined> {
    const key = rowKey(checkId(id, this.#context.key));
    if (!this.#hasWarned && !options.outside && this.#layout.store.isInTransaction) {
      this.#hasWarned = true;
      // oxlint-disable-next-line no-console -- The read itself does no harm, so it is not refused.
      console.warn(
        `tabring: this get is not part of the enclosing transaction: use ${this.name}.in(tx).get`,
      );
    }
    if (this.#offline || this.#remote || options.optimistic) {
      const query = this.where({ [this.key]: id } as Conditions<Row>);
      return (await query.page({ ...options, size: 1, outside: true })).rows[0];
    }
    await this.#open(options);
    const stored = await this.#layout.rows.get(key, readOptions(options));
    return stored === undefined
      ? undefined
      : ((await this.#context.validator.read(stored as StoredRow)) as Row);
  }

  /** Adds a row and returns it. Rejects with `duplicate` if its key or one of its unique values is taken. */
  insert(row: Input, options: StoreCallOptions = {}): Promise<Row> {
    return this.#write(
      { type: 'insert', input: row },
      () => insertStep(this.#context, row),
      options,
    );
  }

  /** Adds a row, or replaces the row with the same key. Returns the stored row. */
  put(row: Input, options: StoreCallOptions = {}): Promise<Row> {
    return this.#write({ type: 'put', input: row }, () => putStep(this.#context, row), options);
  }

  /**
   * Adds many rows in several transactions, and returns their number. The call is not atomic: if it fails, some rows
   * may be stored. `onProgress` reports how many.
   */
  async insertAll(rows: Iterable<Input>, options: InsertAllOptions = {}): Promise<number> {
    this.#checkOutside();
    const work = (): Promise<number> => insertInBatches(rows, this.#context, { ...options });
    // Other iterables can be read only once, so their keys are not known in advance.
    const ids: unknown[] = Array.isArray(rows)
      ? rows.map((row: StoredRow | null) => row?.[this.key])
      : [];
    return this.#bulk(new Set(ids.map(id => JSON.stringify(id))), work, callOptions(options));
  }

  /** Changes the named fields of a row and returns the row. Rejects with `not-found` if it does not exist. */
  update(id: RowId, update: RowUpdate<Row, Input>, options: StoreCallOptions = {}): Promise<Row> {
    const changes = typeof update === 'function' ? null : { ...update };
    return this.#write(
      { type: 'update', id, changes },
      () => updateStep(this.#context, id, update),
      options,
    );
  }

  /** Deletes a row. Returns whether it existed. */
  delete(id: RowId, options: StoreCallOptions = {}): Promise<boolean> {
    return this.#write({ type: 'delete', id }, () => deleteStep(this.#context, id), options);
  }

  /** Deletes all rows in several transactions, and returns their number. */
  clear(options: StoreCallOptions = {}): Promise<number> {
    return this.where({}).delete(options);
  }

  /**
   * Removes the index with these fields and its constraints for all tabs, and returns whether it existed. A page that still declares the
   * index builds it again when it is loaded.
   */
  async dropIndex(
    fields: readonly IndexField<Row>[] | readonly string[],
    { unique = false, ...options }: WaitOptions & { readonly unique?: boolean } = {},
  ): Promise<boolean> {
    reportOutsideWrite(`${this.name}.dropIndex`);
    const [index] = declarations({ 'to drop': fields }, unique) as [IndexDeclaration];
    return this.#maintain(options, () => this.#upkeep.drop(index));
  }

  /** Returns the row operations and queries for a transaction: `ring.transaction(tx => tasks.in(tx).insert(row))`. */
  in(transaction: StoreTransaction): RowOperations<Row, Input> {
    if (typeof transaction?.partition !== 'function') {
      throw invalid(
        `the argument of in must be a transaction, as in ring.transaction(tx => ${this.name}.in(tx).get(id))`,
      );
    }
    return new RowOperations(this.#context, transaction);
  }

  /** Creates a query for the rows that meet the conditions; `{}` matches all rows. Reads nothing yet. */
  where(conditions: Conditions<Row>, { scan = false }: WhereOptions = {}): Query<Row> {
    const context: QueryContext = {
      ...this.#context,
      pending: this.#pending,
      offline: this.#offline?.use,
      remote: this.#remote,
      open: (call = {}) => this.#open(call),
      inTurn: (work, call) => {
        this.#checkOutside();
        return this.#bulk(null, work, call);
      },
    };
    return new Query(context, readWhere(conditions, scan));
  }

  /**
   * Takes over the rows of merged networks, builds the declared indexes and upgrades old rows, and resolves when that is
   * done. Rejects with `duplicate` if existing rows violate a new unique index, and with the code of the first
   * violation if they break a new constraint.
   */
  ready(options: WaitOptions = {}): Promise<void> {
    return this.#maintain(options, async () => {
      this.#barrier.suspect();
      await this.#barrier.finish();
      await this.#upkeep.ready();
      await checkExistingRows(this.#context, this.#constraints);
    });
  }

  /**
   * Lists the rows that break this page's `noOverlap` or `references`: rows from before the constraint, from tabs of
   * earlier releases, or from a merged network. It reads all rows.
   */
  async violations(options: StoreCallOptions = {}): Promise<readonly Violation<Row>[]> {
    await this.#openMerged(options);
    const found = await findViolations(this.#context, this.#constraints, callOptions(options));
    return found as Violation<Row>[];
  }

  /** Lists the rows that have lost a unique value in a merge of two networks, and are not resolved yet. Unordered. */
  async conflicts(options: StoreCallOptions = {}): Promise<readonly RowConflict<Row>[]> {
    await this.#openMerged(options);
    return (await this.#conflicts.list(callOptions(options))) as RowConflict<Row>[];
  }

  /** Lists the ranges of keys in which rows may be missing, because the network has continued for good without them. */
  async gaps(options: StoreCallOptions = {}): Promise<readonly RowGap[]> {
    await this.#open(options);
    return this.#salvage.gaps(callOptions(options));
  }

  /** Removes the conflicts of a row from the list, for all tabs, and returns whether it had any. The row is not changed. */
  async resolveConflict(id: RowId, options: StoreCallOptions = {}): Promise<boolean> {
    this.#checkOutside();
    return this.#conflicts.resolve(checkId(id, this.key), callOptions(options));
  }

  /**
   * Calls the listener once for each unresolved conflict: first for those that exist, then for new ones. Returns an
   * unsubscribe function.
   */
  on(type: 'conflict', listener: (conflict: RowConflict<Row>) => void): () => void {
    if (type !== 'conflict') throw checks.refusal('the event type', "'conflict'", type);
    checks.type('listener', listener, 'function');
    return this.#conflicts.listen(conflict => listener(conflict as RowConflict<Row>));
  }

  /**
   * Rebuilds all indexes from the rows. Rows reappear gradually while it runs, and writes wait for it. It is not
   * needed after networks merge: indexes are then repaired automatically.
   */
  rebuild(options: WaitOptions = {}): Promise<void> {
    reportOutsideWrite(`${this.name}.rebuild`);
    return this.#maintain(options, async () => {
      await this.#layout.beginAnew();
      await this.#takeOver.runAll();
    });
  }

  /**
   * Finds the rows that have all words of the text in their `search` fields, best first. Words may be unfinished or
   * mistyped. It searches a local copy of the collection, which the first call loads.
   */
  async search(text: string, options: SearchOptions = {}): Promise<SearchResult<Row>> {
    const { limit = HITS_MAX, waitMs = SEARCH_WAIT_MS } = options;
    checks.type('the search text', text, 'string');
    if (this.#searchFields.length === 0) {
      throw invalid(
        `${this.name} has no searchable fields: add an option such as search: ['title']`,
      );
    }
    return limited(this.#layout.store, options, async signal => {
      const copy = this.#offline ? await this.#offline.use(rows => rows.copy) : this.#openCopy();
      const [index] = await Promise.all([
        this.#indexOf(copy),
        within(this.#layout.environment, copy.refresh(), waitMs, signal),
      ]);
      const hits = index.search(text).slice(0, limit);
      return {
        hits: hits.map(({ key, score }) => ({ row: copy.get(key) as Row, score })),
        isComplete: copy.isComplete,
      };
    });
  }

  /** Calls back with the result of `search`, and again when it changes. Returns an unsubscribe function. */
  observeSearch(
    text: string,
    observer: (result: SearchResult<Row>) => void,
    { onError, ...options }: ObserveSearchOptions = {},
  ): () => void {
    const { environment, store } = this.#layout;
    const reporter = onError ? environmentOf(store, { onError }) : environment;
    const search = new LiveSearch<SearchResult<Row>>(environment, {
      search: () => this.search(text, options),
      tell: guarded(reporter, checks.type('observer', observer, 'function')),
      onError: error => reporter.reportError(error),
    });
    this.#searches.add(search);
    void search.refresh();
    return untilLeft(store, () => {
      this.#searches.delete(search);
      search.stop();
    });
  }

  /**
   * Returns all rows, unordered, from a local copy of the collection. The first call loads the copy; later calls read
   * only what has changed. Rejects with `incomplete` if the copy is not complete within `timeoutMs` (default 10,000).
   */
  async localRows(options: StoreCallOptions = {}): Promise<readonly Row[]> {
    const { timeoutMs = LOCAL_TIMEOUT_MS, signal } = options;
    const copy = this.#offline ? await this.#offline.use(rows => rows.copy) : this.#openCopy();
    if (await within(this.#layout.environment, copy.refresh(), timeoutMs, signal)) {
      return copy.rows() as readonly Row[];
    }
    const text = `the local copy of ${this.name} was not complete within ${timeoutMs} ms`;
    throw new CollectionError('incomplete', text);
  }

  /**
   * Releases the local copy and stops background work. Calls that are reading the copy reject with `aborted`. A later
   * call opens the collection again; until one loads the copy, `observeSearch` does not call back.
   */
  close(): Closing {
    this.#release();
    return closing(this.#layout.environment, this.#offline?.close());
  }

  #release(): void {
    this.#reunion.stop();
    for (const stop of this.#stops.splice(0)) stop();
    this.#opening = undefined;
    this.#copy?.stop();
    this.#copy = undefined;
    this.#searching = undefined;
  }

  #openCopy(): LocalCopy {
    this.#copy ??= new LocalCopy(this.#context, () => this.#refreshSearches());
    return this.#copy;
  }

  /** Loads MiniSearch with the first search. */
  #indexOf(copy: RowCopy): Promise<SearchIndex> {
    this.#searching ??= this.#layout.environment.external(import('./search/search-index.ts')).then(
      ({ SearchIndex }) => {
        const index = new SearchIndex(this.#searchFields);
        copy.listen(changes => index.apply(changes));
        return index;
      },
      (error: unknown) => {
        this.#searching = undefined; // The next search tries again.
        throw error;
      },
    );
    return this.#searching;
  }

  /** Runs work of many steps, which continues if the caller gives up. */
  #maintain<T>(options: WaitOptions, work: () => Promise<T>): Promise<T> {
    return limited(this.#layout.store, options, signal => this.#open({ signal }).then(work));
  }

  #refreshSearches(): void {
    for (const search of this.#searches) void search.refresh();
  }

  #linkOffline(): OfflineLink {
    return new OfflineLink({
      context: this.#context,
      schema: this.row,
      indexes: this.#indexes,
      onChange: () => this.#refreshSearches(),
      finishMerge: async () => {
        this.#opening = undefined;
        await this.#open({});
        await this.#barrier.finish();
        await this.#takeOver.runAll();
      },
    });
  }

  async #write<Result>(
    given: RowCall,
    prepare: () => Promise<RowStep>,
    options: StoreCallOptions,
  ): Promise<Result> {
    this.#checkOutside();
    const step = prepare();
    const call = this.#remote?.keep(given) ?? given;
    const direct = (): Promise<unknown> => {
      if (this.#remote) return this.#remote.write(call, step, options);
      const write = step.then(prepared => ({
        key: JSON.stringify(prepared.id),
        step: prepared,
        commit: this.#commit,
        isMergeable: call.type === 'update',
      }));
      return this.#queue.write(write, callOptions(options));
    };
    step.catch(() => {}); // The write reports it.
    const written =
      this.#offline?.use(rows => rows.write({ call, step, direct }, options)) ?? direct();
    this.#pending.add(call, step, written);
    return (await written) as Result;
  }

  /** Runs a write of many rows after this tab's earlier writes. */
  #bulk<T>(
    keys: ReadonlySet<string> | null,
    work: () => Promise<T>,
    options: StoreCallOptions,
  ): Promise<T> {
    const merged = async (): Promise<T> => {
      await this.#openMerged(options);
      return work();
    };
    const direct = (): Promise<T> => this.#queue.bulk(keys, merged, options);
    return this.#offline?.use(rows => rows.bypass(direct, options)) ?? direct();
  }

  readonly #commit: RowWrite<RowStep>['commit'] = async (steps, options) => {
    await this.#open(options);
    return asService(this.#layout.store).transaction(
      tx => applySteps(this.#context, tx, steps),
      options,
    );
  };

  /** A write of its own would be repeated with each attempt of the transaction around it. */
  #checkOutside(): void {
    // A client has no transactions, but its page may have a ring.
    if (this.#remote && !isInDraft()) return reportOutsideWrite(`write to ${this.name}`);
    if (!this.#layout.store.isInTransaction && !isInDraft()) return;
    throw invalid(
      `inside a transaction, write with ${this.name}.in(tx): other writes are not part of it, and are repeated when it runs again`,
    );
  }

  /** Many calls share this, so none of them ends it early; they only stop waiting. */
  async #open(options: StoreReadOptions): Promise<void> {
    // A recovery may lose the maps and leave the schema as it was.
    if (this.#salvage.noteLineage()) this.#opening = undefined;
    this.#opening ??= this.#declare().catch((error: unknown) => {
      this.#opening = undefined; // The next call tries again.
      throw error;
    });
    const { environment } = this.#layout;
    const isLocal = options.consistency === 'local' && this.#didOpen;
    if (!isLocal) return inTime(environment, this.#opening, options);
    // Checking the schema again takes a majority, which a local read must not wait for.
    this.#opening.catch((error: unknown) => reportLasting(environment, error));
  }

  async #openMerged(options: StoreCallOptions): Promise<void> {
    await this.#open(options);
    await unlessAborted(this.#barrier.beforeWrite(options), options.signal);
  }

  async #declare(): Promise<void> {
    const left = leftSignal(this.#layout.store);
    if (this.#stops.length === 0 && !left?.aborted) {
      this.#stops = [this.#follow(), onAbort(left, () => this.#release())];
    }
    // Reads wait, too: otherwise they would miss rows that are not lost.
    const moving = await this.#openMaps();
    if (moving !== null) {
      await this.#barrier.finish();
      await this.#salvage.end(moving);
    }
    await declareConstraints(this.#context, this.#constraints);
    this.#didOpen = true;
    if (this.#stops.length > 0) this.#reunion.start(); // Unless it was closed meanwhile.
  }

  /** Returns the result of `Salvage.begin`. */
  async #openMaps(): Promise<string | null> {
    const moving = await this.#salvage.begin();
    // If the ring was away while indexes were built, the next call goes on with them.
    await this.#upkeep.open(() => (this.#opening = undefined));
    return moving;
  }

  /** Another network may have become part of this one, or this one of another, with a schema of its own. */
  #follow(): () => void {
    const { store, name } = this.#layout;
    return observePart(store, { run: name, from: KEY_START, to: KEY_END }, () => {
      this.#opening = undefined;
      this.#reunion.wake();
      this.#offline?.onSchemaChange();
      this.#refreshSearches();
    });
  }
}
