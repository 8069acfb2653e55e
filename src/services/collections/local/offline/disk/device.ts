import type { PartitionStore } from '../../../support/store.ts';

/** An atomic access to records. Nothing but its own calls may be awaited while it is open. */
export interface DiskTransaction {
  get(key: string): Promise<unknown>;
  /** The values from `from` to below `to`, in the order of their keys. */
  list(from: string, to: string): Promise<unknown[]>;
  /** The keys of these values. */
  keys(from: string, to: string): Promise<string[]>;
  put(key: string, value: unknown): void;
  delete(key: string): void;
}

/** What the tabs of one browser share: a disk, a lock and a channel. */
export interface Device {
  readonly isDurable: boolean;
  /** A write is durable when this resolves. Rejects with `store-full` or `store-failed`, and has then written nothing. */
  transact<T>(
    mode: 'readonly' | 'readwrite',
    work: (tx: DiskTransaction) => Promise<T>,
  ): Promise<T>;
  /** Runs `work` while no other tab does. Rejects if a tab takes the lock away because `work` takes too long. */
  exclusively(work: () => Promise<void>): Promise<void>;
  /** Tells the other tabs that the disk has changed. */
  announce(): void;
  /** Sets the listener for the announcements of other tabs. */
  listen(listener: () => void): void;
  /** Also ends a wait for the lock. */
  close(): void;
}

/** Devices that replace the browser's, for simulations of several tabs in one browser, and of disk faults. */
export const devices = new WeakMap<PartitionStore, Device>();
