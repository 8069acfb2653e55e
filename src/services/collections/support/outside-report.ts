import { isInTransaction, reportOnce } from '../../../kit/transactions.ts';
import type { RowContext } from './backend.ts';
import type { ReadOptions } from './query-types.ts';

/** This function, the method of the query, and its caller. Both runs of an action have them in common. */
const FRAME_COUNT = 3;

/**
 * Reports a query that runs in a transaction's function without being part of the transaction. The query's method must
 * call it directly.
 */
export function reportIfInside({ store, name }: RowContext, options: ReadOptions): void {
  if (options.outside || !isInTransaction()) return;
  const frames = (new Error().stack ?? '').split('\n').filter(line => line !== 'Error');
  const text =
    `this query is not part of the enclosing transaction, so its rows can change before the commit: ` +
    `use ${name}.in(tx).where(…), or pass { outside: true } if that is intended`;
  reportOnce(store, frames.slice(0, FRAME_COUNT).join('\n'), text);
}
