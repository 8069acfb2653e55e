import { openDB } from 'idb';
import * as v from 'valibot';
import { tryStorage } from '../web-storage.ts';
import { storagePrefixOf } from './layer-storage.ts';

/*
 * What the core knows of offline collections: a mark in local storage, which lets `join` resolve without the network,
 * and where their database has the pending actions and the saved files, which `forget` asks for.
 */

const markSchema = v.object({ id: v.string(), isContinuation: v.boolean() });

/** The lineage that this browser was last in. */
export type OfflineMark = v.InferOutput<typeof markSchema>;

/** The name of the database, and the key of the mark. */
export function offlineNameOf(network: string): string {
  return `${storagePrefixOf(network)}offline`;
}

/** Null if the mark is missing or damaged, or storage is blocked: `join` then waits for the ring. */
export function readOfflineMark(network: string): OfflineMark | null {
  const read = (): string => localStorage.getItem(offlineNameOf(network)) ?? '';
  return tryStorage(() => v.parse(markSchema, JSON.parse(read()), { abortEarly: true }));
}

export function writeOfflineMark(network: string, { id, isContinuation }: OfflineMark): void {
  const text = JSON.stringify({ id, isContinuation });
  tryStorage(() => localStorage.setItem(offlineNameOf(network), text));
}

/** The user has withdrawn such an action, so its loss needs no warning. */
const cancelledSchema = v.object({ failure: v.object({ code: v.literal('cancelled') }) });

/** An `add` that was made offline. Only this database has its file. */
const owedSchema = v.object({ state: v.literal('owed') });

/** What the database has, and the network lacks. */
export interface OutboxCounts {
  /** The actions in the outbox, with those that wait for a file. */
  readonly pending: number;
  /** The listed rejections. */
  readonly rejected: number;
  readonly files: number;
}

export const EMPTY_OUTBOX: OutboxCounts = { pending: 0, rejected: 0, files: 0 };

export async function countOutbox(network: string): Promise<OutboxCounts> {
  const name = offlineNameOf(network);
  // Opening a database creates it, which a full disk refuses. Some browsers cannot list theirs.
  const isListed = (await indexedDB.databases?.())?.some(database => database.name === name);
  if (!(isListed ?? readOfflineMark(network))) return EMPTY_OUTBOX;
  const database = await openDB(name, undefined, {
    upgrade: created => void created.createObjectStore('records'),
  });
  try {
    // In one transaction, because an action moves from one list to the other.
    const { store } = database.transaction('records');
    const rangeOf = (list: string): IDBKeyRange => IDBKeyRange.bound(`${list}/`, `${list}0`);
    const [queued, waiting, rejected, holds] = await Promise.all([
      store.count(rangeOf('action')),
      store.count(rangeOf('waiting')),
      store.getAll(rangeOf('rejected')),
      store.getAll(rangeOf('hold')),
    ]);

    return {
      pending: queued + waiting,
      rejected: rejected.filter(record => !v.is(cancelledSchema, record)).length,
      files: holds.filter(record => v.is(owedSchema, record)).length,
    };
  } finally {
    database.close();
  }
}
