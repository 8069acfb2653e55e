/** Uses local or session storage. Null if that throws: browsers may block the storage, and it may be full. */
export function tryStorage<T>(use: () => T): T | null {
  try {
    return use();
  } catch {
    return null;
  }
}
