/**
 * Whether the connection is closed, or has lost the browser's storage process. iOS does both to a page in the background,
 * and fires no `close` event.
 */
export function isDisconnected(error: unknown): boolean {
  if (!(error instanceof DOMException)) return false;
  const isLost = error.name === 'UnknownError' && /Connection .* lost/.test(error.message);
  return isLost || error.name === 'InvalidStateError';
}

/** Replaces a connection that has failed with this error. Rejects with the error if it cannot, or need not. */
export type Reopen<Database> = (closed: Database, error: unknown) => Promise<Database>;

/** Runs `work` once more with a new connection if the first is closed. It must have had no effect then. */
export async function reopening<Database, T>(
  database: Database,
  reopen: Reopen<Database> | undefined,
  work: (database: Database) => Promise<T>,
): Promise<T> {
  try {
    return await work(database);
  } catch (error) {
    if (!reopen || !isDisconnected(error)) throw error;
    return work(await reopen(database, error));
  }
}
