import { DECLARES } from '../calls/access.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import { checkFunction, checkPriority, describe, invalid } from '../arguments.ts';
import { checkCall, giveUpAfter } from '../calls/give-up.ts';
import { Retries, type Start } from './transaction-retries.ts';
import { TransactionRun, type TransactionPorts } from './transaction-run.ts';
import type { Commit, Transaction, TransactionOptions } from './transaction-types.ts';

export type { Transaction, TransactionOptions, TransactionPorts };

const ATTEMPTS_MAX = 100;

/** Where the first attempt reads. A single read gains nothing from the own copy, as a majority must confirm it. */
type ReadSource = 'own copy' | 'majority';

let transactionCount = 0;

/**
 * Runs the function, and commits what it has written if what it has read is still unchanged; otherwise runs it again.
 */
export async function runTransaction<T>(
  ports: TransactionPorts,
  work: (transaction: Transaction) => Promise<T> | T,
  options: TransactionOptions,
  source: ReadSource = 'own copy',
): Promise<T> {
  return (await commitTransaction(ports, work, options, { source, mayChain: true })).result;
}

/** Like `runTransaction`, but also returns the versions of the keys. A transaction in a chain would not know them. */
export async function commitTransaction<T>(
  ports: TransactionPorts,
  work: (transaction: Transaction) => Promise<T> | T,
  options: TransactionOptions,
  { source = 'own copy', mayChain = false }: { source?: ReadSource; mayChain?: boolean } = {},
): Promise<Commit<T>> {
  checkFunction('work', work);
  const priority = checkPriority(options);
  const { attempts = ATTEMPTS_MAX } = options;
  if (!Number.isInteger(attempts) || attempts < 1) {
    throw invalid(`attempts must be a positive integer, got ${describe(attempts)}`);
  }
  const { environment } = ports;
  const patience = giveUpAfter(checkCall(options), options.signal, environment);
  const turn = `transaction ${++transactionCount}`;
  const call = { ports, patience, priority, turn, isDeclaration: DECLARES in options };
  // With `attempts: 1` the caller relies on a single run, which an outdated copy must not waste.
  let start: Start = { mayReadOwn: attempts > 1 && source === 'own copy' };
  let retries: Retries | undefined;
  let endAttempt = (): void => {};
  let runCountMax = attempts;
  try {
    for (let runCount = 1; ; runCount++) {
      const beganMs = environment.now();
      const ended = new Promise<void>(resolve => (endAttempt = resolve));
      const run = new TransactionRun(call, start, { conflictCount: runCount - 1, ended });
      const result = await run.perform(work);
      const workMs = environment.now() - beganMs;
      const isValid = await (start.finish?.(run, result) ?? run.finish(result));
      endAttempt();
      if (isValid && 'error' in result) throw result.error;
      if (isValid && 'value' in result) return { result: result.value, versionOf: run.versions() };
      const tookMs = environment.now() - beganMs;
      if (runCount === 1 && run.hasUnconfirmedReads) runCountMax += 1;
      await run.checkAssumptions();
      if (runCount >= runCountMax || patience.leftMs <= 0) {
        const text = `the transaction conflicted on every attempt (${runCount} in all)`;
        throw new TabringError('conflict', text);
      }
      retries ??= new Retries(call, options, mayChain);
      const isLast = runCount + 1 === runCountMax;
      start = await retries.next({ run, result, workMs, tookMs }, isLast);
    }
  } finally {
    endAttempt();
    retries?.end();
    patience.dispose();
  }
}
