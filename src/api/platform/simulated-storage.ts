/** What the simulator keeps for the tab of each ring. It is declared here, so that pages need not load the simulator. */
export const simulatedStorages = new WeakMap<object, Map<string, unknown>>();

/**
 * What a service keeps under `name` on the disk of a simulated tab; `create` makes it at the first call. The same object
 * is returned after a reload or a crash, until the disk is wiped. So it must hold only data, and nothing of a page.
 * Undefined in a real page, and with `store: 'memory'`.
 */
export function simulatedStorage<T>(ring: object, name: string, create: () => T): T | undefined {
  const storage = simulatedStorages.get(ring);
  if (storage && !storage.has(name)) storage.set(name, create());
  return storage?.get(name) as T | undefined;
}
