import type { Tabring } from '../../index.ts';
import type { Manager } from './manager-types.ts';

const managers = new WeakMap<Tabring, Manager>();

/** The open manager of a tab, if `manage` has been called for its ring. */
export function managerOf(ring: Tabring): Manager | undefined {
  const manager = managers.get(ring);
  return manager?.isClosed ? undefined : manager;
}

export function publish(manager: Manager): void {
  managers.set(manager.ring, manager);
}
