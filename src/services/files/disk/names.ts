/** The lock of the tab that serves a disk. */
export const SERVE_LOCK = 'serve';

/** The name of a browser's disk. Its Web Locks begin with this name and a slash. */
export function diskName(storagePrefix: string): string {
  return `${storagePrefix}files`;
}
