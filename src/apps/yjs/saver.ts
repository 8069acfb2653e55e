import * as Y from 'yjs';
import { beginWrite, holdEdits } from '../../kit/writes.ts';
import { outbox } from '../../services/collections/index.ts';
import { insertBatch, keepBatch, type Batch } from './backlog.ts';
import type { Space } from './space.ts';
import { merge } from './updates.ts';

/** The edits of this time become one row. */
const BATCH_MS = 200;

/** Batches get longer as the outbox fills, so that a slow line catches up. */
const BATCH_MS_PER_ACTION = 2;
const BATCH_MS_MAX = 5_000;

/** A hidden page may be discarded without another event. */
const LAST_EVENTS = ['beforeunload', 'pagehide', 'visibilitychange'];

interface OpenBatch {
  /** Stops waiting for further edits. */
  readonly cancel: () => void;
  /** Called when the batch is saved, or that has failed. */
  readonly end: () => void;
  /** Set once the batch is being saved. */
  saving?: Promise<void>;
}

/** Saves the edits of one `Y.Doc` in the outbox, in batches. An edit counts as an open write until it is saved. */
export class Saver {
  readonly #space: Space;
  readonly #name: string;
  readonly #doc: Y.Doc;
  readonly #stored: () => readonly Uint8Array[];
  /** Each removes a failed batch from local storage, once the next batch has its content. */
  readonly #failed: (() => void)[] = [];
  #edits: Uint8Array[] = [];
  #erasedBytes = 0;
  /** Whether the document may have content that is neither stored nor among the edits. */
  #isInDoubt = false;
  #isStopped = false;
  /** Set while a batch is open. */
  #batch: OpenBatch | undefined;
  #saved: Promise<unknown> = Promise.resolve();

  /** `stored` returns the updates that are known to be stored. */
  constructor(space: Space, name: string, doc: Y.Doc, stored: () => readonly Uint8Array[]) {
    this.#space = space;
    this.#name = name;
    this.#doc = doc;
    this.#stored = stored;
    if (doc.store.clients.size > 0) this.#saveLater();
  }

  add(update: Uint8Array): void {
    this.#edits.push(update);
    const { length } = outbox(this.#space.store).state.pending;
    this.#open(Math.min(BATCH_MS + length * BATCH_MS_PER_ACTION, BATCH_MS_MAX));
  }

  /** The next edit erases content of this size. */
  countErased(byteCount: number): void {
    this.#erasedBytes += byteCount;
  }

  /**
   * Called when rows have vanished. After a rejection or a merge of networks, other tabs could apply no edit that builds on them.
   * So the next batch also has what the remaining rows lack.
   */
  doubt(): void {
    this.#isInDoubt = true;
  }

  /** Saves the open batch now. */
  readonly flush = (): void => {
    const batch = this.#batch;
    if (!batch) return;
    this.#batch = undefined;
    batch.cancel();
    batch.saving = this.#save();
    const reported = batch.saving.catch((error: unknown) => {
      this.#space.environment.reportError(error);
      if (!this.#isStopped) this.#saveLater();
    });
    this.#saved = Promise.all([this.#saved, reported.finally(batch.end)]);
  };

  /** Resolves when the last edits are saved, or their failure is reported. */
  async stop(): Promise<void> {
    this.#isStopped = true;
    this.flush();
    await this.#saved;
  }

  #saveLater(): void {
    this.doubt();
    this.#open(BATCH_MS_MAX);
  }

  #open(delayMs: number): void {
    if (this.#batch) return;
    const cancelTimer = this.#space.environment.after(delayMs, this.flush);
    for (const type of LAST_EVENTS) globalThis.addEventListener?.(type, this.flush);
    this.#space.batches.set(this.flush, this.#name);
    const cancel = (): void => {
      cancelTimer();
      this.#space.batches.delete(this.flush);
      for (const type of LAST_EVENTS) globalThis.removeEventListener?.(type, this.flush);
    };

    const endWrite = beginWrite(this.#space.store);
    const release = holdEdits(this.#space.store, async () => {
      this.flush();
      await batch.saving;
    });
    const end = (): void => {
      release();
      endWrite();
    };

    const batch: OpenBatch = { cancel, end };
    this.#batch = batch;
  }

  async #save(): Promise<void> {
    const updates = this.#isInDoubt ? lackedBy(this.#stored(), this.#doc) : this.#edits;
    const erasedBytes = this.#erasedBytes;
    this.#edits = [];
    this.#erasedBytes = 0;
    this.#isInDoubt = false;
    for (const remove of this.#failed.splice(0)) remove();
    if (updates.length === 0) return;
    const batch: Batch = {
      document: this.#name,
      update: merge(updates),
      erasedBytes,
      ...(!this.#doc.gc && { keepsDeleted: true }),
    };
    const remove = keepBatch(this.#space, batch);
    try {
      await insertBatch(this.#space, batch);
      remove();
    } catch (error) {
      this.#failed.push(remove);
      this.doubt();
      throw error;
    }
  }
}

/** What the document has, and these updates do not. */
function lackedBy(stored: readonly Uint8Array[], doc: Y.Doc): Uint8Array[] {
  const copy = new Y.Doc({ gc: doc.gc });
  const lacked = [] as Uint8Array[];
  copy.transact(() => stored.forEach(update => Y.applyUpdate(copy, update)));
  copy.on('update', update => lacked.push(update));
  Y.applyUpdate(copy, Y.encodeStateAsUpdate(doc, Y.encodeStateVector(copy)));
  return lacked;
}
