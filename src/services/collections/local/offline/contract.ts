import type { Transaction } from '../../../../index.ts';
import type { RowId } from '../../model/index-entry.ts';
import type { IndexDeclaration } from '../../ring/layout.ts';
import type { RowCopy } from '../local-copy.ts';
import type { OperationContext } from '../../ring/operation-context.ts';
import type { ReadOptions } from '../../ring/queries/query-types.ts';
import type { RowStep } from '../../ring/writes/row-operations.ts';
import type { RowOrder, RowPage, RowWindow } from '../../model/queries/row-order.ts';
import type { StandardSchema } from '../../model/schema/standard-schema.ts';
import type { StoreCallOptions } from '../../support/store.ts';
import type { Fields } from '../../model/schema/update-fields.ts';

/* The types between collections and the offline engine, which is loaded on demand. */

/** Who has called an action. For a client it is the person that the gateway has authenticated. */
export interface Caller {
  /** `'peer'` if a peer has called the action. */
  readonly id: string;
  readonly level: 'visitor' | 'reader' | 'writer' | 'admin';
}

/** The third argument of an action. */
export interface ActionContext {
  readonly user: Caller;
}

/** A transaction's function with one storable argument. It may run many times, in any tab of this browser. */
export type ActionFunction<Args = never> = (
  tx: Transaction,
  args: Args,
  context: ActionContext,
) => unknown;

/** An action in the outbox. */
export interface PendingAction {
  /** Unique among all actions. */
  readonly id: string;
  /** The name of its collection or group of actions, a dot, and its own name: `expenses.insert`, `budget.book`. */
  readonly name: string;
  /** Its argument: the row for `insert` and `put`, `{ id, changes }` for `update`, and `{ id }` for `delete`. */
  readonly args: unknown;
  /** When it was called, in ms since the epoch. */
  readonly atMs: number;
}

/** An action that has failed against the committed data. */
export interface RejectedAction extends PendingAction {
  /** Has the `name`, `message` and `code` of the error that the action threw. See `OutboxError` for `dependsOn`. */
  readonly error: Error & { readonly code?: string; readonly dependsOn?: string | null };
}

/**
 * - `connecting`: the ring has not answered yet.
 * - `online`: actions are sent, and the local copies follow the ring.
 * - `offline`: there is no majority.
 * - `other-network`: the tab is in a network that was founded anew, and lacks the data that this browser has seen.
 */
export type OutboxStatus = 'connecting' | 'online' | 'offline' | 'other-network';

/** An immutable snapshot of a browser's outbox. */
export interface OutboxState {
  readonly status: OutboxStatus;
  /** The actions that are not committed yet, oldest first. */
  readonly pending: readonly PendingAction[];
  /** The actions that were rejected and not dismissed, oldest first. */
  readonly rejected: readonly RejectedAction[];
  /** Whether the first pending action waits for a page that knows it, and holds back the others. */
  readonly isBlocked: boolean;
  /** When this browser last reached a majority, in ms since the epoch; null if it never has. */
  readonly lastContactMs: number | null;
  /** False if the outbox is in memory, and is lost when this tab closes. */
  readonly isDurable: boolean;
  /** Why the outbox cannot work, such as a full disk; null otherwise. A missing majority is no error. */
  readonly error: unknown;
}

/** A call that writes one row. `changes` is null for an update with a function. */
export type RowCall =
  | { readonly type: 'insert'; readonly input: unknown }
  | { readonly type: 'put'; readonly input: unknown }
  | { readonly type: 'update'; readonly id: RowId; readonly changes: Fields | null }
  | { readonly type: 'delete'; readonly id: RowId };

/** What the engine needs of an offline collection. */
export interface CollectionPort {
  readonly context: OperationContext;
  readonly schema: StandardSchema;
  readonly indexes: readonly IndexDeclaration[];
  /** The local rows have changed. */
  onChange(): void;
  /** Resolves when the rows of a network that was merged into this one are in their place. */
  finishMerge(): Promise<void>;
}

/** Receives the readings of an observed query. */
export interface RowSink {
  /** Called before a reading. The result is called with its rows. */
  beginReading(): (page: RowPage) => void;
  onError(error: unknown): void;
}

export interface RowFeed {
  /** Reads the rows again. */
  refresh(): void;
  stop(): void;
}

export interface FindRequest {
  readonly order: RowOrder;
  readonly window: RowWindow;
  /** Reads the rows from the ring. */
  read(): Promise<RowPage>;
}

export interface ObserveRequest {
  readonly order: RowOrder;
  readonly size: number;
  readonly isOptimistic: boolean;
}

export interface WriteRequest {
  readonly call: RowCall;
  readonly step: Promise<RowStep>;
  /** Makes the write on the ring, without the outbox. */
  direct(): Promise<unknown>;
}

/** The engine's side of an offline collection. */
export interface OfflineRows {
  /** All rows, with pending actions. */
  readonly copy: RowCopy;
  find(request: FindRequest, options: ReadOptions): Promise<RowPage>;
  observe(request: ObserveRequest, sink: RowSink): RowFeed;
  write(request: WriteRequest, options: StoreCallOptions): Promise<unknown>;
  /** Runs a write that cannot be stored, after the actions that are in the outbox. */
  bypass<T>(direct: () => Promise<T>, options: StoreCallOptions): Promise<T>;
  /** A transaction of this tab is about to write the row. */
  onWrite(key: string): void;
  onSchemaChange(): void;
  close(): void;
}

/** Calls `work` once the engine is loaded. Calls keep their order. */
export type UseOffline = <T>(work: (rows: OfflineRows) => T | Promise<T>) => Promise<T>;
