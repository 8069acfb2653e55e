import { standFor } from '../../../kit/before-commit.ts';
import type { Transaction } from '../../../index.ts';

/** What a method does with its transaction. */
export interface TransactionUse {
  /** Called before each write. May throw. */
  onWrite(): void;
  /** Wraps each read. */
  read<T>(start: () => Promise<T>): Promise<T>;
  abort(reason: unknown): never;
}

const counted = new WeakSet<object>();

/** Whether the transaction is that of a running method. */
export function isOfMethod(tx: object): boolean {
  return counted.has(tx);
}

/** The transaction as a method sees it. Its writes cannot be taken back, so they are counted. */
export function countedTransaction(tx: Transaction, use: TransactionUse): Transaction {
  const wrap = (target: object): object => {
    const forward =
      (name: string) =>
      (...args: unknown[]): unknown =>
        Reflect.apply(Reflect.get(target, name) as () => unknown, target, args);
    const members: Record<string, (...args: unknown[]) => unknown> = {};
    for (const name of ['get', 'getAll', 'has', 'range', 'values'].filter(one => one in target)) {
      members[name] = (...args) => use.read(async () => forward(name)(...args));
    }
    for (const name of ['put', 'delete', 'add', 'remove', 'assume'].filter(one => one in target)) {
      members[name] = (...args) => {
        use.onWrite();
        return forward(name)(...args);
      };
    }
    return members;
  };
  const wrapped = {
    ...wrap(tx),
    set: (key: string) => wrap(tx.set(key)),
    partition: (name: string) => wrap(tx.partition(name)),
    abort: (reason: unknown) => use.abort(reason),
  };
  counted.add(wrapped);
  standFor(wrapped, tx, () => use.onWrite());
  return wrapped as Transaction;
}
