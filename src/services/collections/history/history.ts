import type { Environment, Tabring } from '../../../index.ts';
import { closing, Resource, type Closing } from '../../../kit/closing.ts';
import { codeOf } from '../../../kit/errors.ts';
import { guarded } from '../../../kit/listeners.ts';
import { onLogout } from '../../../kit/logout.ts';
import { outboxFlushes } from '../../../kit/outboxes.ts';
import {
  asService,
  guardCall,
  guardObserver,
  reportOutsideWrite,
} from '../../../kit/transactions.ts';
import {
  waitOf,
  withSignals,
  withTimeout,
  type Wait,
  type WaitOptions,
} from '../../../kit/waiting.ts';
import { trackWrite } from '../../../kit/writes.ts';
import { revisers } from '../local/offline/outbox/revisers.ts';
import { remoteOf } from '../local/remote.ts';
import { checks, CollectionError, invalid } from '../model/errors.ts';
import { contexts, type RowContext } from '../support/backend.ts';
import { environmentOf } from '../support/environment.ts';
import { historians } from '../support/row-changes.ts';
import { leftSignal, pagesOf, type StoreTransaction } from '../support/store.ts';
import { readDropped } from './dropped.ts';
import * as entries from './entries.ts';
import type { Row } from './entries.ts';
import { follow } from './follow.ts';
import { listNewest, readEntry } from './listing.ts';
import { Recorder } from './recorder.ts';
import { Revert } from './revert.ts';
import type {
  HistoryChange,
  HistoryEntry,
  HistoryObserveOptions,
  HistoryOptions,
  HistoryPage,
  HistoryPageOptions,
  HistoryRow,
} from './types.ts';

const DAY_MS = 86_400_000;
const KEEP_DAYS = 90;
const SIZE = 50;
const SIZE_MAX = 100_000;

const OUTBOX_MS = 30_000;

/** So many entries of a row are erased in one transaction. Each may be rewritten with 1 MiB. */
const ERASED_COUNT = 3;

/**
 * Opens the history of a ring. From now on, each commit of this page that changes these collections also writes an entry.
 * Open it together with the collections, so that it has the edits that the outbox sends at the start.
 * With `history<ChangeOf<{ bills: typeof bills }>>(…)`, the changes have the types of your rows.
 *
 * @throws CollectionError `invalid-argument`; for a client, `unsupported`.
 */
export function history<Change extends HistoryChange = HistoryChange>(
  ring: Tabring,
  options: HistoryOptions,
): History<Change> {
  return new History<Change>(ring, options);
}

/** Who has changed which rows, and a way to take an edit back. Created by `history`. */
export class History<Change extends HistoryChange = HistoryChange> extends Resource {
  readonly #ring: Tabring;
  readonly #environment: Environment;
  /** Any of its collections. It leads to all others. */
  readonly #context: RowContext;
  readonly #recorder: Recorder;
  readonly #release: () => void;
  readonly #closed = new AbortController();

  constructor(ring: Tabring, options: HistoryOptions) {
    super();
    const remote = remoteOf(ring);
    if (remote) throw remote.needsRing('the history');
    this.#ring = checks.ring(ring);
    const { of, author, keepDays = KEEP_DAYS } = checks.object('options', options);
    const recorded = checkCollections(ring, of);
    if (author !== undefined && typeof author !== 'string' && typeof author !== 'function') {
      throw checks.refusal('author', 'a string or a function', author);
    }
    if (typeof keepDays !== 'number' || !(keepDays > 0)) {
      throw checks.refusal('keepDays', 'a number above 0', keepDays);
    }
    const environment = environmentOf(ring, options);
    this.#environment = environment;
    const shared = historians.get(ring) as Recorder | undefined;
    if (shared && shared.keepMs !== keepDays * DAY_MS) {
      throw invalid(`the history is open with keepDays ${shared.keepMs / DAY_MS}, got ${keepDays}`);
    }
    this.#context = recorded[0];
    this.#recorder = shared ?? new Recorder(ring, keepDays * DAY_MS);
    const names = new Set(recorded.map(({ name }) => name));
    this.#release = this.#recorder.add({ names, author, environment });
  }

  /**
   * Reads the newest entries, or those after a cursor. It needs the network: the history has no offline copy. The first page
   * waits for this browser's pending edits.
   */
  page(options: HistoryPageOptions = {}): Promise<HistoryPage<Change>> {
    return guardCall({ store: this.#ring }, () => this.#readPage(options));
  }

  async #readPage(options: HistoryPageOptions): Promise<HistoryPage<Change>> {
    const call = this.#checkCall(options);
    const { row, size } = checkSelection(options);
    const { after } = options;
    if (after === null) return { entries: [], end: null };
    if (after !== undefined) checkId('after', 'the end of a page', after);
    if (after === undefined) await this.#afterOutbox(call);

    const [{ found, nextId }, dropped] = await Promise.all([
      listNewest(this.#ring, { prefix: entries.prefixOf(row), after, size }, call),
      readDropped(this.#ring, call),
    ]);
    const read = await Promise.all(
      Array.from(found, one => readEntry(this.#ring, one, { row, isWhole: true }, call)),
    );
    const end = nextId === null ? null : ([...found.keys()].at(-1) ?? null);
    return {
      entries: read.filter(entry => entry !== null) as HistoryEntry<Change>[],
      end,
      ...dropped,
    };
  }

  /**
   * Calls back with the first page once it can be read, and again when it changes. Of an import, or of an entry above
   * 4 KiB, it may have only the first rows, with shortened values. After `Tabring.forget`, its own `onError` gets
   * `forgotten`. Returns an unsubscribe function.
   */
  observe(
    observer: (page: HistoryPage<Change>) => void,
    options: HistoryObserveOptions = {},
  ): () => void {
    checks.type('observer', observer, 'function');
    const store = this.#ring;
    const selection = checkSelection(checks.object('options', options));
    const environment = options.onError ? environmentOf(store, options) : this.#environment;
    const stopped = new AbortController();
    const ends = [stopped.signal, this.#closed.signal, leftSignal(store)];
    const tell = guardObserver(
      { store },
      guarded(environment, observer as (page: HistoryPage) => void),
      () => !ends.some(end => end?.aborted),
    );
    void withSignals(ends, signal => follow({ store, environment, signal, ...selection }, tell));
    const stopLogout = onLogout(store, error => {
      if (options.onError) environment.reportError(error);
    });
    return () => {
      stopLogout();
      stopped.abort();
    };
  }

  /**
   * Takes an entry back in one transaction, which gets an entry too. Later edits of other fields stay. Resolves to false
   * if the rows are as before the entry already.
   *
   * It changes nothing if it rejects: with a `RevertError` if it would overwrite a later edit or break a constraint, with
   * `irreversible` unless the entry `canRevert`, with `not-found` if the entry is gone, and with `unreachable` if this
   * page is offline.
   *
   * Only an import that is too large for one transaction takes several. If that fails part way, call it again for the
   * rest. `timeoutMs` then applies to each transaction.
   */
  async revert(id: string, options: WaitOptions = {}): Promise<boolean> {
    reportOutsideWrite('history.revert');
    const call = this.#checkCall(options);
    checkId('id', 'the id of an entry', id);
    const ports = { ring: this.#ring, context: this.#context, recorder: this.#recorder };
    const revert = (): Promise<boolean> =>
      trackWrite(this.#ring, new Revert(ports, id, call).run());
    return guardCall({ store: this.#ring }, revert);
  }

  /**
   * Removes a row from all entries for good, and releases the files that only they have kept. The row itself is not
   * changed. It waits for this browser's pending edits. Resolves to the number of the row's entries. The call is not
   * atomic: repeat it if it fails.
   */
  async erase(row: HistoryRow, options: WaitOptions = {}): Promise<number> {
    reportOutsideWrite('history.erase');
    const call = this.#checkCall(options);
    const own = checkRow(row);
    const prefix = entries.prefixOf(own);
    const range = { from: prefix, to: prefix + entries.LAST, limit: ERASED_COUNT, ...call };
    let count = 0;
    const eraseShard = async (name: string): Promise<void> => {
      for await (const pointers of pagesOf(this.#ring.partition(name), range)) {
        if (pointers.length === 0) continue;
        const work = (tx: StoreTransaction): Promise<boolean[]> =>
          Promise.all(pointers.map(([key]) => eraseIn(tx, key.slice(prefix.length), own)));
        const erased = await asService(this.#ring).transaction(work, call);
        count += erased.filter(Boolean).length;
      }
    };
    const eraseAll = () => Promise.all(entries.SHARDS.map(eraseShard));
    await trackWrite(this.#ring, this.#afterOutbox(call).then(eraseAll));
    return count;
  }

  /** Stops its observers. The page records no more, unless it has opened the history a second time. */
  close(): Closing {
    if (!this.#closed.signal.aborted) this.#release();
    this.#closed.abort();
    return closing(this.#environment);
  }

  #checkCall(options: WaitOptions): Wait {
    if (this.#closed.signal.aborted) throw new CollectionError('aborted', 'the history is closed');
    return waitOf(checks.wait(options));
  }

  /** The page has awaited its offline edits, so it expects their entries. */
  async #afterOutbox({ signal, timeoutMs = OUTBOX_MS }: Wait): Promise<void> {
    const flush = outboxFlushes.get(this.#ring);
    const wait = { ...(signal && { signal }), timeoutMs };
    await withTimeout(this.#environment, wait, CollectionError, async given =>
      flush?.(given),
    ).catch((error: unknown) => {
      if (codeOf(error) !== 'timeout') throw error;
      const text =
        "this browser's pending edits have no entries yet, and were not committed in time";
      throw new CollectionError('timeout', text);
    });
  }
}

/** Returns whether the entry had the row. */
async function eraseIn(tx: StoreTransaction, id: string, row: Row): Promise<boolean> {
  const entry = await entries.entryIn(tx, id);
  const erased = entry?.changes.find(change => entries.isOfRow(change, row));
  if (!entry || !erased) return false;
  const changes = entry.changes.filter(change => change !== erased);
  entries.deleteEntry(tx, [id, entry]);
  // Half of an action must not be taken back, but a parent can return without one of its children.
  const count = entry.count ?? (erased.isCascade ? undefined : entry.changes.length);
  if (changes[0]) entries.putEntry(tx, [id, { ...entry, changes, ...(count && { count }) }]);
  return true;
}

function checkCollections(ring: Tabring, of: unknown): [RowContext, ...RowContext[]] {
  const [first, ...others] = (Array.isArray(of) ? of : []).map((given: object) => {
    const context = contexts.get(given);
    if (context?.store !== ring) {
      throw checks.refusal('each member of the option of', 'a collection of this ring', given);
    }
    if (!revisers.get(ring)?.has(context.name)) return context;
    throw invalid(`the history cannot record ${context.name}, which holds shared text`);
  });
  if (first) return [first, ...others];
  throw checks.refusal('of', 'an array with at least one collection', of);
}

function checkId(name: string, expected: string, id: unknown): void {
  if (typeof id !== 'string' || !entries.ID_PATTERN.test(id)) {
    throw checks.refusal(name, expected, id);
  }
}

function checkRow(row: HistoryRow): Row {
  const { collection: given, id } = checks.object('row', row);
  const collection = typeof given === 'string' ? given : given?.name;
  if (typeof collection !== 'string') {
    throw checks.refusal('row.collection', 'a collection or its name', given);
  }
  if (typeof id === 'string' || typeof id === 'number') return { collection, id };
  throw checks.refusal('row.id', 'a string or a number', id);
}

function checkSelection({ row, size = SIZE }: HistoryObserveOptions): {
  readonly row: Row | undefined;
  readonly size: number;
} {
  const own = row === undefined ? undefined : checkRow(row);
  return { row: own, size: checks.integer('size', size, [1, SIZE_MAX]) };
}
