import type { Tabring } from '../../index.ts';
import { simulatedStorage } from '../../kit/simulated-storage.ts';
import { isDownload } from './worker/file-path.ts';

/** A link starts its navigation within this time after the click. */
const CLICK_MS = 1_000;

/** The way to make this ring's page ask before it closes; undefined if no person could answer. */
export function holdPageOf(ring: Tabring): (() => () => void) | undefined {
  const isSimulated = simulatedStorage(ring, 'is simulated', () => true) ?? false;
  const hasPerson = typeof document !== 'undefined' && !isSimulated && ring.role !== 'always-on';
  return hasPerson ? holdPage : undefined;
}

/** Returns a function that removes the listeners. With them, Firefox keeps a page out of its back/forward cache. */
function holdPage(): () => void {
  const ending = new AbortController();
  const { signal } = ending;
  let downloadMs = -Infinity;
  const onClick = (event: Event): void => {
    const link = event.composedPath().find(target => target instanceof HTMLAnchorElement);
    if (link && isDownload(link)) downloadMs = performance.now();
  };
  const onBeforeUnload = (event: BeforeUnloadEvent): void => {
    // The link of a download fires this event too, although the page stays.
    if (performance.now() - downloadMs > CLICK_MS) event.preventDefault();
    downloadMs = -Infinity;
  };
  addEventListener('click', onClick, { capture: true, signal });
  addEventListener('beforeunload', onBeforeUnload, { signal });
  return () => ending.abort();
}
