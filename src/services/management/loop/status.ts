import type { PeerId } from '../../../index.ts';
import type { Goal, Mode } from './definition.ts';

/**
 * - `off`: the policy has turned the loop off.
 * - `resting`: it takes samples.
 * - `acting`: it applies an action.
 * - `settling`: it waits for the effect of an action.
 * - `held`: it misses its goal, but may not or cannot act.
 * - `suspended`: the watchdog has stopped it for a while.
 */
export const LOOP_STATES = ['off', 'resting', 'acting', 'settling', 'held', 'suspended'] as const;
export type LoopState = (typeof LOOP_STATES)[number];

/** `action`: a step. `advice`: a step that was not taken in the mode `advise`. `failure`: the actuator threw. */
export const ENTRY_KINDS = ['action', 'advice', 'suspension', 'failure'] as const;

/** One decision of a loop. */
export type JournalEntry = {
  readonly id: string;
  readonly loop: string;
  readonly kind: (typeof ENTRY_KINDS)[number];
  /** Milliseconds since the epoch, on the ring's shared time. */
  readonly atMs: number;
  /** The smoothed value that led to the decision. */
  readonly value: number;
  /** The decision and its reason, in words. */
  readonly text: string;
  /** The tab to which a command was sent, if any. */
  readonly tab: PeerId | null;
};

/** The state of a loop. For a tab loop, it is that of this tab. */
export interface LoopStatus {
  readonly name: string;
  readonly scope: 'tab' | 'ring';
  readonly domain: string;
  readonly section: string;
  readonly label: string;
  readonly mode: Mode;
  readonly goal: Goal;
  readonly state: LoopState;
  /** Why it is held or suspended, or why it has no sample. Otherwise empty. */
  readonly reason: string;
  /** The last 120 samples that this tab knows of, oldest first. `atMs` counts from the epoch. */
  readonly samples: readonly { readonly atMs: number; readonly value: number }[];
  /** Its last 20 decisions that this tab knows of, oldest first. */
  readonly journal: readonly JournalEntry[];
}
