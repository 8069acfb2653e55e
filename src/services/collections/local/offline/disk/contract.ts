import type { ViewError } from '../../../../../kit/errors.ts';
import type { Transaction } from '../../../../../index.ts';
import type { FailedCheck } from '../../../model/errors.ts';

/* The types between collections and the offline engine, which is loaded on demand. */

/** Who has called an action. For a client it is the person that the gateway has authenticated. */
export interface Caller {
  /** `'peer'` if a peer has called the action. */
  readonly id: string;
  readonly level: 'visitor' | 'reader' | 'writer' | 'admin';
  /** The ids of the caller's groups, with its level in each. A peer has none. */
  readonly groups: Readonly<Record<string, 'reader' | 'writer' | 'admin'>>;
}

/** The third argument of an action. */
export interface ActionContext {
  readonly user: Caller;
}

/** The first argument of an action. */
export interface ActionTransaction extends Transaction {
  /**
   * Returns an id in the form of a UUID, which differs between calls of actions, but is not secret. With a `name`, every run
   * of one call gets the same id for it. Without one, every run gets the same ids in the same order. So in a loop over rows,
   * pass each row's key: otherwise later edits of the new rows are rejected if the commit finds other rows.
   */
  id(name?: string | number): string;
}

/**
 * A transaction's function with one storable argument. It may run many times, in any tab of this browser. `committed`
 * resolves to what it returns.
 */
export type ActionFunction<Args = never> = (
  tx: ActionTransaction,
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
  /**
   * Set while the action, or a check of its rows, fails on this browser's rows. The action is still sent, and the commit
   * decides. It has the form of a rejected action's `error`.
   */
  readonly localError?: RejectedAction['error'];
}

/** An action that has failed against the committed data. */
export interface RejectedAction extends PendingAction {
  /** Has the `name`, `message` and `code` of the error that the action threw. See `OutboxError` for `dependsOn`. */
  readonly error: Error & {
    readonly code?: string;
    readonly dependsOn?: string | null;
    /** For `check-failed`. */
    readonly check?: FailedCheck;
  };
  /**
   * For an `update`, a `put` or a `delete` that was rejected with `changed`: the fields in which it would replace another
   * person's value. It is empty if only the cascade of a deletion has changed, if this page's copy lacks the row, or if
   * the page has another `version` than the write.
   */
  readonly conflicts?: readonly FieldConflict[];
}

/** A field of a rejected write that another browser has changed. A value is undefined if the row lacks the field. */
export interface FieldConflict {
  readonly field: string;
  /** The value that a retry would store. Undefined for a deletion. */
  readonly mine: unknown;
  /** The committed value, as this browser's copy has it now. It may be from a later edit of this browser. */
  readonly theirs: unknown;
}

/**
 * - `connecting`: the ring has not answered yet.
 * - `online`: actions are sent, and the local copies follow the ring.
 * - `offline`: there is no majority, or the first exchange since its return has not ended.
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
  /** Whether the first pending action waits for a page that knows it, or for a newer one, and holds back the others. */
  readonly isBlocked: boolean;
  /** When this browser last reached a majority, in ms since the epoch; null if it never has. */
  readonly lastContactMs: number | null;
  /** False if the outbox is in memory, and is lost when this tab closes. */
  readonly isDurable: boolean;
  /** The number of this peer's files that neither the vault nor another browser has yet. Absent for none. */
  readonly localFileCount?: number;
  /** Why the outbox cannot work, such as a full disk or an action that keeps timing out; null otherwise. A missing majority is no error. */
  readonly error: ViewError | null;
}
