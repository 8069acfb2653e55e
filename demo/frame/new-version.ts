import type { Tabring } from 'tabring';

/** The time of the build; undefined when the sources are served. */
export const version = import.meta.env['VITE_BUILT_AT'] as string | undefined;

/** Reloads the page when a later build has joined, as soon as it is hidden. */
export function followVersions(ring: Tabring): void {
  ring.on('outdated', () => {
    if (document.hidden) return location.reload();
    document.addEventListener('visibilitychange', () => location.reload(), { once: true });
  });
}
