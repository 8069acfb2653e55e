/** The browser's Web Locks; null on insecure pages, and where they are disabled. */
export function pageLocks(): LockManager | null {
  return globalThis.navigator?.locks ?? null;
}

/** The locks that pages of this origin hold; none if the browser does not list them. */
export async function heldLocks(locks: LockManager | null): Promise<LockInfo[]> {
  try {
    return (await locks?.query())?.held ?? [];
  } catch {
    return [];
  }
}
