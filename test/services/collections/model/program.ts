/*
 * A program is JSON. Wherever a property is optional, leaving it out gives a simpler program: shrinking relies on that.
 *
 * There are two collections. A row with a number as its key is in `lists`, and one with a string in `items`. A `split`
 * adds lists whose keys begin with `#`. In a program, `#0`, `#1` and `#2` stand for the last ones that the tab shows.
 */

export type Name = 'lists' | 'items';
export type Id = string | number;
export type Row = { readonly id: Id } & Readonly<Record<string, unknown>>;

/** Release 0 of the application's page, or its successor. */
export type Release = 0 | 1;

export const MODES = ['peer', 'offline peer', 'client', 'offline client'] as const;
export type Mode = (typeof MODES)[number];

export type Level = 'reader' | 'writer';
export const ROOMS = ['hall', 'attic'] as const;

/** The values of the field `file`. The ring itself stores files of up to 2 KiB. */
export const FILE_SIZES = { empty: 0, short: 5, long: 3_000, huge: 20_001 };
export type FileName = keyof typeof FILE_SIZES;
export const QUOTA_BYTES = FILE_SIZES.huge - 1;

/** A rule of `items`. With `isLate`, only release 1 declares it. */
export interface Rule {
  readonly isLate?: boolean;
  /** For `unique`. */
  readonly isFolded?: boolean;
  /** For `noOverlap`. */
  readonly openEnd?: boolean;
  /** For references. */
  readonly cascades?: boolean;
}

export interface Rules {
  /** Of the field `code`. */
  readonly unique?: Rule;
  /** Of `from` and `to`, in one `room`. */
  readonly noOverlap?: Rule;
  /** The field `list` refers to `lists`. */
  readonly list?: Rule;
  /** The field `parent` refers to `items`. */
  readonly parent?: Rule;
}

/** The fields that queries use. Those by `price` and `from` also name a `room`. */
export const QUERY_FIELDS = ['code', 'list', 'price', 'from'] as const;
export type QueryField = (typeof QUERY_FIELDS)[number];

export interface Schema extends Rules {
  readonly isZod?: boolean;
  /** `price` is 5 by default. */
  readonly hasDefault?: boolean;
  /** `price` is given in euros, and stored in cents. */
  readonly hasTransform?: boolean;
  /** The rooms are groups. Each client begins as a writer of the hall. */
  readonly hasGroups?: boolean;
  /** An action that is called for a room reads all rooms, and not only those of its caller. */
  readonly readsAll?: boolean;
  /** Each peer's page opens the history. */
  readonly hasHistory?: boolean;
  /** The field `file` is an attachment. */
  readonly hasFiles?: boolean;
  readonly indexes?: readonly QueryField[];
  /** Release 1 adds this index. */
  readonly newIndex?: QueryField;
  /** Release 1 has a higher version, in which this field has another name. */
  readonly renamed?: string;
  /** Release 1 adds the field `color`, which is grey by default. */
  readonly hasColor?: boolean;
  /** Release 1 raises the version of the actions. */
  readonly hasNewActions?: boolean;
}

export interface Query {
  readonly by: 'id' | QueryField;
  readonly room?: string;
  /** In place of `room`, and of `is`: the condition `in`. */
  readonly rooms?: readonly (string | null)[];
  readonly among?: readonly (Id | null)[];
  readonly is?: Id | null;
  /** A bound that is missing here is passed as `undefined`. */
  readonly range?: { readonly from?: Id; readonly to?: Id; readonly prefix?: string };
  readonly reverse?: boolean;
  /** The condition `has` on the field `tags`. */
  readonly tag?: string;
  /** Names no room, so that only a client's groups can complete the index. */
  readonly isAnywhere?: boolean;
  /** Has no `orderBy` where the manual says that the order is the same without it. */
  readonly isUnordered?: boolean;
}

/** These strings stand for values that JSON lacks. */
export const [INFINITY, A_DATE, UNDEFINED] = ['(Infinity)', '(a Date)', '(undefined)'];

export type RowWrite =
  | { readonly type: 'insert' | 'put' | 'update'; readonly row: Row }
  /** `increment` is an update with a function. */
  | { readonly type: 'delete' | 'increment'; readonly id: Id };

/** `tally` stores the keys that a query finds in a row, so that the rows show what a transaction has read. */
export type Operation =
  | RowWrite
  | { readonly type: 'tally'; readonly id: Id; readonly query: Query }
  | { readonly type: 'throw' }
  /** Inserts the row if its key is free. The caller has `won` if the row under that key has its `count`, also a second time. */
  | {
      readonly type: 'claim';
      readonly row: Row;
      readonly tells?: boolean;
      readonly won?: readonly Operation[];
      readonly lost?: readonly Operation[];
    }
  /** A counter that is created if it is missing. */
  | { readonly type: 'bump'; readonly row: Row }
  /** Adds a list for each of the first items of a query, under a key from `tx.id`. The driver sets `serial`. */
  | {
      readonly type: 'split';
      readonly query: Query;
      readonly isNamed?: boolean;
      readonly serial?: string;
    };

export const SPLIT_SIZE = 3;

export interface Group {
  /** A client runs a transaction as an action. */
  readonly type: 'transaction' | 'action';
  readonly operations: readonly Operation[];
  readonly deferred?: boolean;
  /** The action has a rule with `group`, and is called for this room. */
  readonly room?: string;
  readonly isUndoable?: boolean;
}

export type Write = RowWrite | Group;

export type Read = { readonly optimistic?: boolean } & (
  | { readonly type: 'get'; readonly id: Id }
  | { readonly type: 'all' | 'first' | 'count' | 'pages'; readonly query: Query }
  | { readonly type: 'localRows' | 'sql' | 'search' }
  | { readonly type: 'export'; readonly isCsv?: boolean }
);

export type Bulk =
  | { readonly type: 'insertAll'; readonly rows: readonly Row[]; readonly replace?: boolean }
  | { readonly type: 'import'; readonly rows: readonly Row[]; readonly replace?: boolean }
  /** Without a query it is `clear`. */
  | { readonly type: 'deleteAll'; readonly query?: Query };

/** `changed`: the caller overwrites the arguments right after the call. `reactive`: they, and the handles, are proxies. */
export type Style = 'changed' | 'reactive';

/** Tab 0 is an always-on peer and the gateway. A missing `tab` means the tab of the previous step. */
export type Step = { readonly tab?: number; readonly style?: Style } & (
  | Write
  | Read
  | Bulk
  /** Imports the last export, after a `clear` or in place of the rows. */
  | { readonly type: 'restore'; readonly replace?: boolean }
  | { readonly type: 'undo' | 'redo' | 'ready' | 'rest' | 'reconnect' }
  /** With `hasHistory`: a write whose entry is checked, and the revert of such an entry, counted from the last. */
  | { readonly type: 'recorded'; readonly write: Write }
  | { readonly type: 'revert'; readonly at?: number }
  /** Calls that do not await each other. */
  | { readonly type: 'burst'; readonly writes: readonly RowWrite[] }
  /** The next tab makes the call `other` at the same time, or a read `ms` later. */
  | {
      readonly type: 'race';
      readonly write: Write;
      readonly other: Write | Read;
      readonly ms?: number;
    }
  | { readonly type: 'observe'; readonly view: View }
  | { readonly type: 'live'; readonly query: Query }
  /** The gateway gives a client this level in a room, or removes it. */
  | { readonly type: 'member'; readonly room?: string; readonly level?: Level }
  | { readonly type: 'file'; readonly id: Id; readonly from?: number; readonly to?: number }
  | { readonly type: 'wait'; readonly ms: number }
  | { readonly type: 'disconnect'; readonly isNoticed?: boolean }
  | { readonly type: 'cancel' | 'retry'; readonly at?: number }
  /** Something happens while the outbox sends a write. */
  | {
      readonly type: 'interrupt';
      readonly write: Write;
      readonly by: 'crash' | 'cut' | 'cancel';
      readonly ms?: number;
    }
  /** `upgrade` loads release 1. */
  | { readonly type: 'reload' | 'upgrade' }
  /**
   * An offline tab loads a page that opens one collection, and tab 0 writes. The tab is disconnected, and opens the other
   * collection too: in a new page, unless it `stays`.
   */
  | {
      readonly type: 'narrow';
      readonly only: Name;
      readonly write: Write;
      readonly stays?: boolean;
    }
  /** A client loads release 1 before its gateway does, and puts this row. */
  | { readonly type: 'ahead'; readonly row: Row }
  /** A second network with these rows merges with the first. */
  | { readonly type: 'merge'; readonly rows: readonly Row[] }
);

export type StepOf<Type> = Step & { readonly type: Type };

export function isRead(call: { readonly type: string }): call is Read {
  return /^(get|all|first|count|pages|localRows|sql|search|export)$/.test(call.type);
}

export interface View {
  readonly query: Query;
  readonly size?: number;
  readonly optimistic?: boolean;
}

export interface Program {
  /** Of the simulation. */
  readonly seed: number;
  readonly schema: Schema;
  /** The modes of the tabs from 1 on. */
  readonly modes: readonly Mode[];
  /** Whether so many further items lie between the others that these are in several runs. */
  readonly hasBallast?: boolean;
  /** Whether the other peers hold copies too. That is slower, so most programs have one replica. */
  readonly hasReplicas?: boolean;
  readonly steps: readonly Step[];
}

/** The properties that shrinking must leave in place. */
export const REQUIRED = new Set(
  'seed schema modes steps type id row rows operations query by write writes other only view ms'.split(
    ' ',
  ),
);
