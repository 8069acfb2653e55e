import type { Value } from '../../core/kernel/value.ts';
import type { MessagingResult } from '../../core/messaging/messaging-contract.ts';
import { invalid } from '../arguments.ts';
import type { AskResult } from './messages.ts';

/** Maps the reason for a missing answer to the error code that a request would reject with. */
const CODES = { handler: 'handler-failed', noHandler: 'no-handler', late: 'timeout' } as const;

/** Throws the error for a question whose handler has no `merge` at this peer. */
export function refuseQuestion(handler: string): never {
  const call = `handle(${JSON.stringify(handler)}, answer, { merge })`;
  throw invalid(`ask needs a handler with a merge function in this tab: call ${call} first`);
}

/** Converts the outcome of a question to all peers to the result of `ask`. */
export function askResult(
  { reached, unreached, answers = [], failures = [] }: Extract<MessagingResult, { type: 'spread' }>,
  answersTo: { merge(a: Uint8Array, b: Uint8Array): Uint8Array; read(answer: Uint8Array): Value },
): AskResult {
  const answered = answers.reduce((sum, { count }) => sum + count, 0);
  const [first, ...others] = answers.map(({ payload }) => payload);
  // Several answers are left only if merging failed on the way; merging them here throws the reason.
  const merged = first && others.reduce((a, b) => answersTo.merge(a, b), first);
  return {
    answer: merged && answersTo.read(merged),
    answered,
    unanswered: Math.max(0, reached + 1 - answered),
    failures: failures.map(({ peer, reason, text }) => ({
      peer,
      code: CODES[reason],
      message: text,
    })),
    unreached,
  };
}
