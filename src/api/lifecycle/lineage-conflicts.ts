import { TabringError } from '../../core/kernel/errors.ts';
import { inMicrotask } from '../../runtime/microtask.ts';
import type { Value } from '../../core/kernel/value.ts';
import type { OnLineageConflict } from '../../core/replication/replica-contract.ts';
import { decodeValue, encodeValue } from '../arguments.ts';
import type { MergeHandler } from '../conflicts/conflict.ts';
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

export type ConflictHandlers = {
  readonly onMerge: MergeHandler | null;
  readonly onLineageConflict: LineageConflictHandler | null;
};

/**
 * Decodes the values of each conflict, calls the application's handlers and fires an event. If a handler throws, that
 * is reported as a problem, and the default is kept.
 */
export function settleConflicts(
  { onMerge, onLineageConflict }: ConflictHandlers,
  dispatch: (event: Event) => void,
): OnLineageConflict {
  // The peer is in the middle of a step: listeners are called after it.
  const tell = (event: Event): void => inMicrotask(() => dispatch(event));
  return (key, ours, others, fallback, terms) => {
    const { isReported = true, isOfService = false } = terms ?? {};
    const ask = (
      name: keyof ConflictHandlers,
      call: () => Value | undefined,
    ): Value | undefined => {
      try {
        const wanted = call();
        if (wanted !== undefined) encodeValue(wanted); // Throws if it is not a valid value.
        return wanted;
      } catch (cause) {
        tell(problem(key, `${name} failed`, cause));
        return undefined;
      }
    };
    try {
      const [mine, theirs, base] = [ours, others, terms?.base].map(bytes =>
        bytes ? decodeValue(bytes) : undefined,
      );
      let wanted = isOfService
        ? undefined
        : ask('onMerge', () => onMerge?.({ key, mine, theirs, base }));
      if (wanted === undefined && isReported) {
        wanted = ask('onLineageConflict', () => onLineageConflict?.(key, mine, theirs));
      }
      const usual = fallback === others ? theirs : mine;
      const kept = wanted === undefined ? usual : wanted;
      if (isReported) tell(new LineageConflictEvent({ key, mine, theirs, kept }));
      return wanted === undefined ? null : encodeValue(wanted);
    } catch (cause) {
      tell(problem(key, 'its values cannot be read', cause));
      return null;
    }
  };
}

function problem(key: string, why: string, cause: unknown): ProblemEvent {
  const text = `the conflict on key ${JSON.stringify(key)} was resolved with the default value: ${why}`;
  return new ProblemEvent(new TabringError('handler-failed', text, { cause }));
}
