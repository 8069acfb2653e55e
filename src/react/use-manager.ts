import type { Tabring } from '../index.ts';
import type { ManageOptions, Manager } from '../services/management/index.ts';
import { useLatest } from './use-latest.ts';
import { useResource, type ResourceState } from './use-resource.ts';

/** The components that use each manager. Infinite for a manager that the page has opened itself. */
const userCounts = new WeakMap<Manager, number>();

/**
 * Loads management, and runs it in this tab as long as a component uses the hook. The options may be created on each
 * render; another value of one that is not a callback starts a new manager. Pass null while there is no ring.
 */
export function useManager(
  ring: Tabring | null,
  options: ManageOptions = {},
): ResourceState<Manager> {
  const latest = useLatest(options);
  const open = async (signal: AbortSignal): Promise<{ manager: Manager; close(): void }> => {
    const { manage, managerOf } = await import('../services/management/index.ts');
    signal.throwIfAborted();
    const former = managerOf(ring as Tabring);
    const manager = manage(ring as Tabring, {
      ...options,
      ...(options.attributes && { attributes: () => latest.current.attributes?.() ?? {} }),
      ...(options.restart && { restart: () => latest.current.restart?.() }),
      ...(options.onError && { onError: error => latest.current.onError?.(error) }),
    });
    const count = (change: number): void => {
      userCounts.set(manager, (userCounts.get(manager) ?? (former ? Infinity : 0)) + change);
      if (userCounts.get(manager) === 0) void manager.close();
    };
    count(1);
    return { manager, close: () => count(-1) };
  };
  const { space, ...rest } = options;
  const key = JSON.stringify(rest, (_, value: unknown) => typeof value === 'function' || value);
  const { value, error } = useResource(ring && open, [ring, space, key]);
  return { value: value?.manager ?? null, error };
}
