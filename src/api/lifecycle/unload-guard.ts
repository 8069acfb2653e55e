/* Makes the browser ask before it unloads a page that would lose data. All rings and clients of a page share it. */

/** A link starts its navigation within this time after the click. */
const CLICK_MS = 1_000;

/** Recognize links that start a download. These fire `beforeunload` too, although the page stays. */
export const downloadTests = new Set<(link: HTMLAnchorElement) => boolean>();

const holds = new Set<{ readonly isDue: () => boolean }>();
let downloadMs = -Infinity;

/** Makes the page ask whenever `isDue` is true, until the returned function is called. */
export function guardUnload(isDue: () => boolean = () => true): () => void {
  const hold = { isDue };
  // Only for this time: with a listener, Firefox keeps a page out of its back/forward cache.
  if (holds.add(hold).size === 1) {
    globalThis.addEventListener?.('click', onClick, true);
    globalThis.addEventListener?.('beforeunload', onBeforeUnload);
  }
  return () => {
    if (!holds.delete(hold) || holds.size > 0) return;
    globalThis.removeEventListener?.('click', onClick, true);
    globalThis.removeEventListener?.('beforeunload', onBeforeUnload);
  };
}

function onClick(event: Event): void {
  const link = event.composedPath().find(target => target instanceof HTMLAnchorElement);
  if (link && [...downloadTests].some(test => test(link))) downloadMs = performance.now();
}

function onBeforeUnload(event: Event): void {
  const isDownload = performance.now() - downloadMs <= CLICK_MS;
  downloadMs = -Infinity;
  if (!isDownload && [...holds].some(({ isDue }) => isDue())) event.preventDefault();
}
