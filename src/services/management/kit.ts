import type { GenericSchema } from 'valibot';
import type { Metrics, Tabring } from '../../index.ts';
import type { Attributes } from './aggregation/query-result.ts';
import type { LoopRegistry, Mode } from './loop/definition.ts';

/** What the manager offers to the built-in loops. */
export interface Kit extends Pick<LoopRegistry, 'commandLoop'> {
  readonly ring: Tabring;
  /** Fires when the manager is closed. */
  readonly signal: AbortSignal;
  /** Calls back when the manager is closed. Loops are removed then; anything else must be undone by its owner. */
  onClose(undo: () => void): void;
  /**
   * Declares the fields of a section of the policy, besides `mode`, `goal` and `limits`. The schema gives every field
   * a default, so it accepts `{}`. Returns a function that reads the current values.
   */
  section<Settings>(name: string, schema: GenericSchema<unknown, Settings>): () => Settings;
  /** The mode of a loop that has been added. */
  modeOf(loop: string): Mode;
  /** Calls back after each change of the policy, until the manager is closed. */
  onPolicy(listener: () => void): void;
  /** Adds a failure to this tab's journal of a loop, for work that goes on after `apply` has returned. */
  fail(loop: string, error: unknown): void;
  /** Adds columns to this tab's row of `tabs`. The function is called at most once a period. */
  attributes(read: () => Attributes): void;
  /** `ring.metrics()`, at most 100 ms old. Its `slots`, which take time for each stored item, are read on demand. */
  metrics(): Metrics;
}
