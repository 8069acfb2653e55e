import type * as tabring from '../../src/index.ts';
import type { Tabring } from '../../src/index.ts';
import { peerOfStoreName } from '../../src/runtime/store/store-name.ts';

type TabringModule = typeof tabring;

/** Loads a module in a frame, which gets its own copy of the code. */
export function importIn<Module>(frame: HTMLIFrameElement, path: string): Promise<Module> {
  const { eval: evaluate } = frame.contentWindow as unknown as { eval(code: string): unknown };
  return evaluate(`import(${JSON.stringify(new URL(path, location.href))})`) as Promise<Module>;
}

/** Another page of this origin and profile, whose own module code runs in it. */
export class Page {
  readonly tabring: TabringModule;
  readonly #frame: HTMLIFrameElement;

  private constructor(frame: HTMLIFrameElement, module: TabringModule) {
    this.#frame = frame;
    this.tabring = module;
  }

  static async open(): Promise<Page> {
    const frame = document.createElement('iframe');
    document.body.append(frame);
    // Before anybody else listens: a page that crashes hears nothing.
    frame.contentWindow!.addEventListener('pagehide', event => {
      if (frame.dataset['crashes']) event.stopImmediatePropagation();
    });
    return new Page(frame, await importIn<TabringModule>(frame, '/src/index.ts'));
  }

  /** Ends the page as closing a tab does: it hears `pagehide`. */
  close(): void {
    this.#frame.remove();
  }

  /** Ends the page without a word to it. */
  crash(): void {
    this.#frame.dataset['crashes'] = 'yes';
    this.#frame.remove();
  }
}

/** A page and its ring. */
export type RingPage = { readonly page: Page; readonly ring: Tabring };

export async function databaseNames(): Promise<string[]> {
  return (await indexedDB.databases()).map(({ name = '' }) => name);
}

/** The names of the databases in which this profile keeps peers of a network. */
export async function storeNames(network: string): Promise<string[]> {
  return (await databaseNames()).filter(name => peerOfStoreName(name, network) !== null);
}

/** How many stores of a network are locked. A lock is free a moment after its holder let go of it. */
export async function lockedCount(network: string): Promise<number> {
  const { held = [] } = await navigator.locks.query();
  return held.filter(({ name = '' }) => peerOfStoreName(name, network) !== null).length;
}

export async function deleteStores(network: string): Promise<void> {
  for (const name of await storeNames(network)) indexedDB.deleteDatabase(name);
}
