import type { Environment } from '../../../index.ts';
import { TIMER_MS_MAX } from '../../../kit/checks.ts';
import { environmentOf } from './environment.ts';
import { aborted, checks, CollectionError } from '../model/errors.ts';
import type { PartitionStore } from './store.ts';
import {
  afterStandstill,
  Deferred,
  NO_PROGRESS,
  unlessAborted as unlessFired,
  withTimeout,
  type WaitOptions,
  deadlineClock,
} from '../../../kit/waiting.ts';

/** How long a call waits for a ring that answered until just now, before it uses the local copy. */
export const PATIENCE_MS = 2_000;

/** Settles like the promise, or rejects with `aborted` as soon as the signal fires. */
export function unlessAborted<T>(promise: Promise<T>, signal?: AbortSignal): Promise<T> {
  return unlessFired(promise, signal, aborted);
}

/** Whether the promise has resolved in time, which starts again after `progress`. Rejects as `unlessAborted` does. */
export function within(
  environment: Environment,
  promise: Promise<unknown>,
  timeoutMs: number,
  signal?: AbortSignal,
  progress = NO_PROGRESS,
): Promise<boolean> {
  const late = new Deferred<boolean>();
  const clock = deadlineClock(environment);
  const limitMs = Math.min(timeoutMs, TIMER_MS_MAX);
  const cancel = afterStandstill(clock, limitMs, progress, () => late.reach(false));
  const first = Promise.race([promise.then(() => true), late.reached]);
  return unlessAborted(first, signal).finally(cancel);
}

/** Waits for work that is under way, and that continues if the caller gives up. */
export async function inTime<T>(
  environment: Environment,
  work: Promise<T>,
  { signal, timeoutMs }: WaitOptions,
): Promise<T> {
  if (timeoutMs === undefined) return unlessAborted(work, signal);
  if (await within(environment, work, timeoutMs, signal)) return work;
  throw new CollectionError('timeout', `the call timed out after ${timeoutMs} ms`);
}

/** Runs a public call under one deadline, unless its signal has fired. */
export async function limited<T>(
  store: PartitionStore,
  options: WaitOptions,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  return withTimeout(environmentOf(store), checks.wait(options), CollectionError, work);
}
