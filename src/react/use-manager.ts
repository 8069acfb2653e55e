import type { Tabring } from '../index.ts';
import { imported } from '../kit/errors.ts';
import type { ManageOptions, Manager } from '../services/management/index.ts';
import { useOpened } from './use-opened.ts';
import type { ResourceState } from './use-resource.ts';

/** The components that use each manager. Infinite for a manager that the page has opened itself. */
const userCounts = new WeakMap<Manager, number>();

/**
 * Loads management, and runs it in this tab as long as a component uses the hook. The options may be created on each
 * render; another value of one that is not a callback starts a new manager. Pass null while there is no ring.
 */
export function useManager(
  ring: Tabring | null,
  { space, ...options }: ManageOptions = {},
): ResourceState<Manager> {
  const open = async (base: Tabring, given: ManageOptions, signal: AbortSignal) => {
    const { manage, managerOf } = await imported(
      import('../services/management/index.ts').then(({ manage, managerOf }) => ({
        manage,
        managerOf,
      })),
    );
    signal.throwIfAborted();
    const former = managerOf(base);
    const manager = manage(base, { ...given, ...(space !== undefined && { space }) });
    const count = (change: number): void => {
      userCounts.set(manager, (userCounts.get(manager) ?? (former ? Infinity : 0)) + change);
      if (userCounts.get(manager) === 0) void manager.close();
    };
    count(1);
    return { manager, close: () => count(-1) };
  };
  const { value, error } = useOpened(ring, ring, options, open, [space]);
  return { value: value?.manager ?? null, error };
}
