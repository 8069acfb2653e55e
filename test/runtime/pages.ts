import type * as tabring from '../../src/index.ts';
import type { Tabring } from '../../src/index.ts';
import { peerOfStoreName } from '../../src/runtime/store/store-name.ts';

type TabringModule = typeof tabring;
const MODULE_URL = new URL('/src/index.ts', location.href).href;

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
    const { eval: evaluate } = frame.contentWindow as unknown as { eval(code: string): unknown };
    // Before anybody else listens: a page that crashes hears nothing.
    frame.contentWindow!.addEventListener('pagehide', event => {
      if (frame.dataset['crashes']) event.stopImmediatePropagation();
    });
    const module = (await evaluate(`import(${JSON.stringify(MODULE_URL)})`)) as TabringModule;
    return new Page(frame, module);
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

/** The names of the databases in which this profile keeps peers of a network. */
export async function storeNames(network: string): Promise<string[]> {
  const names = (await indexedDB.databases()).map(({ name = '' }) => name);
  return names.filter(name => peerOfStoreName(name, network) !== null);
}

export async function deleteStores(network: string): Promise<void> {
  for (const name of await storeNames(network)) indexedDB.deleteDatabase(name);
}
