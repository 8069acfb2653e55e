import type { Transaction } from '../../../index.ts';
import { messageOf } from '../../../kit/errors.ts';
import { groupBy } from '../../../kit/lists.ts';
import { isSameValue } from '../../../kit/same-value.ts';
import { CollectionError, invalid } from '../model/errors.ts';
import type { StoredRow } from '../model/index-entry.ts';
import type { RowContext, TransactionRows, Use } from './backend.ts';
import type { CheckTransaction, DeclaredCheck, DeclaredChecks } from './check-types.ts';
import { nameOf, type RowChange } from './row-changes.ts';
import { Draft } from './row-steps.ts';
import type { StoreTransaction } from './store.ts';

/** An error of the library, such as `no-index`, is no verdict on the row. */
const LIBRARY_ERRORS = new Set(['CollectionError', 'TabringError']);

/**
 * Runs the checks once for each changed row, with the row before its first change and after its last. They run side by
 * side, so that their reads share round trips. Throws the error of the last row that fails, when all have ended.
 */
export async function runChecks(
  tx: StoreTransaction,
  changes: readonly RowChange[],
  checksOf: (context: RowContext) => DeclaredChecks,
): Promise<void> {
  const rows = [...groupBy(changes, nameOf).values()];
  const runsByRow = rows.map(ofRow => {
    const change = { ...(ofRow[0] as RowChange), after: ofRow.at(-1)?.after };
    return [...checksOf(change.context)].map(([name, check]) =>
      runCheck(tx, { name, ...check }, change),
    );
  });

  // All rows of an overfilled group fail, and the last is the one too many.
  const runs = runsByRow.toReversed().flat();
  for (const result of await Promise.allSettled(runs)) {
    if (result.status === 'rejected') throw result.reason;
  }
}

/** Throws `check-failed` if the check refuses the change. */
export async function runCheck(
  tx: StoreTransaction,
  { name, context, run }: DeclaredCheck & { readonly name: string },
  change: Omit<RowChange, 'context'>,
): Promise<void> {
  if (!run) return;

  const read = async (row: StoredRow | undefined) => row && context.validator.read(row);
  const before = await read(change.before);
  const after = await read(change.after);
  if (isSameValue(before, after)) return;

  const subject = `the check ${name} of ${context.name}`;
  const reader = new CheckReader(tx, subject);
  try {
    const verdict = await run(reader.tx, structuredClone({ before, after }));
    if (verdict === false) throw new Error(`${subject} has refused the change`);
  } catch (cause) {
    reader.throwFailure();
    if (cause instanceof Error && LIBRARY_ERRORS.has(cause.name)) throw cause;

    const message = messageOf(cause);
    const { id } = change;
    throw new CollectionError('check-failed', message, {
      cause,
      hint: message,
      rows: { id },
      check: { name, collection: context.name, id },
      checkedRow: after ?? before,
    });
  }
  reader.end();
}

/**
 * What one run of a check has of its transaction. Its reads pass none of the filters of an action, so at a gateway they find
 * all rows. A failed read or a write fails the run even if the check catches the error: it has then decided without the rows.
 */
class CheckReader {
  readonly tx: CheckTransaction;
  readonly #real: StoreTransaction;
  readonly #subject: string;
  #failure: { readonly error: unknown } | null = null;
  #openCount = 0;

  constructor(real: StoreTransaction, subject: string) {
    this.#real = real;
    this.#subject = subject;

    const keys = real as Transaction;
    const refuse = (): never => this.#refuse('can only read collections and keys');
    const tx = Object.assign(new Draft(context => this.#rowsOf(context)), {
      get: (key: string) => this.#read(() => keys.get(key)),
      getAll: (names: readonly string[]) => this.#read(() => keys.getAll(names)),
      ...{ put: refuse, delete: refuse, set: refuse, partition: refuse, assume: refuse },
      abort: (reason: unknown): never => {
        throw reason;
      },
    });
    this.tx = tx as StoreTransaction as CheckTransaction;
  }

  throwFailure(): void {
    if (this.#failure) throw this.#failure.error;
  }

  /** The check has returned. */
  end(): void {
    if (this.#openCount > 0) this.#refuse('must await its reads before it returns');
    this.throwFailure();
  }

  #rowsOf(context: RowContext): TransactionRows {
    const real = this.#real;
    const use: Use<TransactionRows> = work =>
      this.#read(async () =>
        real instanceof Draft
          ? work(real.rowsOf(context))
          : context.use(rows => work(rows.in(real))),
      );
    return {
      get: id => use(rows => rows.get(id)),
      stored: id => use(rows => rows.stored(id)),
      find: (query, window, limit) => use(rows => rows.find(query, window, limit)),
      count: query => use(rows => rows.count(query)),
      apply: async () => this.#refuse(`cannot write to ${context.name}: it only reads`),
    };
  }

  async #read<T>(read: () => Promise<T>): Promise<T> {
    this.#openCount += 1;
    try {
      return await read();
    } catch (error) {
      this.#failure ??= { error };
      throw error;
    } finally {
      this.#openCount -= 1;
    }
  }

  #refuse(problem: string): never {
    this.#failure ??= { error: invalid(`${this.#subject} ${problem}`) };
    throw this.#failure.error;
  }
}
