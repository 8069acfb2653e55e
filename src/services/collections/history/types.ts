import type { Value } from '../../../index.ts';
import type { WaitOptions } from '../../../kit/waiting.ts';
import type { Collection } from '../collection.ts';
import type { RowId } from '../model/index-entry.ts';
import type { BackgroundOptions } from '../support/environment.ts';

/** Options of `history`. */
export interface HistoryOptions extends BackgroundOptions {
  /** The collections whose changes this page records. A deletion is recorded with its whole cascade. */
  readonly of: readonly { readonly name: string; readonly key: string }[];
  /** The name under which this page's edits are listed, or a function that returns it. It is cut after 200 characters. */
  readonly author?: string | (() => string | null | undefined) | undefined;
  /** For how long entries are kept: above 0, or `Infinity`. Default 90. */
  readonly keepDays?: number | undefined;
}

/** Names a row. Each change of an entry does that, too. */
export interface HistoryRow {
  /** The collection, or its name. */
  readonly collection: string | { readonly name: string };
  readonly id: RowId;
}

/** What one edit has made of one row. */
export interface HistoryChange {
  readonly collection: string;
  readonly id: RowId;
  readonly type: 'insert' | 'update' | 'delete';
  /** The former values of the changed fields, or the whole deleted row. Empty for an insertion. */
  readonly before: Readonly<Record<string, Value>>;
  /** The new values of the changed fields, or the whole inserted row. Empty for a deletion. */
  readonly after: Readonly<Record<string, Value>>;
  /** For an update: the shortest of the other fields, up to 256 bytes, by which a list can name the row. */
  readonly unchanged: Readonly<Record<string, Value>>;
  /** Whether the row was deleted because its parent was. */
  readonly isCascade: boolean;
}

/**
 * The changes of these collections, by their names: `ChangeOf<{ bills: typeof bills }>`. A check of `collection` selects
 * the type of the row. Nothing is checked at run time, and an old entry may have the fields of an earlier schema.
 */
export type ChangeOf<Collections> = {
  [Name in keyof Collections & string]: Collections[Name] extends Collection<
    infer Row,
    infer _Input
  >
    ? HistoryChange & {
        readonly collection: Name;
        readonly before: Readonly<Partial<Row>>;
        readonly after: Readonly<Partial<Row>>;
        readonly unchanged: Readonly<Partial<Row>>;
      }
    : never;
}[keyof Collections & string];

/** One committed edit. An import, an `insertAll` or the deletion of a query is one edit, however often it commits. */
export interface HistoryEntry<Change extends HistoryChange = HistoryChange> {
  /** Later edits have greater ids. An edit with several commits has the place of its first one. */
  readonly id: string;
  /** Empty if the page has named none. For a client's edit, the id of its person. */
  readonly author: string;
  /** When the edit was saved, in milliseconds since the epoch. An offline edit may have been committed much later. */
  readonly atMs: number;
  /** The name of the action, such as `board.move`; null for any other write. */
  readonly action: string | null;
  /** The id of the entry that this one has taken back, or null. */
  readonly reverts: string | null;
  /** Set if this is the revert of a large import, and has not taken all of it back. Reverting the import again does the rest. */
  readonly isPartial?: true;
  /** One for each row. Those of cascades come last. */
  readonly changes: readonly Change[];
  /** The number of changed rows. An entry that was shortened for room lists only some of them, without their values. */
  readonly rowCount: number;
  /** False if the entry was shortened, or one of its rows was erased. */
  readonly canRevert: boolean;
}

/** Entries, newest first. */
export interface HistoryPage<Change extends HistoryChange = HistoryChange> {
  readonly entries: readonly HistoryEntry<Change>[];
  /** The cursor to pass as `after` for the next page; null on the last page. */
  readonly end: string | null;
  /**
   * Set if older entries were dropped for room, and would not have expired yet: the time of the newest of them, in
   * milliseconds since the epoch.
   */
  readonly droppedUntilMs?: number;
}

interface EntrySelection {
  /** Selects the entries that have changed this row. */
  readonly row?: HistoryRow | undefined;
  /** The maximum number of entries, 1 to 100,000. Default 50. */
  readonly size?: number | undefined;
}

/** Options of `History.page`. */
export interface HistoryPageOptions extends EntrySelection, WaitOptions {
  /** The `end` of the previous page. Omit it for the first page; null gives an empty page. */
  readonly after?: string | null | undefined;
}

/** Options of `History.observe`. */
export interface HistoryObserveOptions extends EntrySelection, BackgroundOptions {}
