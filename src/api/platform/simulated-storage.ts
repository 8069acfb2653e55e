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

/** What the simulated tabs of one browser share for their outbox. The methods are those of the outbox's `Device`. */
export interface SimulatedBrowser {
  /** The records on the browser's disk; `create` makes them at the first call. */
  records<T>(create: () => T): T;
  exclusively(work: () => Promise<void>): Promise<void>;
  announce(): void;
  listen(listener: () => void): void;
  close(): void;
}

/** The browser of each simulated ring that has a disk. */
export const simulatedBrowsers = new WeakMap<object, SimulatedBrowser>();

/** The key under which the environment of a simulated page tells whether the page has crashed or closed. */
export const HAS_ENDED = /* @__PURE__ */ Symbol('hasEnded');

/** Code that needs no timer and no message still runs after a simulated page has ended. It must not reach the disk. */
export function hasSimulatedPageEnded(environment: object): boolean {
  return (environment as { [HAS_ENDED]?: () => boolean })[HAS_ENDED]?.() ?? false;
}
