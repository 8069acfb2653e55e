import type { QueryResult } from '../aggregation/query-result.ts';
import { invalid } from '../errors.ts';
import { actuate } from './decide.ts';
import type { DetectContext } from './definition.ts';
import type { DomainGate } from './domain-gate.ts';
import type { Loop } from './loop.ts';
import { NEW_RECORD, type Action, type LoopRecord } from './record.ts';
import type { JournalEntry } from './status.ts';

/** The longest time that a detector or an actuator may take. */
export const WORK_MS_MAX = 60_000;

export const NO_RESULT: QueryResult = {
  rows: [],
  answered: 0,
  unanswered: 0,
  ageMs: 0,
  isTruncated: false,
};

/** What the detector may use for one sample. */
export interface Senses extends Pick<DetectContext, 'result' | 'collect'> {
  /** Rule 5: what is wrong with the data that the detector has used, or null. */
  readonly flaw: string | null;
}

/** Where a loop runs: in its own tab, or in the host of the ring loops. */
export interface Site {
  load(): Promise<LoopRecord>;
  /** Rejects if the record may not have been stored. */
  commit(record: LoopRecord, entry: JournalEntry | null): Promise<void>;
  /**
   * Waits for data that the loop has not seen, and that is not older than `sinceMs`. `isUrgent`: the loop misses its
   * goal, and may be able to act.
   */
  sense(need: { readonly isUrgent: boolean; readonly sinceMs: number }): Promise<Senses>;
  /** Rules 4 and 5. Takes the loop's domain and returns null, or returns why the loop may not act now. */
  claim(): Promise<string | null>;
  /** Ends a claim after `settleMs`. */
  settle(settleMs: number): Promise<void>;
  apply(action: Action): Promise<void>;
}

/** How long a claim holds its domain unless it is settled, and how long it keeps its place in the line. */
export function claimTimes(loop: Loop, periodMs = 0): { holdMs: number; waitMs: number } {
  const { everyMs, actuator } = loop.definition.of;
  return { holdMs: WORK_MS_MAX + actuator.settleMs, waitMs: 3 * Math.max(everyMs, periodMs) };
}

export function waitingFor(blocker: string): string {
  return `it waits for the loop ${blocker}`;
}

/** The site of a tab loop. It needs no ring, and keeps nothing beyond the life of the page. */
export function tabSite(loop: Loop, gate: DomainGate): Site {
  return {
    load: async () => NEW_RECORD,
    commit: async () => {},
    sense: async () => ({
      result: NO_RESULT,
      collect: () => Promise.reject(invalid(`collect needs the scope 'ring'`)),
      flaw: null,
    }),
    claim: async () => {
      const blocker = gate.request(loop.claimant, claimTimes(loop));
      return blocker && waitingFor(blocker);
    },
    settle: async settleMs => gate.settle(loop.claimant, settleMs),
    apply: ({ id, effect }) => actuate(loop.definition, effect, { id, epoch: 0 }),
  };
}
