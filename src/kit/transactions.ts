import { DECLARES } from '../api/calls/access.ts';
import { BY_LIBRARY } from '../api/lifecycle/open-writes.ts';
import type { Transaction, TransactionOptions } from '../index.ts';
import { isVaultFull } from './errors.ts';

export {
  beginCall,
  guardCall,
  guardians,
  guardObserver,
  transactionGuards,
  type CallGuard,
} from '../api/data/call-guards.ts';
export { committedVersions, renewals } from '../api/data/last-steps.ts';
export { checkNesting } from '../api/data/nesting.ts';
export { reportOnce, reportOutsideWrite } from '../api/data/outside-calls.ts';
export { isInTransaction, Scope } from '../api/data/transaction-scope.ts';

/**
 * A service halves a batch only after this many attempts of its transaction. The first attempt can conflict at any
 * size, on a busy key or an outdated copy, and the second one has its turn.
 */
export const WHOLE_ATTEMPT_COUNT = 2;

/** The options of a transaction that only stores what the page's code declares. It is not the network's first write. */
export const DECLARATION: object = { [DECLARES]: true };

type Method = 'transaction' | 'commit';
type Begin = (work: unknown, options: TransactionOptions & { [BY_LIBRARY]?: true }) => unknown;

/**
 * The ring for a service's own transactions, which are never refused as nested. A user's function may wait for any of
 * them, such as the one that builds an index. The service's public calls use `reportOutsideWrite` and
 * `trackWrite` instead.
 */
export function asService<Ring extends { transaction: unknown }>(
  ring: Ring,
): Pick<Ring, Method & keyof Ring> {
  const outside =
    (method: Method): Begin =>
    (work, options) =>
      (ring as unknown as Record<Method, Begin>)[method](work, {
        ...options,
        outside: true,
        [BY_LIBRARY]: true,
      });
  const methods = { transaction: outside('transaction'), commit: outside('commit') };
  return methods as unknown as Pick<Ring, Method & keyof Ring>;
}

/**
 * A full vault admits a transaction that deletes a key, even one that has no value. Upkeep that calls this itself is not
 * refused first. It names a partition that it writes anyway, so that it does not conflict with other upkeep.
 */
export function passFullVault(
  tx: { partition(name: string): { delete(key: string): void } },
  partition = 'tabring/upkeep',
): void {
  tx.partition(partition).delete('-');
}

/** The transactions for which the history makes no room in a full vault. */
export const upkeepRuns: WeakSet<object> = /* @__PURE__ */ new WeakSet();

/**
 * Like `asService`, for writes that reads and deletions depend on, such as a schema, an index or a claim. They commit in
 * a full vault too. So they must not store new data of the application.
 */
export function asUpkeep<Ring extends { transaction: unknown }>(
  ring: Ring,
): Pick<Ring, Method & keyof Ring> {
  type Work = (tx: Transaction) => unknown;
  const service = asService(ring) as unknown as Record<Method, Begin>;
  const passing = (method: Method) => (work: Work, options: TransactionOptions) => {
    const first: Work = tx => {
      upkeepRuns.add(tx);
      return work(tx);
    };
    return (service[method](first, options) as Promise<unknown>).catch((error: unknown) => {
      if (!isVaultFull(error)) throw error;
      const again: Work = tx => {
        passFullVault(tx);
        return work(tx);
      };
      return service[method](again, options);
    });
  };
  const methods = { transaction: passing('transaction'), commit: passing('commit') };
  return methods as unknown as Pick<Ring, Method & keyof Ring>;
}
