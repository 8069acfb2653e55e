// The parts of a service worker's types that are used here. Its library cannot be combined with that of the DOM.

/** A page, as a service worker sees it. */
export interface WorkerClient {
  readonly id: string;
  readonly url: string;
  postMessage(message: unknown, transfer: Transferable[]): void;
}

/** A service worker's `FetchEvent`. */
export interface WorkerFetchEvent {
  readonly request: Request;
  readonly clientId: string;
  readonly resultingClientId: string;
  respondWith(response: Promise<Response>): void;
  waitUntil(work: Promise<unknown>): void;
}

interface WorkerEvent {
  readonly data?: unknown;
  waitUntil(work: Promise<unknown>): void;
}

/** A service worker's global scope. */
export interface WorkerScope {
  readonly clients: {
    claim(): Promise<void>;
    matchAll(options: {
      type: 'window' | 'all';
      includeUncontrolled: true;
    }): Promise<WorkerClient[]>;
  };
  skipWaiting(): Promise<void>;
  addEventListener(type: 'fetch', listener: (event: WorkerFetchEvent) => void): void;
  addEventListener(
    type: 'install' | 'activate' | 'message',
    listener: (event: WorkerEvent) => void,
  ): void;
}

/** The global scope, in code that runs in a service worker. */
export function workerScope(): WorkerScope {
  return globalThis as unknown as WorkerScope;
}

/** All pages of the origin. */
export function openPages(): Promise<WorkerClient[]> {
  return workerScope().clients.matchAll({ type: 'window', includeUncontrolled: true });
}
