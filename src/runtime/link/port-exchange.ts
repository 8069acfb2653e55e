import { trustedWorkerUrl } from '../trusted-url.ts';

/**
 * Pairs pages that give the same name, and hands each of them one end of a channel. All pages of this origin that give
 * the same source share one worker.
 */
const WORKER_SOURCE = `const waiting = new Map();
onconnect = ({ ports: [page] }) => {
  page.onmessage = ({ data: [name, isWanted] }) => {
    const other = waiting.get(name);
    waiting.delete(name);
    if (!isWanted) return;
    if (!other) return void waiting.set(name, page);
    const { port1, port2 } = new MessageChannel();
    other.postMessage(name, [port1]);
    page.postMessage(name, [port2]);
  };
};`;

export interface PortExchange {
  /** Calls back with a port to the other page that gives this name, if there is one. Returns what ends the waiting. */
  meet(name: string, onPort: (port: MessagePort) => void): () => void;
}

/**
 * Gets ports that lead straight to other pages of this browser. What goes through a `BroadcastChannel` passes the process
 * of the browser that also keeps all databases, and takes twice the work. But a page can only be given a port by somebody
 * who knows both: a shared worker.
 */
class SharedExchange implements PortExchange {
  readonly #worker: SharedWorker;
  /** Both ends may be wanted by this page, which can have several peers. */
  readonly #wanted = new Set<{ readonly name: string; onPort(port: MessagePort): void }>();

  constructor() {
    const url = `data:text/javascript,${encodeURIComponent(WORKER_SOURCE)}`;
    this.#worker = new SharedWorker(trustedWorkerUrl(url), { name: 'tabring ports' });
    this.#worker.port.onmessage = ({ data: name, ports: [port] }: MessageEvent<string>) => {
      const wanted = [...this.#wanted].find(one => one.name === name);
      if (!wanted || !port) return port?.close();
      this.#wanted.delete(wanted);
      wanted.onPort(port);
    };
  }

  meet(name: string, onPort: (port: MessagePort) => void): () => void {
    const wanted = { name, onPort };
    this.#wanted.add(wanted);
    this.#worker.port.postMessage([name, true]);
    return () => {
      if (this.#wanted.delete(wanted)) this.#worker.port.postMessage([name, false]);
    };
  }
}

let shared: PortExchange | null | undefined;

/** The exchange of this page; null where the browser has no shared workers, or the page's policy allows none. */
export function portExchange(): PortExchange | null {
  if (shared !== undefined) return shared;
  try {
    shared = typeof SharedWorker === 'undefined' ? null : new SharedExchange();
  } catch {
    shared = null; // Refused: local links go on with what they have.
  }
  return shared;
}
