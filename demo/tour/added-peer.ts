import type { JoinOptions, Tabring } from 'tabring';
import type { PeerWindow } from './peer-script.ts';

export interface AddedPeer {
  readonly ring: Tabring;
  /** The iframe's own copy of that entry, which belongs with its copy of the library. */
  readonly loadCollections: PeerWindow['loadCollections'];
  /** Ends the peer at once, without a goodbye or a hand-over. */
  crash(): void;
}

/**
 * Runs a further peer in a hidden iframe. To the library it is another tab of this browser, with its own links, locks
 * and store on disk. So when this tab closes, another tab or the next visit adopts the store, and no data is blocked.
 */
export async function addPeer(options: JoinOptions): Promise<AddedPeer> {
  const { SCRIPT_URL } = await import('./peer-script.ts');
  const iframe = Object.assign(document.createElement('iframe'), { hidden: true, srcdoc: '' });
  try {
    await load(iframe, document.body);
    const inner = iframe.contentWindow as PeerWindow;
    const script = inner.document.createElement('script');
    await load(Object.assign(script, { type: 'module', src: SCRIPT_URL }), inner.document.head);
    let isCrashing = false;
    // This listener precedes the library's, which would send a goodbye.
    inner.addEventListener('pagehide', event => {
      if (isCrashing) event.stopImmediatePropagation();
    });
    const ring = await inner.joinRing(options);
    // A closing tab destroys each frame before it tells the next, and a busy one is killed after half a second. The
    // last peers would then end without a goodbye, and block other browsers.
    const sayGoodbye = (): boolean => inner.dispatchEvent(new Event('pagehide'));
    addEventListener('pagehide', sayGoodbye, { capture: true });
    return {
      ring,
      loadCollections: () => inner.loadCollections(),
      crash(): void {
        isCrashing = true;
        removeEventListener('pagehide', sayGoodbye, { capture: true });
        iframe.remove();
      },
    };
  } catch (error) {
    iframe.remove();
    // An error of the iframe is no instance of this window's classes.
    throw new Error(`A peer could not start: ${(error as Error).message}`, { cause: error });
  }
}

function load(element: HTMLElement, parent: HTMLElement): Promise<unknown> {
  return new Promise((resolve, reject) => {
    element.addEventListener('load', resolve);
    element.addEventListener('error', () => reject(new Error('its script did not load')));
    parent.append(element);
  });
}
