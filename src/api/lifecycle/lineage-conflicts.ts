import { TabringError } from '../../core/kernel/errors.ts';
import { inMicrotask } from '../../runtime/microtask.ts';
import type { Value } from '../../core/kernel/value.ts';
import type { OnLineageConflict } from '../../core/replication/replica-contract.ts';
import { decodeValue, encodeValue } from '../arguments.ts';
import { LineageConflictEvent, ProblemEvent } from '../events.ts';

/**
 * Resolves a conflict when two networks of the same name merge and both have changed a key. `mine` is the value in the
 * network that is dissolved. `theirs` is the value in the network that remains, or undefined if the key was deleted
 * there. Return the value to keep, or undefined for the default, which is `theirs`.
 *
 * A key that was written or deleted after `continueWithout` without a copy of its former value is a conflict, too. Then
 * the default is `mine`, which is undefined for a deletion.
 *
 * After a crash the handler may be called again with the same two values, and should then return the same.
 */
export type LineageConflictHandler = {
  // A method's parameters are bivariant, so a handler may declare `mine` as `Value`.
  handle(key: string, mine: Value | undefined, theirs: Value | undefined): Value | undefined;
}['handle'];

/**
 * Decodes the values of each conflict, calls the application's handler and fires an event. If the handler throws,
 * that is reported as a problem, and the default is kept.
 */
export function settleConflicts(
  handler: LineageConflictHandler | null,
  dispatch: (event: Event) => void,
): OnLineageConflict {
  // The peer is in the middle of a step: listeners are called after it.
  const tell = (event: Event): void => inMicrotask(() => dispatch(event));
  return (key, mine, theirs, fallback) => {
    try {
      const [ours, others] = [mine, theirs].map(bytes => (bytes ? decodeValue(bytes) : undefined));
      const wanted = ask(handler, key, ours, others, tell);
      const usual = fallback === theirs ? others : ours;
      const kept = wanted === undefined ? usual : wanted;
      tell(new LineageConflictEvent({ key, mine: ours, theirs: others, kept }));
      return wanted === undefined ? null : encodeValue(wanted);
    } catch (cause) {
      tell(problem(key, 'its values cannot be read', cause));
      return null;
    }
  };
}

function ask(
  handler: LineageConflictHandler | null,
  key: string,
  mine: Value | undefined,
  theirs: Value | undefined,
  tell: (event: Event) => void,
): Value | undefined {
  try {
    const wanted = handler?.(key, mine, theirs);
    if (wanted !== undefined) encodeValue(wanted); // Throws if it is not a valid value.
    return wanted;
  } catch (cause) {
    tell(problem(key, 'onLineageConflict failed', cause));
    return undefined;
  }
}

function problem(key: string, why: string, cause: unknown): ProblemEvent {
  const text = `the conflict on key ${JSON.stringify(key)} was resolved with the default value: ${why}`;
  return new ProblemEvent(new TabringError('handler-failed', text, { cause }));
}
