import type { Failure, Meta, SavedAction } from './offline/records.ts';
import type { Caller, RowCall, RowFeed, RowSink } from './offline/contract.ts';
import type { OperationContext } from '../ring/operation-context.ts';
import type { Members } from '../presence/members.ts';
import type { Room } from '../presence/room.ts';
import type { QueryOptions } from '../ring/queries/query-steps.ts';
import type { RowPage, RowWindow } from '../model/queries/row-order.ts';
import type { LocalCopy } from './local-copy.ts';
import type { PartitionStore, StoreCallOptions, StorePage } from '../support/store.ts';
import type { RowStep } from '../ring/writes/row-operations.ts';

/** The calls of one collection whose rows another participant reads and writes. */
export interface RemoteRows {
  read(query: QueryOptions, window: RowWindow, options: StoreCallOptions): Promise<RowPage>;
  count(query: QueryOptions, options: StoreCallOptions): Promise<number>;
  observe(query: QueryOptions, size: number, sink: RowSink): RowFeed;
  /** A copy of the call that the caller cannot change. */
  keep(call: RowCall): RowCall;
  /** A write that the offline copy does not take. Resolves at the commit. */
  write(call: RowCall, step: Promise<RowStep>, options: StoreCallOptions): Promise<unknown>;
}

/** The source of an offline copy. Its rows are the stored ones, with their versions and creation ids. */
export type CopySource = Pick<
  LocalCopy,
  'listen' | 'isComplete' | 'hasOwnWrites' | 'get' | 'onWrite' | 'suspect' | 'refresh' | 'stop'
>;

/** The first actions of an outbox. With `failure`, the only action is to be rejected without running. */
export interface Batch extends Pick<Meta, 'browser' | 'doubted'> {
  readonly lineage: string;
  readonly actions: readonly SavedAction[];
  readonly failure: Failure | null;
}

/** What replaces partitions and transactions for a store that has none. All other calls reach the store, which refuses them. */
export interface Remote {
  rows(context: OperationContext): RemoteRows;
  /** `onStale` is called when there are newer rows. */
  copy(context: OperationContext, onStale: () => void): CopySource;
  /**
   * Decides some of the first actions, and returns how many this call has committed. A `refresh` of a copy that begins
   * afterwards must include them. Rejects only if the call is to be repeated.
   */
  send(batch: Batch, signal: AbortSignal): Promise<number>;
  /** With null as `browser`, it only waits for the other side, and returns no receipts. */
  receipts(browser: string | null, signal: AbortSignal): Promise<StorePage>;
  room(name: string): Pick<Room, 'set' | 'point' | 'listen' | 'announced'> & {
    readonly members: Pick<Members, 'others'>;
  };
  /** Calls `onChange` when the other side appears or vanishes. The store's `close` calls and awaits `onClose`. */
  watch(onChange: (isReachable: boolean) => void, onClose: () => Promise<void>): void;
  /** The user of an action's run on local rows. */
  caller(): Caller;
  /** The error for a call that needs a ring. */
  unsupported(what: string): Error;
}

export const remotes = /* @__PURE__ */ new WeakMap<PartitionStore, Remote>();
