import { ProblemEvent, TabringError } from '../../../kit/errors.ts';
import { isInDraft } from '../offline/drafting.ts';
import type { OperationContext } from '../operation-context.ts';
import { isRing, perStore } from '../store.ts';
import type { ReadOptions } from './query-types.ts';

/** This function, the method of the query, and its caller. */
const FRAME_COUNT = 3;

const reportedOf = /* @__PURE__ */ perStore<Set<string>>();

/**
 * Reports a query that runs in a transaction's function without being part of the transaction, once for each place in
 * the code. It is not refused, because programs for earlier releases do this. The query's method must call it directly.
 */
export function reportIfInside({ layout, name }: OperationContext, options: ReadOptions): void {
  const { store } = layout;
  if (options.outside || !(store.isInTransaction || isInDraft())) return;
  const frames = (new Error().stack ?? '').split('\n').filter(line => line !== 'Error');
  const place = frames.slice(0, FRAME_COUNT).join('\n');
  const reported = reportedOf(store, name, () => new Set());
  if (reported.has(place)) return;
  reported.add(place);
  const text =
    `this query is not part of the enclosing transaction, so its rows can change before the commit: ` +
    `use ${name}.in(tx).where(…), or pass { outside: true } if that is intended`;
  // oxlint-disable-next-line no-console -- The call succeeds, so it cannot carry the message.
  console.warn(`tabring: ${text}`);
  // Not `reportError`, which would be an uncaught error in programs that used to run without one.
  const error = new TabringError('invalid-argument', text);
  if (isRing(store)) store.dispatchEvent(new ProblemEvent(error));
}
