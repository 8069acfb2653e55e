import type { Closable, Closing, Tabring, Value } from '../../index.ts';
import type { Space, WaitOptions } from '../objects/index.ts';
import type { Attributes, QueryResult } from './aggregation/query-result.ts';
import type { BuiltInApi, BuiltInOptions, BuiltInPolicy } from './built-in/index.ts';
import type { ManagementError } from './errors.ts';
import type { LoopRegistry, Mode } from './loop/definition.ts';
import type { OptionalRule } from './loop/rules.ts';
import type { JournalEntry, LoopStatus } from './loop/status.ts';
import type { PolicyOf } from './policy/policy.ts';

/** A change of nested fields: a missing field stays, and null removes one. */
type Patch<T> = T extends readonly unknown[]
  ? T
  : T extends object
    ? { readonly [K in keyof T]?: Patch<T[K]> | null | undefined }
    : T;

/** The fields that the section of every loop may have. */
export interface LoopPolicy {
  readonly mode: Mode;
  /** Replaces bounds of the loop's goal. */
  readonly goal: { readonly min: number; readonly max: number };
  /** Narrows the range and the step of its setting. */
  readonly limits: { readonly min: number; readonly max: number; readonly stepMax: number };
}

/** A change of the policy: a section for each loop, by its name. */
export type PolicyPatch = {
  readonly [Name in keyof BuiltInPolicy]?: Patch<
    LoopPolicy & NonNullable<BuiltInPolicy[Name]>
  > | null;
} & {
  readonly [loop: string]:
    | (Patch<LoopPolicy> & { readonly [field: string]: unknown })
    | null
    | undefined;
};

/** The policy of a ring: one value that all tabs observe, and that any of them may change. */
export type Policy = PolicyOf<PolicyPatch>;

/** Options of `manage`. */
export interface ManageOptions extends BuiltInOptions {
  /** The objects of this tab. Default: `objects(ring)`. */
  readonly space?: Space;
  /** A path such as `eu/office`, by which queries group tabs. */
  readonly zone?: string;
  /** The version of this page, for the column `version`. */
  readonly version?: string;
  /** Further columns of this tab's row. Called at most once a period. */
  readonly attributes?: () => Attributes;
  /** This tab's policy wherever the ring's policy is silent. */
  readonly defaults?: PolicyPatch;
  /** With false, only your own loops run, and `deploy` and `cache` throw. Default true. */
  readonly builtIns?: boolean;
  /** Gets background errors, such as those of a listener, a detector or an actuator. */
  readonly onError?: (error: unknown) => void;
  /** Turns convergence rules off, to demonstrate what they prevent. Not for production. */
  readonly unsafeWithoutRules?: readonly OptionalRule[];
}

/** Options of `Manager.query`. */
export interface QueryOptions {
  /** Called if the ring refuses the query with `limit`; the query then ends. Default: the manager's `onError`. */
  readonly onError?: (error: ManagementError) => void;
}

/** The management of one tab. */
export interface Manager extends LoopRegistry, BuiltInApi, Closable {
  readonly ring: Tabring;
  readonly policy: Policy;
  /** Whether this tab runs the ring loops. */
  readonly isHost: boolean;
  readonly isClosed: boolean;
  /**
   * Evaluates a `SELECT` over the table `tabs` every two seconds, until the returned function is called. Throws
   * `syntax` for a query that is refused.
   */
  query<Row = Readonly<Record<string, Value>>>(
    sql: string,
    onResult: (result: QueryResult<Row>) => void,
    options?: QueryOptions,
  ): () => void;
  /** The state of all loops. That of ring loops may be 30 seconds old unless a tab observes. */
  loops(): LoopStatus[];
  /** Calls back with `loops()` whenever that may have changed. Returns an unsubscribe function. */
  observe(observer: (loops: LoopStatus[]) => void): () => void;
  /** Calls back with each decision that is made in this tab. Returns an unsubscribe function. */
  on(type: 'decision', listener: (entry: JournalEntry) => void): () => void;
  /** Like `observe`, without the argument. */
  watch(listener: () => void): () => void;
  /** The same as `on('decision', listener)`. */
  onDecision(listener: (entry: JournalEntry) => void): () => void;
  /** Reads the last decisions of the ring loops, about a hundred, oldest first. */
  journal(options?: WaitOptions): Promise<JournalEntry[]>;
  /** Stops all loops and queries in this tab. Leaving the ring does that too. */
  close(): Closing;
}
