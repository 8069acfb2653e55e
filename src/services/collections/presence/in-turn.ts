import type { Environment, Group } from '../../../index.ts';

const last = new WeakMap<Group, Promise<void>>();

/**
 * Runs what is to be said in a group one after the other: publications that do not wait for each other may arrive in
 * any order, and a goodbye behind the next greeting. Several objects of this page may speak in one group.
 */
export function inTurn(environment: Environment, group: Group, act: () => Promise<void>): void {
  const before = last.get(group) ?? Promise.resolve();
  last.set(
    group,
    before.then(act).catch((error: unknown) => environment.reportError(error)),
  );
}
