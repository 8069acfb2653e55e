import { openDB, type IDBPDatabase } from 'idb';
import type { Environment } from '../../../../../index.ts';
import { CollectionError } from '../../../model/errors.ts';
import type { Device, DiskTransaction } from './device.ts';
import { leftError, OutboxError } from './errors.ts';
import { isDisconnected } from '../../../../../kit/connection.ts';
import { heldLocks, waitForLock } from '../../../../../kit/locks.ts';

/** `Tabring.forget` knows this name and that of the database, and that the keys of pending actions begin with `action/`. */
const STORE = 'records';

/** A tab that holds the lock for this long may be suspended. A peer that finds it suspended frees the lock sooner. */
const STEAL_AFTER_MS = 45_000;

/** IndexedDB, a Web Lock and a broadcast channel, all of one name. */
export class PageDevice implements Device {
  readonly isDurable = true;
  readonly #name: string;
  readonly #environment: Environment;
  readonly #channel: BroadcastChannel;
  #database: Promise<IDBPDatabase> | undefined;
  /** Ends the current wait for the lock. */
  #patience: AbortController | undefined;
  #isClosed = false;

  constructor(name: string, environment: Environment) {
    this.#name = name;
    this.#environment = environment;
    this.#channel = new BroadcastChannel(name);
  }

  async transact<T>(
    mode: 'readonly' | 'readwrite',
    work: (tx: DiskTransaction) => Promise<T>,
  ): Promise<T> {
    if (this.#isClosed) throw leftError();
    try {
      return await this.#transact(mode, work);
    } catch (cause) {
      if (cause instanceof CollectionError || cause instanceof OutboxError) throw cause;
      if (cause instanceof DOMException && cause.name === 'QuotaExceededError') {
        throw new OutboxError('store-full', 'the storage quota is used up', { cause });
      }
      this.#disconnect(); // The next call opens the database again.
      throw new OutboxError('store-failed', `the outbox cannot be used: ${String(cause)}`, {
        cause,
      });
    }
  }

  async exclusively(work: () => Promise<void>): Promise<void> {
    const patience = (this.#patience = new AbortController());
    const cancel = this.#environment.after(STEAL_AFTER_MS, () => patience.abort());
    try {
      await waitForLock(navigator.locks, this.#name, { signal: patience.signal }, () => {
        cancel();
        return work();
      });
    } catch (error) {
      cancel();
      if (!patience.signal.aborted || this.#isClosed) throw error;
      await navigator.locks.request(this.#name, { steal: true }, work);
    }
  }

  async isAlone(): Promise<boolean> {
    const held = await heldLocks(navigator.locks);
    const own = held.find(({ name }) => name === this.#name)?.clientId;
    return !!own && held.every(one => one.clientId === own || !one.name?.startsWith('tabring'));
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
    this.#patience?.abort();
    this.#disconnect();
  }

  /** Tries once more if the connection was closed without an event, unless the transaction may have been committed. */
  async #transact<T>(
    mode: 'readonly' | 'readwrite',
    work: (tx: DiskTransaction) => Promise<T>,
  ): Promise<T> {
    const opening = this.#open();
    let isIssued = false;
    try {
      return await transact(await opening, mode, async tx => {
        const result = await work(tx);
        isIssued = mode === 'readwrite';
        return result;
      });
    } catch (error) {
      if (isIssued || this.#isClosed || !isDisconnected(error)) throw error;
      if (this.#database === opening) this.#disconnect();
      return transact(await this.#open(), mode, work);
    }
  }

  #open(): Promise<IDBPDatabase> {
    this.#database ??= openDB(this.#name, 1, {
      upgrade: database => void database.createObjectStore(STORE),
      blocking: () => this.#disconnect(),
      terminated: () => this.#disconnect(),
    });
    return this.#database;
  }

  #disconnect(): void {
    this.#database?.then(database => database.close()).catch(() => {}); // It was never open.
    this.#database = undefined;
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
