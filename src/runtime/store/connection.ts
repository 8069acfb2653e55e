import { watchFreezing } from '../lifecycle/freezing.ts';
import { withinDeadline } from './deadline.ts';
import { runUnfrozen } from './unfrozen.ts';

/**
 * Whether the connection is closed, or has lost the browser's storage process. iOS does both to a page in the background,
 * and fires no `close` event.
 */
export function isDisconnected(error: unknown): boolean {
  if (!(error instanceof DOMException)) return false;
  const isLost = error.name === 'UnknownError' && /Connection .* lost/.test(error.message);
  return isLost || error.name === 'InvalidStateError';
}

/** Chromium aborts a transaction that has blocked another tab for a minute, as behind an open `prompt`. */
function isTimedOut(error: unknown): boolean {
  return error instanceof DOMException && error.name === 'TimeoutError';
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

/** A connection to a database that is opened on demand, and again after `close`. */
export class Connection<Database extends { close(): void }> {
  readonly #open: () => Promise<Database>;
  #opening: Promise<Database> | null = null;

  /** `open` must reject once the owner has ended, because it would create a deleted database again. */
  constructor(open: () => Promise<Database>) {
    this.#open = open;
    watchFreezing();
  }

  /**
   * See `reopening`. Calls begin in their order. `mayRepeat` tells whether work that has lost its connection has had no
   * effect. Work is one transaction, so it also runs once more after the browser has timed it out, and
   * after a freeze of the page has aborted it (`runUnfrozen`).
   */
  async use<T>(work: (database: Database) => Promise<T>, mayRepeat = () => true): Promise<T> {
    const opening = this.#connect();
    const reopen: Reopen<Database> = async (_, error) => {
      if (this.#opening === opening) this.close();
      if (!mayRepeat()) throw error;
      return this.#connect();
    };
    const run = (database: Database): Promise<T> =>
      runUnfrozen(database, work).catch((error: unknown) => {
        if (!isTimedOut(error)) throw error;
        return runUnfrozen(database, work);
      });
    return reopening(await opening, reopen, run);
  }

  close(): void {
    this.#opening?.then(database => database.close()).catch(() => {}); // It has never opened.
    this.#opening = null;
  }

  #connect(): Promise<Database> {
    // The opening waits behind a deletion of the database, and a suspended tab can block that.
    this.#opening ??= withinDeadline('opening a database', this.#open(), late => late.close());
    const opening = this.#opening;
    // The callers get the error, and the next one tries again.
    opening.catch(() => {
      if (this.#opening === opening) this.close();
    });
    return opening;
  }
}
