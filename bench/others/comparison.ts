import type { Lab } from '../../scripts/lab/lab.ts';
import type { Server } from './servers/server.ts';

/**
 * Milliseconds, or where a name begins with `writes` how many a second. What was not over in time is
 * `Infinity`, or 0 a second; what a library cannot do has no figure.
 */
export type Figures<Measure extends string = string> = Readonly<Record<Measure, readonly number[]>>;

export type Library = {
  /** At the head of its column, with the versions of the packages it consists of. */
  readonly title: string;
  /**
   * What its tabs find each other by, if they need anything. `installed` is the folder whose files
   * can import the others.
   */
  readonly serve?: (installed: string) => Promise<Server>;
  /** Whether a write that is done has reached others. */
  readonly isConfirming: boolean;
  /** What its figures are to be read with: one answer for each of the questions. */
  readonly promises: readonly string[];
};

/** Libraries that are measured by turns and in the same way, and share a table. */
export type Comparison = {
  /** The table's markers in bench/others/README.md. */
  readonly marker: string;
  /** The folder of their pages, below this one. */
  readonly pages: string;
  /** In the order of the table's columns. */
  readonly libraries: Readonly<Record<string, Library>>;
  readonly questions: readonly string[];
  /** What is measured, in the order of the table's rows, and what it is called there. */
  readonly measures: Readonly<Record<string, string>>;
  /** Measures one library once. */
  measureRound(lab: Lab, address: string, isConfirming: boolean): Promise<Figures>;
};
