import type { Calls } from '../calls/calls.ts';
import type { Supervisor } from '../lifecycle/supervisor.ts';
import type { Environment } from './environment.ts';

/** The request for a tab's clock. Every tab answers it, and no interceptor sees it. */
export const CLOCK_HANDLER = 'tabring/clock/1';

/** What `tabring/time` needs of a ring. It is declared here, so that other pages need not load that entry. */
export interface ClockSource {
  readonly supervisor: Supervisor;
  readonly calls: Calls;
  /** The wall clock as it would be if nobody had set it since the page joined. */
  steadyMs(): number;
}

/** The source of each ring, by its `environment`. */
export const clockSources = new WeakMap<Environment, ClockSource>();
