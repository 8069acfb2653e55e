import { sleep } from './environment.ts';
import { CollectionError, invalid, kindOf } from './errors.ts';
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

/** Options of `collection`. */
export interface CollectionOptions<Schema extends StandardSchema> {
  /** Validates each row before it is stored. Any Standard Schema validator works. */
  readonly row: Schema;
  /** The primary key field, whose values are strings or numbers. Default `id`. */
  readonly key?: FieldOf<OutputOf<Schema>>;
  /** Secondary indexes, by names of your choice. Each lists the fields that it sorts by, in order. */
  readonly indexes?: Readonly<Record<string, readonly IndexField<OutputOf<Schema>>[]>>;
  /**
   * Unique indexes: no two rows may have the same values in these fields. Rows with a null or missing field are exempt.
   */
  readonly unique?: Readonly<Record<string, readonly IndexField<OutputOf<Schema>>[]>>;
  /** The version of the rows that this page stores, a non-negative integer. Default 0. */
  readonly version?: number;
  /**
   * Converts a row that was stored with a lower `version`. Returns the row as it is to be stored: the result does not
   * pass through the validator. May be called more than once for a row.
   */
  upgrade?(stored: Record<string, unknown>, version: number): object | Promise<object>;
  /** The fields that `search` looks in. */
  readonly search?: readonly FieldOf<OutputOf<Schema>>[];
  /**
   * Resolves a conflict when two separately founded networks merge. `theirs` is a row of the network that stays; it has
   * the same key as `mine`, or one of its unique values. Return the row to store under the key of `mine`. By default
   * `theirs` wins a key, and `mine` loses a unique field. May be called more than once for a row.
   */
  readonly onConflict?: (
    mine: OutputOf<Schema>,
    theirs: OutputOf<Schema>,
  ) => InputOf<Schema> | undefined | Promise<InputOf<Schema> | undefined>;
}

/** `CollectionOptions` without the types of the fields. */
interface UntypedOptions extends Versioning {
  readonly row: StandardSchema;
  readonly key?: string;
  readonly indexes?: Readonly<Record<string, readonly string[]>>;
  readonly unique?: Readonly<Record<string, readonly string[]>>;
  readonly search?: readonly string[];
  readonly onConflict?: ((mine: never, theirs: never) => unknown) | undefined;
}

/** The conditions of a query: a value or a range for each field. */
export type Conditions<Row> = {
  readonly [Field in FieldOf<Row>]?:
    | Extract<Row[Field], string | number | boolean | null>
    | ValueRange;
} & { readonly [Field in Folded<FieldOf<Row>>]?: string | null | ValueRange };

/** Options of `Collection.where`. */
export interface WhereOptions {
  /** Reads all rows if no index serves the query, instead of rejecting with `no-index`. Default false. */
  readonly scan?: boolean;
}

/** Options of `Collection.search`. */
export interface SearchOptions {
  /** The maximum number of hits. Default 20. */
  readonly limit?: number;
  /** How long to wait for the local copy to be complete, in ms. Default 5,000. */
  readonly waitMs?: number;
  /** Cancels the search. */
  readonly signal?: AbortSignal;
}

/** Options of `Collection.observeSearch`. */
export interface ObserveSearchOptions extends Pick<SearchOptions, 'limit'> {
  /** Called when a search fails. The search is retried unless the error is permanent. Default `reportError`. */
  readonly onError?: (error: unknown) => void;
}

/** The result of a search. */
export interface SearchResult<Row> {
  /** The matching rows, best first. */
  readonly hits: readonly { readonly row: Row; readonly score: number }[];
  /** False if the local copy was still loading, so that hits may be missing. */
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

/** A set of rows with indexes, which every tab of the ring can read and write. Created by `collection`. */
export class Collection<Row, Input = Row> {
  /** The name that was passed to `collection`. */
  readonly name: string;
  /** The validator of its rows. */
  readonly row: StandardSchema;
  /** The primary key field. */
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
  /** Stops observing the stored schema. */
  #unfollow: (() => void) | undefined;
  #copy: LocalCopy | undefined;
  #searching: Promise<SearchIndex> | undefined;
  #opening: Promise<void> | undefined;
  #hasWarned = false;

  constructor(ring: PartitionStore, name: string, options: UntypedOptions) {
    if (typeof ring?.partition !== 'function' || typeof ring.transaction !== 'function') {
      throw invalid(`the first argument of collection must be a ring, got ${kindOf(ring)}`);
    }
    if (typeof options !== 'object' || options === null) {
      throw invalid(`options must be an object such as { row: validator }, got ${kindOf(options)}`);
    }
    const { row, key = 'id', indexes, unique, search = [], onConflict } = options;
    if (!Array.isArray(search)) {
      throw invalid(`search must be an array of fields such as ['title'], got ${kindOf(search)}`);
    }
    if (onConflict !== undefined && typeof onConflict !== 'function') {
      throw invalid(`onConflict must be a function, got ${kindOf(onConflict)}`);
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

  /** Returns the row with this key, or undefined. */
  async get(id: RowId, options: StoreCallOptions = {}): Promise<Row | undefined> {
    const key = rowKey(checkId(id, this.#context.key));
    if (!this.#hasWarned && this.#layout.store.isInTransaction) {
      this.#hasWarned = true;
      // oxlint-disable-next-line no-console -- The read itself does no harm, so it is not refused.
      console.warn(
        `tabring: this get is not part of the enclosing transaction: use ${this.name}.in(tx).get`,
      );
    }
    await this.#open(options);
    const stored = await this.#layout.rows.get(key, callOptions(options));
    return stored === undefined
      ? undefined
      : ((await this.#context.validator.read(stored as StoredRow)) as Row);
  }

  /** Adds a row and returns it. Rejects with `duplicate` if its key or one of its unique values is taken. */
  insert(row: Input, options: StoreCallOptions = {}): Promise<Row> {
    return this.#write(() => insertStep(this.#context, row), options);
  }

  /** Adds a row, or replaces the row with the same key. Returns the stored row. */
  put(row: Input, options: StoreCallOptions = {}): Promise<Row> {
    return this.#write(() => putStep(this.#context, row), options);
  }

  /**
   * Adds many rows in several transactions, and returns their number. The call is not atomic: if it fails, some rows
   * may be stored. `onProgress` reports how many.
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

  /** Changes the named fields of a row and returns the row. Rejects with `not-found` if it does not exist. */
  update(id: RowId, update: RowUpdate<Row, Input>, options: StoreCallOptions = {}): Promise<Row> {
    return this.#write(() => updateStep(this.#context, id, update), options, true);
  }

  /** Deletes a row. Returns whether it existed. */
  delete(id: RowId, options: StoreCallOptions = {}): Promise<boolean> {
    return this.#write(() => deleteStep(this.#context, id), options);
  }

  /** Deletes all rows in several transactions, and returns their number. */
  clear(options: StoreCallOptions = {}): Promise<number> {
    return this.where({}).delete(options);
  }

  /**
   * Removes the index with these fields for all tabs, and returns whether it existed. A page that still declares the
   * index builds it again when it is loaded.
   */
  async dropIndex(
    fields: readonly IndexField<Row>[] | readonly string[],
    { unique = false }: { readonly unique?: boolean } = {},
  ): Promise<boolean> {
    const [index] = declarations({ 'to drop': fields }, unique) as [IndexDeclaration];
    await this.#open({});
    return this.#upkeep.drop(index);
  }

  /** Returns the row operations for a transaction: `ring.transaction(tx => tasks.in(tx).insert(row))`. */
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
   * Builds the declared indexes and upgrades old rows, and resolves when that is done. Rejects with `duplicate` if
   * existing rows violate a new unique index.
   */
  async ready(): Promise<void> {
    await this.#open({});
    await this.#upkeep.ready();
  }

  /**
   * Rebuilds all indexes from the rows. Rows reappear gradually while it runs, and a row that is deleted meanwhile may
   * come back. It is not needed after networks merge: indexes are then repaired automatically.
   */
  async rebuild(): Promise<void> {
    await this.#open({});
    await this.#layout.beginAnew();
    for (const founding of await this.#layout.otherFoundings()) {
      while ((await this.#takeOver.run(founding)) > 0);
    }
  }

  /**
   * Finds the rows that have all words of the text in their `search` fields, best first. Words may be unfinished or
   * mistyped. It searches a local copy of the collection, which the first call loads.
   */
  async search(text: string, options: SearchOptions = {}): Promise<SearchResult<Row>> {
    const { limit = HITS_MAX, waitMs = SEARCH_WAIT_MS, signal } = options;
    if (typeof text !== 'string') {
      throw invalid(`the search text must be a string, got ${kindOf(text)}`);
    }
    if (this.#searchFields.length === 0) {
      throw invalid(
        `${this.name} has no searchable fields: add an option such as search: ['title']`,
      );
    }
    const copy = this.#openCopy();
    this.#searching ??= this.#layout.environment
      .external(loadSearch(copy, this.#searchFields))
      .catch((error: unknown) => {
        this.#searching = undefined; // The next search tries again.
        throw error;
      });
    const [index] = await Promise.all([
      this.#searching,
      within(this.#layout.environment, copy.refresh(), waitMs, signal),
    ]);
    const hits = index.search(text).slice(0, limit);
    return {
      hits: hits.map(({ key, score }) => ({ row: copy.get(key) as Row, score })),
      isComplete: copy.isComplete,
    };
  }

  /** Calls back with the result of `search`, and again when it changes. Returns an unsubscribe function. */
  observeSearch(
    text: string,
    observer: (result: SearchResult<Row>) => void,
    {
      onError = error => this.#layout.environment.reportError(error),
      ...options
    }: ObserveSearchOptions = {},
  ): () => void {
    if (typeof observer !== 'function') {
      throw invalid(`observer must be a function, got ${kindOf(observer)}`);
    }
    const search = new LiveSearch<SearchResult<Row>>({
      search: () => this.search(text, options),
      tell: observer,
      sleep: delayMs => sleep(this.#layout.environment, delayMs),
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
   * Returns all rows, unordered, from a local copy of the collection. The first call loads the copy; later calls read
   * only what has changed. Rejects with `incomplete` if the copy is not complete within `timeoutMs` (default 10,000).
   */
  async localRows(options: StoreCallOptions = {}): Promise<readonly Row[]> {
    const { timeoutMs = LOCAL_TIMEOUT_MS, signal } = options;
    const copy = this.#openCopy();
    if (await within(this.#layout.environment, copy.refresh(), timeoutMs, signal)) {
      return copy.rows() as readonly Row[];
    }
    const text = `the local copy of ${this.name} was not complete within ${timeoutMs} ms`;
    throw new CollectionError('incomplete', text);
  }

  /**
   * Releases the local copy and stops background work. Calls that are reading the copy reject with `aborted`. The next
   * `search`, `localRows` or `sql` loads it again; until then `observeSearch` does not call back.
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
    throw invalid(
      `${isUnique ? 'unique' : 'indexes'} must be an object such as { agenda: ['owner', 'due'] }, got ${kindOf(indexes)}`,
    );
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
        `the index ${name} must be a non-empty array of distinct field names`,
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
