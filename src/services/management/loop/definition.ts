import type { PeerId, Value } from '../../../index.ts';
import type { Coverage, QueryResult } from '../aggregation/query-result.ts';

type Awaitable<T> = T | Promise<T>;

/** `on`: the loop acts. `advise`: it only records what it would do. `off`: it takes no samples. */
export type Mode = 'on' | 'advise' | 'off';

/** The band in which a loop keeps its value. The bounds belong to the band; a missing bound is open. */
export interface Goal {
  readonly min?: number | undefined;
  readonly max?: number | undefined;
}

/** The order in which the loops of one domain get their turn, first to last. */
export const RANKS = ['repair', 'protection', 'overload', 'balance', 'other'] as const;
export type Rank = (typeof RANKS)[number];

/** A measurement, with whatever else the analysis needs. */
export interface Sample<Detail> {
  readonly value: number;
  readonly detail: Detail;
}

/** The reports of all tabs. */
export interface Reports<Report> extends Coverage {
  readonly reports: readonly { readonly tab: PeerId; readonly report: Report }[];
  /** Reports were left out, because all of them exceed 48 KiB. The loop does not act on such a sample. */
  readonly isTruncated: boolean;
}

/** The argument of `detect`. */
export interface DetectContext {
  /** Fires when the loop is removed, or when this tab stops running the ring loops. */
  readonly signal: AbortSignal;
  /** The `memory` of the loop's last action that had one; null before that. */
  readonly memory: Value;
  /** The newest result of the loop's `query`. It has no rows if the loop has no query. */
  readonly result: QueryResult;
  /** Calls the loop's `report` in every tab, with one `ring.ask`. For ring loops. Validate the reports. */
  collect(question?: Value): Promise<Reports<Value>>;
}

/** The argument of `analyse`. */
export interface Situation<Detail = undefined> {
  /** The smoothed value: the median of the last three samples. */
  readonly value: number;
  readonly side: 'above' | 'below';
  readonly goal: Goal;
  /** The detail of the last sample. */
  readonly detail: Detail;
  /** The `memory` of the loop's last action that had one; null before that. */
  readonly memory: Value;
}

/** The cost of a layout before and after a move, and the price of the move, all in one unit. */
export interface Cost {
  readonly before: number;
  readonly after: number;
  readonly move: number;
}

interface Reasoned {
  /** The reason in words, for the journal. */
  readonly why: string;
  /** Committed with the action. A ring loop's memory survives a change of its host. At most 4 KiB. */
  readonly memory?: Value;
}

/** A step of a setting. The runtime bounds it by `stepMax`, `min` and `max`. */
export interface Change extends Reasoned {
  readonly change: number;
}

/** A command for an actuator. */
export interface Order<Command> extends Reasoned {
  /** Plain data of at most 16 KiB. */
  readonly command: Command;
  /** For ring loops: the tab in which `apply` runs. Default: the tab that runs the loop. */
  readonly tab?: PeerId;
  /** The action is taken only if `before - after > move`. */
  readonly cost?: Cost;
}

/** Identifies an action. After a change of host, an action may be applied again with the same `id`. */
export interface ActionContext {
  readonly id: string;
  /** Counts the hosts of the ring loops; 0 for a tab loop. */
  readonly epoch: number;
}

interface Actuator {
  /** Only one loop may own an actuator of this name. */
  readonly name: string;
  /** How long a step needs to show its effect. The loop ignores samples meanwhile. */
  readonly settleMs: number;
}

/** A number that a loop moves step by step. */
export interface SettingActuator extends Actuator {
  readonly min: number;
  readonly max: number;
  /** The largest step. Default: half of `max - min`, rounded up if that is a whole number. */
  readonly stepMax?: number;
  get(): Awaitable<number>;
  set(value: number, action: ActionContext): unknown;
}

/** An actuator that takes commands. Applying a command twice must be harmless. */
export interface CommandActuator<Command> extends Actuator {
  /** The commands place things, so each order must state a `cost`. */
  readonly isPlacement?: boolean;
  /** A rejection is recorded in the journal. A command for another tab may take one minute. */
  apply(command: Command, action: ActionContext): unknown;
  /** Returns to a safe state when the loop is suspended. Runs in the tab that runs the loop. */
  restore?(action: ActionContext): unknown;
}

interface LoopBase<Detail> {
  /** Unique in a manager. */
  readonly name: string;
  /** `tab`: runs in every tab. `ring`: is defined in every tab, and runs in one of them. */
  readonly scope: 'tab' | 'ring';
  /** Loops that affect the same quantity share a domain, and act one at a time. */
  readonly domain: string;
  /** Default: `other`. */
  readonly rank?: Rank;
  /** The time between samples. */
  readonly everyMs: number;
  /** A section of the policy whose `mode` counts unless the section with the name of the loop has one. */
  readonly section?: string;
  /** Its mode unless the policy has one. Default: `on`. */
  readonly mode?: Mode;
  /** Its goal unless the policy or an outer loop sets one. A function is called for each sample. */
  readonly goal: Goal | (() => Goal);
  /** What the value measures, such as "event-loop lag in ms". Shown by `<ring-loops>`. */
  readonly label?: string;
  /** For ring loops: a standing query. The loop takes at most one sample of each result. */
  readonly query?: string;
  /** For ring loops: this tab's answer to `collect`. A tab that returns null is counted, but not listed. */
  report?(question: Value): Awaitable<Value>;
  /** Takes a sample. Null means that there is no data: the loop starts counting samples again. */
  detect(context: DetectContext): Awaitable<number | Sample<Detail> | null>;
}

/** A loop that moves a number. */
export interface SettingLoop<Detail = undefined> extends LoopBase<Detail> {
  /** A pure function. Null means that no step would help. */
  analyse(situation: Situation<Detail> & { readonly setting: number }): Change | null;
  readonly actuator: SettingActuator;
}

/** A loop that gives commands. */
export interface CommandLoop<Detail = undefined, Command = Value> extends LoopBase<Detail> {
  /** A pure function. Null means that no command would help. */
  analyse(situation: Situation<Detail>): Order<Command> | null;
  readonly actuator: CommandActuator<Command>;
}

/** The range and the pace with which an outer loop moves the middle of an inner loop's goal. */
export type GoalActuatorOptions = Pick<SettingActuator, 'min' | 'max' | 'stepMax' | 'settleMs'>;

/** Adds loops to a manager. */
export interface LoopRegistry {
  /** Adds a loop that moves a number. Returns a function that removes it. */
  loop<Detail = undefined>(definition: SettingLoop<Detail>): () => void;
  /** Adds a loop that gives commands. Returns a function that removes it. */
  commandLoop<Detail = undefined, Command = Value>(
    definition: CommandLoop<Detail, Command>,
  ): () => void;
  /** An actuator for an outer loop, which must be at least five times slower than the inner one. */
  goalOf(inner: string, options: GoalActuatorOptions): SettingActuator;
}
