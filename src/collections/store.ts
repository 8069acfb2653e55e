import type { Value } from '../index.ts';

/*
 * What collections need of a ring. A `Tabring` has it; so does any store with ordered partitions and
 * serializable transactions.
 */

export interface StoreCallOptions {
  readonly signal?: AbortSignal;
  readonly timeoutMs?: number;
}

/** A part of a partition, in the order of the UTF-8 bytes of its sort keys. */
export interface StoreRange {
  /** The first sort key, inclusive. */
  readonly from?: string;
  /** The end, exclusive. */
  readonly to?: string;
  /** Continues behind this sort key, in the direction of reading. */
  readonly after?: string;
  readonly reverse?: boolean;
  /** Entries of the page, at most 1,000. */
  readonly limit?: number;
}

export interface StorePage {
  readonly entries: readonly (readonly [sortKey: string, value: Value])[];
  /** To be given as `after`; null when there is nothing more. */
  readonly next: string | null;
}

export interface StoreChange {
  readonly sortKey: string;
}

export interface StorePartition {
  get(sortKey: string, options?: StoreCallOptions): Promise<Value | undefined>;
  /** One linearizable read. */
  range(range: StoreRange & StoreCallOptions): Promise<StorePage>;
  /** Tells commit by commit, beginning with what is there. Returns what stops it. */
  observe(
    range: { readonly from?: string; readonly to?: string },
    observer: (changes: readonly StoreChange[]) => void,
  ): () => void;
}

export interface StoreTransactionPartition {
  get(sortKey: string): Promise<Value | undefined>;
  /** The commit fails if the range holds something else by then. */
  range(range: StoreRange): Promise<StorePage>;
  put(sortKey: string, value: Value): void;
  delete(sortKey: string): void;
}

export interface StoreTransaction {
  partition(name: string): StoreTransactionPartition;
  /** Throws `reason`; the transaction writes nothing, even if its function catches that. */
  abort(reason: unknown): never;
}

export interface PartitionStore {
  /** Whether the calling code is part of a transaction's function, where the store can tell. */
  readonly isInTransaction?: boolean;
  partition(name: string): StorePartition;
  /** Runs the function again when others have changed what it has read. */
  transaction<T>(
    work: (transaction: StoreTransaction) => Promise<T>,
    options?: StoreCallOptions,
  ): Promise<T>;
}

/** All pages of a range, one after the other. */
export async function* pagesOf<Range extends StoreRange>(
  partition: { range(range: Range): Promise<StorePage> },
  range: Range,
): AsyncGenerator<StorePage['entries']> {
  for (let after: string | null | undefined; after !== null;) {
    const page = await partition.range(after === undefined ? range : { ...range, after });
    yield page.entries;
    after = page.next;
  }
}

/** Only these, whatever else the options of a call have: they are mixed with those of ranges. */
export function callOptions({ signal, timeoutMs }: StoreCallOptions): StoreCallOptions {
  return { ...(signal && { signal }), ...(timeoutMs !== undefined && { timeoutMs }) };
}
