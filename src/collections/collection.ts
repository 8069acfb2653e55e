import { CollectionError, invalid } from './errors.ts';
import { contexts } from './files/contexts.ts';
import type { Folded } from './folded.ts';
import { rowKey, type RowId, type StoredRow } from './index-entry.ts';
import { IndexUpkeep } from './index-upkeep.ts';
import { Layout, type IndexDeclaration } from './layout.ts';
import { insertInBatches, type InsertAllOptions } from './insert-all.ts';
import { LiveSearch } from './live-search.ts';
import { LocalCopy } from './local-copy.ts';
import { observePart } from './observed-runs.ts';
import { Query, type QueryContext } from './query.ts';
import { readConditions, type ValueRange } from './query-plan.ts';
import type { OperationContext } from './operation-context.ts';
import { Reunion } from './reunion.ts';
import {
  applySteps,
  deleteStep,
  insertStep,
  putStep,
  RowOperations,
  updateStep,
  type RowStep,
  type RowUpdate,
} from './row-operations.ts';
import { checkId, RowValidator, type Versioning } from './row-validator.ts';
import type { SearchIndex } from './search-index.ts';
import { KEY_END, KEY_START } from './sort-key.ts';
import type { InputOf, OutputOf, StandardSchema } from './standard-schema.ts';
import {
  callOptions,
  type PartitionStore,
  type StoreCallOptions,
  type StoreTransaction,
} from './store.ts';
import { TakeOver, type OnRowConflict } from './take-over.ts';
import { unlessAborted, within } from './within.ts';
import { WriteQueue, type RowWrite } from './write-queue.ts';

const HITS_MAX = 20;
/** How long a search waits for what it has not read yet, before it answers with what is here. */
const SEARCH_WAIT_MS = 5_000;
const LOCAL_TIMEOUT_MS = 10_000;

type FieldOf<Row> = keyof Row & string;
type IndexField<Row> = FieldOf<Row> | Folded<FieldOf<Row>>;

export interface CollectionOptions<Schema extends StandardSchema> {
  /** Checks each row before it is stored: any validator of Standard Schema. */
  readonly row: Schema;
  /** The field that is the key of the rows: a string or a number. Default `id`. */
  readonly key?: FieldOf<OutputOf<Schema>>;
  /** Fields whose rows are kept side by side, in their order, under names of your choice. */
  readonly indexes?: Readonly<Record<string, readonly IndexField<OutputOf<Schema>>[]>>;
  /** The same for fields whose values no two rows share. Null, or a missing field, equals nothing. */
  readonly unique?: Readonly<Record<string, readonly IndexField<OutputOf<Schema>>[]>>;
  /** The version of the rows that this page stores, a whole number. Default 0. */
  readonly version?: number;
  /**
   * Converts a row that was stored with a lower `version`. Returns the row as it is to be stored: the result does not
   * pass through the validator. May be called more than once for a row.
   */
  upgrade?(stored: Record<string, unknown>, version: number): object | Promise<object>;
  /** Fields with the words that `search` finds. */
  readonly search?: readonly FieldOf<OutputOf<Schema>>[];
  /**
   * Decides where two networks meet that were founded apart, and `theirs`, a row of the one that stays, has the key of
   * `mine` or a value that no two rows share. Returns what `mine` becomes, with its own key. Without a decision, a row
   * with the same key stays as it is, and `mine` loses a value that is taken. May be called more than once.
   */
  readonly onConflict?: (
    mine: OutputOf<Schema>,
    theirs: OutputOf<Schema>,
  ) => InputOf<Schema> | undefined | Promise<InputOf<Schema> | undefined>;
}

/** The same without types of fields. */
interface UntypedOptions extends Versioning {
  readonly row: StandardSchema;
  readonly key?: string;
  readonly indexes?: Readonly<Record<string, readonly string[]>>;
  readonly unique?: Readonly<Record<string, readonly string[]>>;
  readonly search?: readonly string[];
  readonly onConflict?: ((mine: never, theirs: never) => unknown) | undefined;
}

/** What each field of the rows is to be: a value, or a range of them. */
export type Conditions<Row> = {
  readonly [Field in FieldOf<Row>]?:
    Extract<Row[Field], string | number | boolean | null> | ValueRange;
} & { readonly [Field in Folded<FieldOf<Row>>]?: string | null | ValueRange };

export interface WhereOptions {
  /** Allows to read all rows when no index serves the query. */
  readonly scan?: boolean;
}

export interface SearchOptions {
  /** Hits at most. Default 20. */
  readonly limit?: number;
  /** How long to wait for rows that are not in this tab yet. Default 5,000. */
  readonly waitMs?: number;
  readonly signal?: AbortSignal;
}

export interface ObserveSearchOptions extends Pick<SearchOptions, 'limit'> {
  /** Hears why the search cannot be made at the moment. It is tried again, unless it never can be. */
  readonly onError?: (error: unknown) => void;
}

export interface SearchResult<Row> {
  readonly hits: readonly { readonly row: Row; readonly score: number }[];
  /** False while rows are still being read, so that some may be missing: ask again. */
  readonly isComplete: boolean;
}

/** Opens a collection of rows in a ring. Nothing is read or written before it is used. */
export function collection<Schema extends StandardSchema>(
  ring: PartitionStore,
  name: string,
  options: CollectionOptions<Schema>,
): Collection<OutputOf<Schema>, InputOf<Schema>> {
  return new Collection(ring, name, options);
}

/** Rows with their indexes, which any tab of the ring can read and change. Made by `collection`. */
export class Collection<Row, Input = Row> {
  readonly name: string;
  /** The validator of its rows. */
  readonly row: StandardSchema;
  /** The field that is the key of the rows. */
  readonly key: string;
  readonly #layout: Layout;
  readonly #context: OperationContext;
  readonly #indexes: readonly IndexDeclaration[];
  readonly #searchFields: readonly string[];
  readonly #searches = new Set<LiveSearch<SearchResult<Row>>>();
  readonly #upkeep: IndexUpkeep;
  readonly #queue: WriteQueue<RowStep>;
  readonly #takeOver: TakeOver;
  readonly #reunion: Reunion;
  /** Stops hearing of changes of the schema. */
  #unfollow: (() => void) | undefined;
  #copy: LocalCopy | undefined;
  #searching: Promise<SearchIndex> | undefined;
  #opening: Promise<void> | undefined;
  #hasWarned = false;

  constructor(ring: PartitionStore, name: string, options: UntypedOptions) {
    if (typeof ring?.partition !== 'function' || typeof ring.transaction !== 'function') {
      throw invalid('a collection is given the ring that keeps it: collection(ring, …)');
    }
    if (typeof options !== 'object' || options === null) {
      throw invalid("a collection is given options: collection(ring, 'tasks', { row: … })");
    }
    const { row, key = 'id', indexes, unique, search = [], onConflict } = options;
    if (!Array.isArray(search)) throw invalid("search is a list of fields: ['title']");
    if (onConflict !== undefined && typeof onConflict !== 'function') {
      throw invalid('onConflict is a function');
    }
    this.name = name;
    this.row = row;
    this.key = key;
    this.#searchFields = search;
    this.#layout = new Layout(ring, name);
    this.#indexes = [...declarations(unique, true), ...declarations(indexes, false)];
    this.#context = {
      name,
      layout: this.#layout,
      validator: new RowValidator(row, key, options),
      key,
      open: () => this.#open({}),
      onWrite: written => this.#copy?.onWrite(written),
    };
    contexts.set(this, this.#context);
    this.#upkeep = new IndexUpkeep(this.#context, this.#indexes);
    this.#queue = WriteQueue.of(ring, name);
    this.#takeOver = new TakeOver(this.#context, onConflict as OnRowConflict | undefined);
    this.#reunion = new Reunion(this.#layout, this.#takeOver);
  }

  /** The row with this key, or undefined. */
  async get(id: RowId, options: StoreCallOptions = {}): Promise<Row | undefined> {
    const key = rowKey(checkId(id, this.#context.key));
    if (!this.#hasWarned && this.#layout.store.isInTransaction) {
      this.#hasWarned = true;
      // oxlint-disable-next-line no-console -- The read itself does no harm, so it is not refused.
      console.warn(
        `tabring: this get is not part of the transaction around it: use ${this.name}.in(tx).get`,
      );
    }
    await this.#open(options);
    const stored = await this.#layout.rows.get(key, callOptions(options));
    return stored === undefined
      ? undefined
      : ((await this.#context.validator.read(stored as StoredRow)) as Row);
  }

  /** Adds a row. Throws `duplicate` when its key, or the value of a unique index, is taken. */
  insert(row: Input, options: StoreCallOptions = {}): Promise<Row> {
    return this.#write(() => insertStep(this.#context, row), options);
  }

  /** Adds a row, or replaces the one with its key. */
  put(row: Input, options: StoreCallOptions = {}): Promise<Row> {
    return this.#write(() => putStep(this.#context, row), options);
  }

  /**
   * Adds many rows, some in each transaction: not all at one moment, and if it fails some may be there, of which
   * `onProgress` tells. With `replace` those that are there are replaced.
   */
  async insertAll(rows: Iterable<Input>, options: InsertAllOptions = {}): Promise<number> {
    this.#checkOutside();
    const work = async (): Promise<number> => {
      await this.#open(options);
      return insertInBatches(rows, this.#context, { ...options, onWrite: this.#context.onWrite });
    };
    // Other iterables can be read only once, so their keys are not known in advance.
    const ids: unknown[] = Array.isArray(rows)
      ? rows.map((row: StoredRow | null) => row?.[this.key])
      : [];
    return this.#queue.bulk(new Set(ids.map(id => JSON.stringify(id))), work, callOptions(options));
  }

  /** Changes the named fields of a row. Throws `not-found` when there is no such row. */
  update(id: RowId, update: RowUpdate<Row, Input>, options: StoreCallOptions = {}): Promise<Row> {
    return this.#write(() => updateStep(this.#context, id, update), options, true);
  }

  /** Returns whether there was such a row. */
  delete(id: RowId, options: StoreCallOptions = {}): Promise<boolean> {
    return this.#write(() => deleteStep(this.#context, id), options);
  }

  /** Deletes all rows, some in each transaction. Returns how many. */
  clear(options: StoreCallOptions = {}): Promise<number> {
    return this.where({}).delete(options);
  }

  /**
   * Removes the index with these fields, and its entries, for all tabs. Returns whether there was one. A page that still
   * declares it builds it again when it is loaded.
   */
  async dropIndex(
    fields: readonly IndexField<Row>[] | readonly string[],
    { unique = false }: { readonly unique?: boolean } = {},
  ): Promise<boolean> {
    const [index] = declarations({ 'to drop': fields }, unique) as [IndexDeclaration];
    await this.#open({});
    return this.#upkeep.drop(index);
  }

  /** The collection within a transaction of the ring: `ring.transaction(tx => tasks.in(tx).insert(…))`. */
  in(transaction: StoreTransaction): RowOperations<Row, Input> {
    if (typeof transaction?.partition !== 'function') {
      throw invalid('in is given what the function of a transaction is given');
    }
    return new RowOperations(this.#context, transaction);
  }

  /** Rows by the values of their fields; all of them for `{}`. */
  where(conditions: Conditions<Row>, { scan = false }: WhereOptions = {}): Query<Row> {
    const context: QueryContext = {
      ...this.#context,
      indexes: this.#indexes,
      open: (call = {}) => this.#open(call),
      catchUp: (index, call, onRun) => this.#upkeep.catchUp(index, call, onRun),
      inTurn: (work, call) => {
        this.#checkOutside();
        return this.#queue.bulk(null, work, call);
      },
    };
    const spec = readConditions(conditions);
    return new Query(context, { ...spec, order: [], isReversed: false, isScanAllowed: scan });
  }

  /**
   * Resolves when all declared indexes are complete, and helps to complete them. Throws `duplicate` when rows
   * share a value that is to be unique from now on.
   */
  async ready(): Promise<void> {
    await this.#open({});
    await this.#upkeep.ready();
  }

  /**
   * Makes all indexes anew from the rows, which are found again bit by bit meanwhile: what others delete before it
   * resolves may come back. Not needed after a reunion: indexes are repaired automatically then.
   */
  async rebuild(): Promise<void> {
    await this.#open({});
    await this.#layout.beginAnew();
    for (const founding of await this.#layout.otherFoundings()) {
      while ((await this.#takeOver.run(founding)) > 0);
    }
  }

  /**
   * Rows with all of these words in their `search` fields, the best first. Words may be cut off or have a typing
   * error. Finds them in a copy of the collection in this tab, which the first call makes.
   */
  async search(text: string, options: SearchOptions = {}): Promise<SearchResult<Row>> {
    const { limit = HITS_MAX, waitMs = SEARCH_WAIT_MS, signal } = options;
    if (typeof text !== 'string') throw invalid('search is given a text');
    if (this.#searchFields.length === 0) {
      throw invalid(`${this.name} has no fields to search in: declare search: ['title']`);
    }
    const copy = this.#openCopy();
    this.#searching ??= loadSearch(copy, this.#searchFields).catch((error: unknown) => {
      this.#searching = undefined; // The next search tries again.
      throw error;
    });
    const [index] = await Promise.all([this.#searching, within(copy.refresh(), waitMs, signal)]);
    const hits = index.search(text).slice(0, limit);
    return {
      hits: hits.map(({ key, score }) => ({ row: copy.get(key) as Row, score })),
      isComplete: copy.isComplete,
    };
  }

  /** Tells what `search` finds, now and whenever that is something else. Returns what stops it. */
  observeSearch(
    text: string,
    observer: (result: SearchResult<Row>) => void,
    { onError = reportError, ...options }: ObserveSearchOptions = {},
  ): () => void {
    if (typeof observer !== 'function') throw invalid('observeSearch is given a function');
    const search = new LiveSearch<SearchResult<Row>>({
      search: () => this.search(text, options),
      tell: observer,
      onError,
    });
    this.#searches.add(search);
    void search.refresh();
    return () => {
      this.#searches.delete(search);
      search.stop();
    };
  }

  /**
   * All rows, in no order, from the copy of the collection in this tab, which the first call makes: later ones
   * read only what has changed. Throws `incomplete` when it is not complete in time.
   */
  async localRows(options: StoreCallOptions = {}): Promise<readonly Row[]> {
    const { timeoutMs = LOCAL_TIMEOUT_MS, signal } = options;
    const copy = this.#openCopy();
    if (await within(copy.refresh(), timeoutMs, signal)) return copy.rows() as readonly Row[];
    const text = `the copy of ${this.name} in this tab was not complete within ${timeoutMs} ms`;
    throw new CollectionError('incomplete', text);
  }

  /**
   * Lets go of the copy that `search`, `localRows` and `sql` have made; calls that are reading it reject with `aborted`.
   * They make it again when needed; searches that are observed are told nothing more until then.
   */
  close(): void {
    this.#reunion.stop();
    this.#unfollow?.();
    this.#unfollow = undefined;
    this.#opening = undefined;
    this.#copy?.stop();
    this.#copy = undefined;
    this.#searching = undefined;
  }

  #openCopy(): LocalCopy {
    this.#copy ??= new LocalCopy(this.#context, () => {
      for (const search of this.#searches) void search.refresh();
    });
    return this.#copy;
  }

  async #write<Result>(
    prepare: () => Promise<RowStep>,
    options: StoreCallOptions,
    isMergeable = false,
  ): Promise<Result> {
    this.#checkOutside();
    const write = prepare().then(step => ({
      key: JSON.stringify(step.id),
      step,
      commit: this.#commit,
      isMergeable,
    }));
    return (await this.#queue.write(write, callOptions(options))) as Result;
  }

  readonly #commit: RowWrite<RowStep>['commit'] = async (steps, options) => {
    await this.#open(options);
    return this.#layout.store.transaction(tx => applySteps(this.#context, tx, steps), options);
  };

  /** A write of its own would be repeated with each attempt of the transaction around it. */
  #checkOutside(): void {
    if (!this.#layout.store.isInTransaction) return;
    throw invalid(
      `inside a transaction, write with ${this.name}.in(tx): other writes are not part of it, and are repeated when it runs again`,
    );
  }

  /** Many calls share this, so none of them ends it early; they only stop waiting. */
  async #open({ signal }: StoreCallOptions): Promise<void> {
    this.#opening ??= this.#declare().catch((error: unknown) => {
      this.#opening = undefined; // The next call tries again.
      throw error;
    });
    await unlessAborted(this.#opening, signal);
  }

  async #declare(): Promise<void> {
    this.#unfollow ??= this.#follow();
    // If the ring was away while indexes were built, the next call goes on with them.
    await this.#upkeep.open(() => (this.#opening = undefined));
    this.#reunion.start();
  }

  /** Another network may have become part of this one, or this one of another, with a schema of its own. */
  #follow(): () => void {
    const { store, name } = this.#layout;
    return observePart(store, { run: name, from: KEY_START, to: KEY_END }, () => {
      this.#opening = undefined;
      for (const search of this.#searches) void search.refresh();
    });
  }
}

function declarations(indexes: unknown, isUnique: boolean): IndexDeclaration[] {
  if (indexes === undefined) return [];
  if (typeof indexes !== 'object' || indexes === null || Array.isArray(indexes)) {
    throw invalid("indexes are given by names: { agenda: ['owner', 'due'] }");
  }
  return Object.entries(indexes).map(([name, fields]: [string, unknown]) => {
    const isList = Array.isArray(fields) && fields.length > 0;
    if (
      !isList ||
      !fields.every(field => typeof field === 'string') ||
      new Set(fields).size < fields.length
    ) {
      throw new CollectionError(
        'invalid-argument',
        `the index ${name} is a list of different fields`,
      );
    }
    return { fields, isUnique };
  });
}

/** Loads MiniSearch with the first search. */
async function loadSearch(copy: LocalCopy, fields: readonly string[]): Promise<SearchIndex> {
  const { SearchIndex } = await import('./search-index.ts');
  const index = new SearchIndex(fields);
  copy.listen(changes => index.apply(changes));
  return index;
}
