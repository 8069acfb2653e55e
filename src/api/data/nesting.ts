import { TabringError } from '../../core/kernel/errors.ts';
import { lastSteps } from './last-steps.ts';
import { describeWrite, reportOnce } from './outside-calls.ts';
import { placeOfCaller, Scope } from './transaction-scope.ts';
import type { Transaction, TransactionOptions } from './transaction-types.ts';

/**
 * The function for a transaction that begins now. Inside another transaction of the same ring, it fails if it has
 * written. Transactions of two rings cannot be made one, so that case is only reported.
 */
export function checkNesting<Tx extends object, T>(
  ring: object,
  work: (tx: Tx) => Promise<T> | T,
  options?: TransactionOptions,
): (tx: Tx) => Promise<T> | T {
  const scopes = options?.outside ? [] : Scope.around();
  const [outer] = scopes;
  if (!outer) return work;
  const isRefused = scopes.some(scope => scope.ring === ring || scope.ring === null);
  const place = isRefused ? '' : placeOfCaller();
  return async tx => {
    const result = await work(tx);
    const run = tx as unknown as Transaction & { readonly hasWrites: boolean };
    // The last of all steps, because the others may write.
    const check = async (): Promise<void> => {
      if (!run.hasWrites) return;
      if (!isRefused) return reportOnce(outer.ring ?? outer, place, describeWrite('transaction'));
      const text =
        'transactions cannot be nested: this one would write again each time the enclosing function runs, so write through the enclosing tx; nothing was written';
      throw new TabringError('invalid-argument', text);
    };
    lastSteps.set(run, [...(lastSteps.get(run) ?? []), check]);
    return result;
  };
}
