import { isFrozen, onFreeze, whenResumed } from '../lifecycle/freezing.ts';

const INTERRUPTED = Symbol('interrupted');

/**
 * Runs `work`, which must begin its one transaction before its first `await`, while the page is not frozen.
 *
 * A frozen page cannot end a transaction, and even a read then blocks the writes of all other tabs. So none begins in a
 * frozen page. One that is open at the freeze is aborted, and the work runs again when the page resumes. Calls keep their
 * order, because they wait for that moment in the order in which they have begun.
 */
export async function runUnfrozen<Database extends object, T>(
  database: Database,
  work: (database: Database) => Promise<T>,
): Promise<T> {
  for (;;) {
    while (isFrozen()) await whenResumed();

    const outcome = await runUntilFreeze(database, work);
    if (outcome !== INTERRUPTED) return outcome;
  }
}

function runUntilFreeze<Database extends object, T>(
  database: Database,
  work: (database: Database) => Promise<T>,
): Promise<T | typeof INTERRUPTED> {
  return new Promise((resolve, reject) => {
    const { result, transaction } = begin(database, work);
    const stop = onFreeze(() => {
      try {
        transaction?.abort();
      } catch {
        return; // It is committing already, and no longer needs the page.
      }
      // The work hears of the abort only when the page resumes, and later calls would overtake it then.
      if (transaction) resolve(INTERRUPTED);
    });
    result.finally(stop).then(resolve, reject);
  });
}

/** Calls `work`, and notes the transaction that it begins. Shortcuts such as `database.get` do not return theirs. */
function begin<Database extends object, T>(
  database: Database,
  work: (database: Database) => Promise<T>,
): { result: Promise<T>; transaction: IDBTransaction | undefined } {
  let transaction: IDBTransaction | undefined;
  // The wrapper of `idb` calls this with the plain connection. Importing `unwrap` would make collections need that package.
  function note(
    this: IDBDatabase,
    ...args: Parameters<IDBDatabase['transaction']>
  ): IDBTransaction {
    transaction = IDBDatabase.prototype.transaction.apply(this, args);
    return transaction;
  }
  Reflect.set(database, 'transaction', note);

  try {
    const result = work(database);
    return { result, transaction };
  } finally {
    Reflect.deleteProperty(database, 'transaction');
  }
}
