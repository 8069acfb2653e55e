/*
 * A gateway keeps the rows of other groups from its clients' actions. It hides them in an action's own transaction.
 * Every other public call that can give rows to its caller passes a guard, which may refuse it or delay its outcome.
 */

/** The name of a collection. Undefined stands for all of them. */
type Name = string | undefined;

/** Guards one call. */
export interface CallGuard {
  /** Notes that the call may get rows of this collection. */
  note(name: Name): void;
  /** Like `note`, but throws if the call is known to come from an action that must not get them. */
  use(name: Name): void;
  /** Uses these collections, and makes the call. Its result or error may be passed on later. */
  run<T>(names: readonly Name[], call: () => Promise<T>): Promise<T>;
  /** Wraps a callback of a subscription. Its calls may be made later: in order, and only while `isActive`. */
  relay<Args extends unknown[]>(
    callback: (...args: Args) => void,
    isActive: () => boolean,
  ): (...args: Args) => void;
}

/** The rows that a call uses: those of one collection of a ring, or without `name` those of any. */
interface Source {
  readonly store: object;
  readonly name?: string;
}

/** Set by a gateway for its ring. `begin` returns no guard while no action runs. */
export const guardians: WeakMap<object, { begin(): CallGuard | undefined }> =
  /* @__PURE__ */ new WeakMap();

/** The guards of the application's transactions. Their collections are known only when the function uses them. */
export const transactionGuards: WeakMap<object, CallGuard> = /* @__PURE__ */ new WeakMap();

/** The guard of a call that begins now. Get it before the call's first `await`, so that it sees the caller. */
export function beginCall(store: object): CallGuard | undefined {
  return guardians.get(store)?.begin();
}

/** Makes a call whose result or error may have rows. */
export function guardCall<T>({ store, name }: Source, call: () => Promise<T>): Promise<T> {
  return beginCall(store)?.run([name], call) ?? call();
}

/** Wraps a callback of a subscription that begins now. Throws if the subscription is refused. */
export function guardObserver<Args extends unknown[]>(
  { store, name }: Source,
  observer: (...args: Args) => void,
  isActive: () => boolean,
): (...args: Args) => void {
  const guard = beginCall(store);
  guard?.use(name);

  return guard?.relay(observer, isActive) ?? observer;
}
