import type { Value } from '../../../index.ts';

/** The value of a column of the table `tabs`. */
export type Attribute = null | boolean | number | string;

/** Columns of one tab's row. A column that a tab lacks is null. */
export type Attributes = Readonly<Record<string, Attribute | undefined>>;

/** How many tabs a result covers. */
export interface Coverage {
  /** The number of tabs whose answers are included. */
  readonly answered: number;
  /** The number of tabs that got the question, but whose answers are missing. */
  readonly unanswered: number;
}

/** The result of a standing query. Tabs answer at different times, so it does not describe one moment. */
export interface QueryResult<Row = Readonly<Record<string, Value>>> extends Coverage {
  readonly rows: readonly Row[];
  /** The time since the tabs were asked. */
  readonly ageMs: number;
  /** Groups were left out to keep a limit. The groups that remain are exact. */
  readonly isTruncated: boolean;
}
