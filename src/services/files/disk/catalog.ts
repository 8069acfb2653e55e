import { openDB, type DBSchema, type IDBPDatabase } from 'idb';
import * as v from 'valibot';
import type { DiskFile } from './disk.ts';
import { Connection } from '../../../kit/connection.ts';
import { inMicrotask } from '../../../kit/microtask.ts';

/** The state of a file, and the name of its blob. A file of at most one piece has no blob. */
export interface Entry extends DiskFile {
  readonly blob: string | null;
}

/** What is stored with a new state of a file. */
export interface Contents {
  readonly manifest?: Uint8Array;
  /** The only piece of a file without a blob. */
  readonly piece?: Uint8Array | undefined;
}

export interface ChangeOptions extends Contents {
  readonly isDurable?: boolean;
  /** Nothing changes unless this is still the file's count of passes. See `Passes`. */
  readonly passCount?: number;
}

/** The entry of a file before and after a change. */
export interface Change {
  readonly former: Entry | undefined;
  readonly entry: Entry | undefined;
}

interface Schema extends DBSchema {
  entries: { key: string; value: unknown; indexes: { blob: string } };
  manifests: { key: string; value: Uint8Array };
  pieces: { key: string; value: Uint8Array };
  facts: { key: 'id' | 'note' | `passes/${string}`; value: unknown };
}

type Database = IDBPDatabase<Schema>;

const FILE_STORES = ['entries', 'manifests', 'pieces'] as const;
const STORES = [...FILE_STORES, 'facts'] as const;

const COUNT = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const ENTRY = v.object({
  id: v.string(),
  size: COUNT,
  retention: v.picklist(['cache', 'kept']),
  bitmap: v.instance(Uint8Array),
  missing: COUNT,
  usedAtMs: v.number(),
  blob: v.nullable(v.string()),
});

/** A damaged entry counts as absent, so that its file is fetched anew. */
function entryOf(stored: unknown): Entry | undefined {
  return v.is(ENTRY, stored) ? stored : undefined;
}

function countOf(stored: unknown): number {
  return v.is(COUNT, stored) ? stored : 0;
}

/** The files of a disk in IndexedDB, with a copy of their entries in memory that follows the changes of all tabs. */
export class Catalog {
  readonly entries = new Map<string, Entry>();
  /** The total size of the entries of each retention. */
  readonly bytes = { cache: 0, kept: 0 };
  /** Called with the id of each entry that has changed. */
  readonly listeners = new Set<(id: string) => void>();
  readonly #connection: Connection<Database>;
  readonly #channel: BroadcastChannel;
  /** Transactions take effect in the order of their creation, but their results may arrive in another. */
  #lastTurn = 0;
  #runningCount = 0;
  readonly #appliedTurns = new Map<string, number>();
  #hasOpened = false;
  #isClosed = false;

  /** `onLost` is called when the database is deleted: by `Tabring.forget`, the user or the browser. */
  constructor(name: string, onLost: () => void, onError: (error: unknown) => void) {
    this.#connection = new Connection(() => this.#open(name, onLost));
    this.#channel = new BroadcastChannel(`${name}/changed`);
    this.#channel.onmessage = ({ data: id }: MessageEvent<string>) => {
      this.refresh(id).catch((error: unknown) => {
        if (!this.#isClosed) onError(error);
      });
    };
  }

  /** Reads all entries. Resolves to the disk's id, which is `newId` for a new disk. */
  async load(newId: string): Promise<string> {
    const [id] = await this.#connection.use(database => {
      const { store, done } = database.transaction('facts', 'readwrite', { durability: 'strict' });
      const identify = async (): Promise<string> => {
        const stored = await store.get('id');
        if (typeof stored === 'string') return stored;
        await store.put(newId, 'id');
        return newId;
      };
      return Promise.all([identify(), done]);
    });
    await this.#inTurn(async apply => {
      const stored = await this.#connection.use(database => database.getAll('entries'));
      for (const entry of stored.map(entryOf)) if (entry) apply(entry.id, entry);
    });
    return id;
  }

  /** Reads an entry again. */
  refresh(id: string): Promise<Entry | undefined> {
    return this.#inTurn(async apply => {
      const entry = entryOf(await this.#connection.use(database => database.get('entries', id)));
      apply(id, entry);
      return entry;
    });
  }

  /**
   * Replaces an entry atomically. `update` returns undefined to delete the file, and its argument to change nothing.
   * A durable change is on the disk when the call resolves.
   */
  change(
    id: string,
    update: (former: Entry | undefined) => Entry | undefined,
    { manifest, piece, isDurable = false, passCount }: ChangeOptions = {},
  ): Promise<Change> {
    let mayHaveCommitted = false;
    const transact = (database: Database): Promise<[Change, void]> => {
      const tx = database.transaction(STORES, 'readwrite', {
        durability: isDurable ? 'strict' : 'relaxed',
      });
      const write = async (): Promise<Change> => {
        const former = entryOf(await tx.objectStore('entries').get(id));
        const isPassed =
          passCount !== undefined &&
          passCount !== countOf(await tx.objectStore('facts').get(`passes/${id}`));
        const entry = isPassed ? former : update(former);
        if (entry === former) return { former, entry };
        mayHaveCommitted = true;
        await Promise.all(
          entry === undefined
            ? FILE_STORES.map(store => tx.objectStore(store).delete(id))
            : [
                tx.objectStore('entries').put(entry, id),
                manifest && tx.objectStore('manifests').put(manifest, id),
                piece && tx.objectStore('pieces').put(piece, id),
              ].filter(request => request !== undefined),
        );
        return { former, entry };
      };
      // The requests of an aborted transaction do not name the cause.
      return Promise.all([write(), tx.done]).catch((error: unknown) => {
        throw tx.error ?? error;
      });
    };
    return this.#inTurn(async apply => {
      const [change] = await this.#connection.use(transact, () => !mayHaveCommitted);
      apply(id, change.entry);
      if (change.entry !== change.former && !this.#isClosed) this.#channel.postMessage(id);
      return change;
    });
  }

  /** A file's manifest, or its only piece; null if it is not stored. */
  async contents(
    store: 'manifests' | 'pieces',
    id: string,
  ): Promise<Uint8Array<ArrayBuffer> | null> {
    const bytes = await this.#connection.use(database => database.get(store, id));
    return bytes instanceof Uint8Array ? (bytes as Uint8Array<ArrayBuffer>) : null;
  }

  async hasBlob(name: string): Promise<boolean> {
    const found = this.#connection.use(database => database.getFromIndex('entries', 'blob', name));
    return entryOf(await found) !== undefined;
  }

  /** Grows whenever a tab begins or ends to work on the file without its lock. */
  async passCount(id: string): Promise<number> {
    return countOf(await this.#connection.use(database => database.get('facts', `passes/${id}`)));
  }

  async countPass(id: string): Promise<void> {
    await this.#connection.use(database => {
      const { store, done } = database.transaction('facts', 'readwrite');
      const key = `passes/${id}` as const;
      const raised = store.get(key).then(count => store.put(countOf(count) + 1, key));
      return Promise.all([raised, done]);
    });
  }

  readNote(): Promise<unknown> {
    return this.#connection.use(database => database.get('facts', 'note'));
  }

  async writeNote(value: unknown): Promise<void> {
    await this.#connection.use(database => database.put('facts', value, 'note'));
  }

  close(): void {
    this.#isClosed = true;
    this.#channel.close();
    this.#connection.close();
  }

  async #open(name: string, onLost: () => void): Promise<Database> {
    if (this.#isClosed) throw new DOMException('the catalog is closed', 'InvalidStateError');
    const database = await openDB<Schema>(name, 1, {
      upgrade: (created, _before, _version, tx) => {
        // A connection that was closed silently has not heard of the deletion.
        if (this.#hasOpened) {
          tx.done.catch(() => {}); // The opening rejects too.
          tx.abort();
          return onLost();
        }
        created.createObjectStore('entries').createIndex('blob', 'blob');
        for (const store of ['manifests', 'pieces', 'facts'] as const) {
          created.createObjectStore(store);
        }
      },
      blocking: onLost,
      terminated: onLost,
    });
    this.#hasOpened = true;
    return database;
  }

  /** `work` must ask for its transaction before its first `await`. */
  async #inTurn<T>(
    work: (apply: (id: string, entry: Entry | undefined) => void) => Promise<T>,
  ): Promise<T> {
    const turn = ++this.#lastTurn;
    this.#runningCount++;
    try {
      return await work((id, entry) => {
        if (turn < (this.#appliedTurns.get(id) ?? 0)) return;
        this.#appliedTurns.set(id, turn);
        this.#set(id, entry);
      });
    } finally {
      if (--this.#runningCount === 0) this.#appliedTurns.clear();
    }
  }

  #set(id: string, entry: Entry | undefined): void {
    const former = this.entries.get(id);
    if (former) this.bytes[former.retention] -= former.size;
    if (entry) this.bytes[entry.retention] += entry.size;
    if (entry) this.entries.set(id, entry);
    else this.entries.delete(id);
    if (this.listeners.size === 0 || isSameState(former, entry)) return;
    inMicrotask(() => {
      for (const listener of [...this.listeners]) listener(id);
    });
  }
}

/** The time of use does not count. */
function isSameState(a: Entry | undefined, b: Entry | undefined): boolean {
  if (!a || !b) return a === b;
  return a.retention === b.retention && a.bitmap.every((byte, i) => byte === b.bitmap[i]);
}
