import type { Tabring } from 'tabring';

/** The time of the build; undefined when the sources are served. */
export const version = import.meta.env['VITE_BUILT_AT'] as string | undefined;

const RELOADED_FOR = 'reloaded-for';

/** Reloads the page when most tabs run a later build, as soon as it is hidden. */
export function followVersions(ring: Tabring): void {
  ring.on('outdated', ({ version: later }) => {
    // Only once for each version: a cache may serve the old page again.
    if (sessionStorage.getItem(RELOADED_FOR) === later) return;
    sessionStorage.setItem(RELOADED_FOR, later);
    if (document.hidden) return location.reload();
    document.addEventListener('visibilitychange', () => location.reload(), { once: true });
  });
}
