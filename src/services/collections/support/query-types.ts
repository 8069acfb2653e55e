import type { Folded } from '../model/folded.ts';
import type { RowId } from '../model/index-entry.ts';
import type { HasMember, OneOf, QuerySpec, ValueRange } from '../model/queries/query-plan.ts';
import type { KeyPart } from '../model/sort-key.ts';
import type { StoreReadOptions } from './store.ts';

type MemberOf<List> = List extends readonly (infer Member)[]
  ? Extract<Member, KeyPart>
  : unknown extends List
    ? KeyPart
    : never;

/** The conditions of a query: a value, a list, a range or a member for each field. */
export type Conditions<Row> = {
  readonly [Field in keyof Row & string]?:
    | Extract<Row[Field], string | number | boolean | null>
    | OneOf<Extract<Row[Field], string | number | boolean | null>>
    | HasMember<MemberOf<Row[Field]>>
    | ValueRange;
} & {
  readonly [Field in Folded<keyof Row & string>]?:
    | string
    | null
    | OneOf<string | null>
    | ValueRange;
};

/** Options of `Collection.where`. */
export interface WhereOptions {
  /** Reads all rows if no index serves the query, instead of rejecting with `no-index`. Default false. */
  readonly scan?: boolean;
}

/** Options of the calls that read rows. */
export interface ReadOptions extends StoreReadOptions {
  /**
   * True includes this tab's writes that are not committed yet, and the actions in the outbox; false never does. By
   * default, only an offline collection includes them, and only when it answers from its copy.
   */
  readonly optimistic?: boolean;
  /** Marks a read inside a transaction's function as deliberately not part of it, so that it is not reported. */
  readonly outside?: boolean;
}

/** `isInside`: the reader is a transaction's function, which must not wait for the outbox that runs it. */
export type OfflineReadOptions = ReadOptions & { readonly isInside?: boolean };

/** Options of `Query.page`. */
export interface PageOptions extends ReadOptions {
  /** The maximum number of rows, 1 to 1,000. Default 50. */
  readonly size?: number;
  /** The `end` of the previous page. Omit it for the first page; null gives an empty page. */
  readonly after?: string | null;
}

/** One page of a query's rows. */
export interface Page<Row> {
  /** The rows, in the order of the query. */
  readonly rows: readonly Row[];
  /** The cursor to pass as `after` for the next page; null on the last page. */
  readonly end: string | null;
  /** Set if the rows are the last known ones of an offline collection, and may be out of date. */
  readonly isLocal?: true;
}

/** The option that observed queries, live functions and their bindings share. */
export interface LocalFirstOptions {
  /**
   * First shows the rows of this browser's replica or standby copy, with `isLocal`, even without a majority. Confirmed
   * rows replace them. An offline collection always begins with its own copy, and a client has no other. Default false.
   */
  readonly localFirst?: boolean;
}

/** Options of `Query.observe`. */
export interface ObserveRowsOptions extends LocalFirstOptions {
  /**
   * Includes this tab's writes that are not committed yet, and the actions in the outbox. Default: true for an offline
   * collection, and otherwise false.
   */
  readonly optimistic?: boolean;
  /**
   * The maximum number of rows, 1 to 10,000. By default the list has all rows. If they are more than 10,000, it keeps the
   * first ones, sets `hasMore`, and reports `too-large` to `onError` once.
   */
  readonly size?: number;
  /** Also calls back when only `hasMore` has changed. Default false. */
  readonly watchHasMore?: boolean;
  /** Unsubscribes when it fires. */
  readonly signal?: AbortSignal;
  /** Called when a read fails. The read is retried unless the error is permanent. Default: the collection's. */
  readonly onError?: (error: unknown) => void;
}

/** What `Query.observe` reports beside the rows. */
export interface RowsDetails {
  /** Whether the query has further rows behind these. */
  readonly hasMore: boolean;
  /** With `optimistic`: the keys of the rows that show a write which is not committed yet. */
  readonly pending: ReadonlySet<RowId>;
  /** Whether the rows are the last known ones, and may be out of date: see `localFirst` and `offline`. */
  readonly isLocal: boolean;
}

/** A query, as `where` and `orderBy` describe it. */
export interface QueryOptions extends QuerySpec {
  readonly isReversed: boolean;
  readonly isScanAllowed: boolean;
  /** A field whose range has no bound. Reads take it for an empty filter, but a deletion refuses it. */
  readonly unbounded?: string;
}
