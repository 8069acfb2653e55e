/*
 * A message's times are on the ring's shared time. Right after a join or a sleep, and without a connection, that
 * time is not known. A message then gets this tab's own time, and is corrected before it is stored.
 */

import { sharedTime } from '../../kit/time/index.ts';
import type { Tabring } from '../../index.ts';
import type { StoredMessage } from './rows.ts';

const ROUNDING_MS = 2;

export interface Stamped {
  readonly message: StoredMessage;
  /** When the message was stamped without the shared time, on the monotonic clock. */
  readonly guessedMs?: number | undefined;
}

/** The time for a new message. */
export function stamp(ring: Tabring): { atMs: number; guessedMs: number | undefined } {
  const time = sharedTime(ring);
  const { environment } = ring;
  if (time.isConfirmed) return { atMs: Math.round(time.now()), guessedMs: undefined };
  return { atMs: Math.round(environment.wallMs()), guessedMs: environment.now() };
}

/** Whether the message must wait for the shared time. Without a delay or an expiry, a guess does no harm. */
export function needsTime({ message, guessedMs }: Stamped): boolean {
  return guessedMs !== undefined && (message.dueMs ?? message.endMs) !== undefined;
}

/** The message with its times on the shared time, if that is known now. */
export function corrected(ring: Tabring, { message, guessedMs }: Stamped): StoredMessage {
  if (guessedMs === undefined || !sharedTime(ring).isReady) return message;
  const { atMs, dueMs, endMs } = message;
  const shiftMs = Math.round(sharedTime(ring).now() - (ring.environment.now() - guessedMs)) - atMs;
  if (Math.abs(shiftMs) <= ROUNDING_MS) return message;
  return {
    ...message,
    atMs: atMs + shiftMs,
    ...(dueMs !== undefined && { dueMs: dueMs + shiftMs }),
    ...(endMs !== undefined && { endMs: endMs + shiftMs }),
  };
}

/** Resolves at a moment when `corrected` works, unless the tab has left. */
export async function untilTimeKnown(ring: Tabring): Promise<void> {
  const time = sharedTime(ring);
  while (!time.isReady && ring.status !== 'left') await time.ready();
}
