import { unwrap } from 'idb';
import { TabringError } from '../../core/kernel/errors.ts';
import type { Durability, PeerId } from '../../core/kernel/machine.ts';
import { reopening, type Reopen } from './connection.ts';
import { commitEarly } from './early-commit.ts';
import type { Journal, StoreRequest } from './journal.ts';
import { FLUSH_KEY, incarnationOf, nameOf, SELF_KEY, type PeerDatabase } from './peer-database.ts';
import { supersededError } from './peer-store.ts';
import { readNow } from './read-records.ts';
import type { SealedChange } from './sealed-record.ts';

/** Browsers keep larger values as blobs, which the page may still have to deliver. */
const AT_ONCE_BYTES_MAX = 32 * 1024;

/**
 * For this long after an opener last owned the store, the next journal number fences its writes. Later a new opener may
 * have deleted that record from the journal, so the incarnation is read again. A page that takes a store from a live
 * page writes nothing for longer than this.
 */
const FENCED_MS = 1_000;

/** Changes that are written in one transaction, and the opener of the store that writes them. */
export type Group = {
  readonly database: PeerDatabase;
  readonly peer: PeerId;
  readonly incarnation: number;
  readonly journal: Journal;
  readonly changes: readonly SealedChange[];
  readonly durability: Durability;
  /** The requests that resize the store's reserve. */
  readonly reserve?: readonly StoreRequest[];
  /** Something must be written even if there are no changes: otherwise browsers flush nothing. */
  readonly isFlush?: boolean;
  /** When this opener last owned the store for certain, by `Date.now()`; unknown if missing. */
  readonly ownedAtMs?: number;
  readonly reopen?: Reopen<PeerDatabase>;
};

/** Functions that abort the writes of this page, of all stores, that cannot end without the page. */
const interruptions = new Set<() => void>();

/**
 * Aborts the writes under way that need this page, which is about to be frozen: an open transaction would be frozen
 * with it, and block the page that takes over the store. None of these writes has been reported as durable yet.
 */
export function interruptWrites(): void {
  for (const interrupt of interruptions) interrupt();
}

/** Reads the incarnation of the store's latest opener. */
export async function readIncarnation(
  database: PeerDatabase,
  peer: PeerId,
): Promise<number | null> {
  const [[, self] = []] = await readNow(database, 'self', [SELF_KEY]);
  return incarnationOf(self, peer);
}

/** Writes all changes in one transaction, or none if this opener no longer owns the store. */
export async function writeGroup(group: Group): Promise<void> {
  if (group.reserve || isRecent(group.ownedAtMs)) return transact(group);
  // A check inside the write would need the page, so a page that is suspended there would block its store.
  const ownedAtMs = Date.now();
  let isInterrupted = false;
  const interrupt = (): void => void (isInterrupted = true);
  interruptions.add(interrupt);
  const incarnation = await reopening(group.database, group.reopen, database =>
    readIncarnation(database, group.peer),
  ).finally(() => interruptions.delete(interrupt));
  if (isInterrupted) throw interruptedError();
  if (incarnation !== group.incarnation) throw supersededError();
  return transact({ ...group, ownedAtMs });
}

/** Only a transaction that could not begin is tried again: any other may have been committed. */
function transact(group: Group): Promise<void> {
  const requests = [...group.journal.write(group.changes), ...(group.reserve ?? [])];
  // All transactions share the table `self`, so they run one after the other; each further table costs some time.
  const tables = [...new Set(['self', ...requests.map(({ table }) => table)])];
  const begin = (database: PeerDatabase): IDBTransaction =>
    unwrap(database).transaction(tables, 'readwrite', { durability: group.durability });
  try {
    return run(begin(group.database), requests, group);
  } catch (error) {
    if (!group.reopen) throw error;
    return group.reopen(group.database, error).then(again => run(begin(again), requests, group));
  }
}

/**
 * Uses plain requests: every commit waits for this at each owner, and a promise for each request would cost more than
 * its record.
 */
function run(
  transaction: IDBTransaction,
  requests: readonly StoreRequest[],
  group: Group,
): Promise<void> {
  return new Promise((resolve, reject) => {
    const { peer, incarnation, isFlush = false } = group;
    /** The first reason; an abort makes all other requests fail, too. */
    let failure: unknown = null;
    const abort = (reason: unknown): void => {
      failure ??= reason;
      abortIfRunning(transaction);
    };
    const interrupt = (): void => abort(interruptedError());
    transaction.onerror = ({ target }) => {
      const { error } = target as IDBRequest;
      // Only the journal's numbers can be taken.
      if (nameOf(error) === 'ConstraintError') failure ??= supersededError();
      else if (nameOf(error) !== 'AbortError') failure ??= error;
    };
    transaction.oncomplete = transaction.onabort = ({ type }) => {
      interruptions.delete(interrupt);
      if (type === 'complete' && failure === null) resolve();
      else reject(failure ?? transaction.error ?? new DOMException('aborted', 'AbortError'));
    };
    try {
      for (const request of requests) issue(request, transaction.objectStore(request.table));
      // The clock is read after the requests are issued: the page may be suspended at any point before.
      const isFenced = requests.length > 0 && isRecent(group.ownedAtMs);
      if (!isFenced) {
        const reading = transaction.objectStore('self').get(SELF_KEY);
        reading.onsuccess = () => {
          if (incarnationOf(reading.result, peer) !== incarnation) abort(supersededError());
        };
      }
      if (isFlush && requests.length === 0) transaction.objectStore('self').put(null, FLUSH_KEY);
      const needsPage = !isFenced || !requests.every(isSmall);
      if (needsPage || !commitEarly(transaction, requests.length)) interruptions.add(interrupt);
    } catch (error) {
      abort(error);
    }
  });
}

/** Whether the journal still fences an opener that owned the store at this time, by `Date.now()`. */
export function isRecent(ownedAtMs = 0): boolean {
  return Math.abs(Date.now() - ownedAtMs) < FENCED_MS;
}

function interruptedError(): TabringError {
  return new TabringError('store-failed', 'the page is about to be frozen or unloaded');
}

function isSmall(request: StoreRequest): boolean {
  return !('value' in request) || request.value.length <= AT_ONCE_BYTES_MAX;
}

function issue(request: StoreRequest, records: IDBObjectStore): void {
  if (request.type === 'add') records.add(request.value, request.key);
  else if (request.type === 'put') records.put(request.value, request.key);
  else if (request.type === 'delete') records.delete(request.key);
  else records.delete(IDBKeyRange.bound(request.from, request.upTo));
}

function abortIfRunning(transaction: IDBTransaction): void {
  try {
    transaction.abort();
  } catch {
    // The transaction is ending already, and reports how.
  }
}
