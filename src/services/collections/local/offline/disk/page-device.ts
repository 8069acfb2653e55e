import { openDB, type IDBPDatabase } from 'idb';
import type { Environment } from '../../../../../index.ts';
import { CollectionError } from '../../../model/errors.ts';
import type { Device, DiskTransaction } from './device.ts';
import { leftError, OutboxError } from './errors.ts';
import { Connection } from '../../../../../kit/connection.ts';
import { WatchedLock } from '../../../../../kit/watched-lock.ts';

/** `Tabring.forget` and a client's `forget` know this name, that of the database, and how the keys of actions begin. */
const STORE = 'records';

/** IndexedDB, a Web Lock and a broadcast channel, all of one name. */
export class PageDevice implements Device {
  readonly isDurable = true;
  readonly #name: string;
  /** Taking it from a tab that still runs costs only a round: each write of the outbox checks what the tab has read. */
  readonly #lock: WatchedLock;
  readonly #channel: BroadcastChannel;
  readonly #connection = new Connection(() => this.#open());
  #isClosed = false;

  constructor(name: string, environment: Environment) {
    this.#name = name;
    this.#lock = new WatchedLock(name, environment);
    this.#channel = new BroadcastChannel(name);
  }

  async transact<T>(
    mode: 'readonly' | 'readwrite',
    work: (tx: DiskTransaction) => Promise<T>,
  ): Promise<T> {
    if (this.#isClosed) throw leftError();
    let mayHaveCommitted = false;
    const issue = async (tx: DiskTransaction): Promise<T> => {
      const result = await work(tx);
      mayHaveCommitted = mode === 'readwrite';
      return result;
    };
    try {
      return await this.#connection.use(
        database => transact(database, mode, issue),
        () => !mayHaveCommitted,
      );
    } catch (cause) {
      if (cause instanceof CollectionError || cause instanceof OutboxError) throw cause;
      if (cause instanceof DOMException && cause.name === 'QuotaExceededError') {
        throw new OutboxError('store-full', 'the storage quota is used up', { cause });
      }
      this.#connection.close(); // The next call opens the database again.
      throw new OutboxError('store-failed', `the outbox cannot be used: ${String(cause)}`, {
        cause,
      });
    }
  }

  exclusively(work: () => Promise<void>): Promise<void> {
    return this.#lock.runOrTake(work);
  }

  announce(): void {
    if (!this.#isClosed) this.#channel.postMessage(null);
  }

  listen(listener: () => void): void {
    this.#channel.onmessage = listener;
  }

  close(): void {
    this.#isClosed = true;
    this.#channel.close();
    this.#lock.close();
    this.#connection.close();
  }

  async #open(): Promise<IDBPDatabase> {
    if (this.#isClosed) throw leftError();
    return openDB(this.#name, 1, {
      upgrade: database => void database.createObjectStore(STORE),
      blocking: () => this.#connection.close(),
      terminated: () => this.#connection.close(),
    });
  }
}

async function transact<T>(
  database: IDBPDatabase,
  mode: 'readonly' | 'readwrite',
  work: (tx: DiskTransaction) => Promise<T>,
): Promise<T> {
  const tx = database.transaction(STORE, mode, { durability: 'strict' });
  tx.done.catch(() => {}); // Awaited below, unless `work` has failed.
  // A write that fails aborts the transaction, which reports it.
  const write = (request: Promise<unknown> | undefined): void => void request?.catch(() => {});
  try {
    const result = await work({
      get: key => tx.store.get(key),
      list: (from, to) => tx.store.getAll(IDBKeyRange.bound(from, to, false, true)),
      keys: async (from, to) =>
        (await tx.store.getAllKeys(IDBKeyRange.bound(from, to, false, true))) as string[],
      put: (key, value) => write(tx.store.put?.(value, key)),
      delete: key => write(tx.store.delete?.(key)),
    });
    await tx.done;
    return result;
  } catch (error) {
    const cause = tx.error ?? error;
    try {
      tx.abort();
    } catch {
      // It has ended already.
    }
    throw cause;
  }
}
