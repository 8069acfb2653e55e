import type { PeerId } from '../../../index.ts';
import type { Head } from '../rows.ts';
import type { Ref } from '../types.ts';
import { CallerMemory } from './caller-rows.ts';
import type { Job } from './turn.ts';

/** An object that this tab hosts, or has a request for. None of this is needed for safety. */
export class Hosted {
  readonly ref: Ref;
  readonly memory: CallerMemory = new CallerMemory();
  /** The calls that this tab has committed, by caller. */
  readonly calls = new Map<PeerId, number>();
  jobs: Job[] = [];
  /** Work that needs the object to be without a turn. It starts after the next one. */
  readonly pauses: (() => Promise<unknown>)[] = [];
  /** The last head that named this tab; null if a later one named another. */
  head: Head | null = null;
  /** It is in a turn or a pause. */
  isBusy = false;
  /** Its next turn shares no transaction: the last one was slow, failed, or used `tx`. */
  isAlone = false;
  /** So many of its next turns run one call each, to find the call that cannot commit. */
  singleTurns = 0;
  /** Turns in a row that the ring has failed. */
  failures = 0;
  lastTurnMs = 0;
  /** No sweep starts before this time. */
  sweepAfterMs = 0;

  constructor(ref: Ref) {
    this.ref = ref;
  }

  get waitingCalls(): number {
    return this.jobs.reduce((sum, job) => sum + job.callCount, 0);
  }

  get isIdle(): boolean {
    return !this.isBusy && this.jobs.length === 0 && this.pauses.length === 0;
  }
}
