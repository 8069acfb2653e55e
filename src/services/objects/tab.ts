import { hasLeft, isTransient } from '../../kit/errors.ts';
import type { Environment, PeerId, Tabring } from '../../index.ts';
import type { SharedTime } from '../../kit/time/index.ts';
import { withSignals, withTimeout, type WaitOptions } from '../../kit/waiting.ts';
import type { Classes } from './classes.ts';
import { hasCode, ObjectsError } from './errors.ts';
import type { Answer, Request } from './messages.ts';
import type { Head } from './rows.ts';
import type { Backlogs } from './store/backlogs.ts';
import type { Copies } from './store/copies.ts';
import type { Ref } from './types.ts';

/** What all parts of one space share. */
export interface Tab {
  readonly ring: Tabring;
  readonly environment: Environment;
  readonly time: SharedTime;
  /** A random name of this space. */
  readonly run: string;
  /** Fires when the space is closed. */
  readonly signal: AbortSignal;
  readonly classes: Classes;
  readonly copies: Copies;
  /** Lets transactions get past a busy host. */
  readonly rivalry: {
    beforeRead(ref: Ref): Promise<void>;
    afterRead(ref: Ref, head: Head | null): void;
  };
  readonly backlogs: Backlogs;
  /** Sends a request, also to this tab. Never rejects: a failure is an answer. */
  send(peer: PeerId, request: Request, signal: AbortSignal): Promise<Answer>;
  /** Reports a background error. */
  reportError(error: unknown): void;
}

/** Whether the head names this space as the host. */
export function isHost(tab: Tab, head: Pick<Head, 'holder' | 'run'> | null): boolean {
  return head?.holder === tab.ring.id && head.run === tab.run;
}

/** Throws `no-majority` in a network whose writes a merge could tear apart. */
export function checkWritable({ ring }: Tab): void {
  if (!ring.lineage.isContinuation) return;
  const text = 'objects are read-only while the network continues without a majority';
  throw new ObjectsError('no-majority', text);
}

/** Whether the failure is one of the ring or of other tabs, so that a later try may succeed. */
export function isPassing(error: unknown): boolean {
  return isTransient(error) || hasCode(error, 'unreachable') || hasCode(error, 'no-host');
}

/** For background work that is tried again: reports the error unless it is expected. */
export function reportUnexpected(tab: Tab, error: unknown): void {
  const isExpected = isPassing(error) || hasLeft(error) || hasCode(error, 'no-majority');
  if (!isExpected && !tab.signal.aborted) tab.reportError(error);
}

/** Throws `closed` if the space is. */
export function checkOpen({ signal }: Tab): void {
  if (signal.aborted) throw closed();
}

/** Like `withTimeout`, but closing the space also ends the work, with `closed`. */
export async function whileOpen<T>(
  tab: Tab,
  { signal, timeoutMs }: WaitOptions,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  try {
    return await withSignals([signal, tab.signal], either =>
      withTimeout(tab.environment, { signal: either, timeoutMs }, ObjectsError, work),
    );
  } catch (error) {
    throw tab.signal.aborted && hasCode(error, 'aborted') ? closed() : error;
  }
}

/** The error of a space that was closed. */
export function closed(): ObjectsError {
  return new ObjectsError('closed', 'the space is closed, or the tab has left the ring');
}
