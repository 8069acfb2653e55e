import type { Environment, Tabring, Transaction, Value } from '../../../index.ts';
import { forLaterWrite } from '../../../kit/before-commit.ts';
import {
  blindPut,
  LARGE_ITEMS_MAX,
  LARGE_VALUE_BYTES_MAX,
  setCommitHook,
  type CommitHook,
  type CommitItem,
  type ReadyRun,
} from '../../../kit/commit-hook.ts';
import { codeOf, isVaultFull } from '../../../kit/errors.ts';
import { onAbort } from '../../../kit/waiting.ts';
import { checks, limitOf } from '../model/errors.ts';
import type { OperationContext } from '../ring/operation-context.ts';
import { reportLasting } from '../support/environment.ts';
import {
  historians,
  nameOf,
  type Historian,
  type RowChange,
  type SavedEdit,
  type Signature,
} from '../support/row-changes.ts';
import { leftSignal, type StoreTransaction } from '../support/store.ts';
import { briefChange, storedChange, type StoredChange } from './changes.ts';
import { HistoryClock } from './clock.ts';
import { DOUBT, keyCountOf, putEntry, shardOf, type StoredEntry } from './entries.ts';
import type { HistoryOptions } from './types.ts';
import { Upkeep } from './upkeep.ts';

const AUTHOR_CHARS_MAX = 200;

/** A larger entry would take most of a shard. */
const ENTRY_KEYS_MAX = 4_000;
const BRIEF_ROWS_MAX = 20;

/** A full disk takes a deletion only if its transaction writes no more. */
const FULL_DISK_BYTES_MAX = 16 * 1024;

/** One call of `history`. */
export interface User {
  readonly names: ReadonlySet<string>;
  readonly author: HistoryOptions['author'];
  readonly environment: Environment;
}

/** What an entry has besides its changes. Without `by`, this page is the author. */
interface Edit extends Pick<StoredEntry, 'action' | 'reverts'> {
  readonly by?: Signature;
}

/** One edit of a transaction, with the net change of each row. A null `edit` is upkeep. */
interface Part {
  readonly edit: Edit | null;
  readonly rows: Map<string, RowChange & { readonly isCascade: boolean }>;
}

type Draft = Edit & { readonly changes: readonly StoredChange[] };
type Detail = 'whole' | 'brief' | 'none';
type Writes = { readonly ids: string[]; readonly items: CommitItem[] };

/**
 * Notes the changes of rows in each transaction of a ring, and adds their entries to its commit.
 *
 * The entries never make a commit fail. If the ring lacks room, old entries go. If that does not help, the commit is
 * repeated with entries that have no values, and then without any.
 */
export class Recorder implements Historian, CommitHook {
  readonly keepMs: number;
  readonly #ring: Tabring;
  readonly #clock: HistoryClock;
  readonly #upkeep: Upkeep;
  readonly #stopped = new AbortController();
  readonly #unhook: () => void;
  readonly #parts = new WeakMap<StoreTransaction, Part[]>();
  /** The open handles. The last one with an author names it. */
  readonly #users: User[] = [];

  constructor(ring: Tabring, keepMs: number) {
    const clock = new HistoryClock(ring);
    const { signal } = this.#stopped;
    this.#ring = ring;
    this.#clock = clock;
    this.keepMs = keepMs;
    const stopListening = onAbort(leftSignal(ring), () => this.#stopped.abort());
    onAbort(signal, stopListening);
    this.#upkeep = new Upkeep({
      ring,
      clock,
      keepMs,
      signal,
      environment: () => this.#environment,
    });
    this.#unhook = setCommitHook(ring, this);
    historians.set(ring, this);
  }

  /** Returns a function that removes the handle again. The recorder ends with its last one. */
  add(user: User): () => void {
    this.#users.push(user);
    return () => {
      this.#users.splice(this.#users.indexOf(user), 1);
      if (this.#users.length > 0) return;
      this.#stopped.abort();
      this.#unhook();
      historians.delete(this.#ring);
    };
  }

  sign(): Signature {
    const { author } = this.#users.findLast(user => user.author !== undefined) ?? {};
    let name = '';
    try {
      const given = (typeof author === 'function' ? author() : author) ?? '';
      name = checks.type('the result of author', given, 'string');
    } catch (error) {
      this.#environment.reportError(error); // The edit must not fail for it.
    }
    return [name.slice(0, AUTHOR_CHARS_MAX).toWellFormed(), this.#clock.now()];
  }

  begin(tx: StoreTransaction, saved: SavedEdit | null): void {
    if (!saved) return this.beginEdit(tx, null);
    const { kind, group, name, atMs, by = [this.sign()[0], atMs] } = saved;
    this.beginEdit(tx, { by, ...(kind === 'named' && { action: `${group}.${name}` }) });
  }

  beginEdit(tx: StoreTransaction, edit: Edit | null): void {
    this.#parts.set(tx, [...(this.#parts.get(tx) ?? []), { edit, rows: new Map() }]);
  }

  note(given: StoreTransaction, change: RowChange, root?: string): void {
    const tx = forLaterWrite(given as Transaction) ?? given;
    const { context, id } = change;
    const isRecorded = this.#users.some(
      ({ names }) => names.has(context.name) || names.has(root ?? ''),
    );
    if (isRecorded && !this.#parts.has(tx)) this.beginEdit(tx, {});
    const part = this.#parts.get(tx)?.at(-1);
    // A revert brings back rows of cascades, and its own revert must find them.
    if (!part?.edit || !(isRecorded || part.edit.reverts)) return;
    // Copies, as the caller may write to what it has given or is given.
    const { before, after } = structuredClone({ before: change.before, after: change.after });
    const first = part.rows.get(nameOf(change)) ?? { before, isCascade: root !== undefined };
    part.rows.set(nameOf(change), { ...first, context, id, after });
  }

  hasWrites(tx: Transaction): boolean {
    return this.#parts.has(tx);
  }

  async commit(run: ReadyRun): Promise<boolean> {
    const drafts = await Promise.race([this.#draftsOf(run.tx), run.givenUp]);
    let detail: Detail = 'whole';
    let round = 0;
    for (;;) {
      const writes = this.#writesOf(detail === 'none' ? [] : drafts, detail, run);
      try {
        const isCommitted = await run.commit(writes.items);
        if (isCommitted && writes.ids.length > 0) this.#upkeep.onRecorded();
        return isCommitted;
      } catch (error) {
        // A refusal names a limit, and has written nothing.
        if (!limitOf(error)) throw error;
        if (await Promise.race([this.#makeRoom(error, writes, round++), run.givenUp])) continue;
        if (writes.ids.length === 0) throw error;
        detail = detail === 'whole' && !isVaultFull(error) ? 'brief' : 'none';
      }
    }
  }

  get #environment(): Environment {
    return (this.#users.at(-1) ?? this.#ring).environment;
  }

  async #draftsOf(tx: Transaction): Promise<Draft[]> {
    const drafts: Draft[] = [];
    for (const { edit, rows } of this.#parts.get(tx) ?? []) {
      const changes: StoredChange[] = [];
      for (const row of [...rows.values()].sort((a, b) => +a.isCascade - +b.isCascade)) {
        // The stored schema also has the files of a collection that this page does not declare.
        const { files = [] } = await (row.context as OperationContext).layout.schema(0);
        const change = await storedChange(row, files);
        if (change) changes.push(row.isCascade ? { ...change, isCascade: true } : change);
      }
      if (changes.length > 0) drafts.push({ ...edit, changes });
    }
    if (drafts.length > 0) await this.#clock.ready();
    return drafts;
  }

  /** Each entry gets as much detail as the transaction has room for. */
  #writesOf(drafts: readonly Draft[], detail: Detail, run: ReadyRun): Writes {
    const writes: Writes = { ids: [], items: [] };
    let { keyCount, byteCount } = run;
    const fits = (items: readonly CommitItem[] | null): boolean => {
      if (!items || keyCount + items.length > LARGE_ITEMS_MAX) return false;
      const bytes = byteCount + bytesOf(items);
      if (bytes <= FULL_DISK_BYTES_MAX) return true;
      return bytes <= LARGE_VALUE_BYTES_MAX && !this.#ring.snapshot().store.isFull;
    };
    for (const { by: [author, savedMs] = this.sign(), changes, ...names } of drafts) {
      const { id, timeMs, isSure } = this.#clock.nextId();
      const atMs = Math.min(Math.max(savedMs, 0), this.#clock.now());
      const head = { by: author, agoMs: Math.round(timeMs - atMs), ...names };
      const doubt = isSure ? null : -Math.abs(this.#clock.shared.now());
      let items = detail === 'whole' ? itemsOf(id, { ...head, changes }, doubt) : null;
      if (!fits(items)) {
        const first = changes.slice(0, BRIEF_ROWS_MAX).map(briefChange);
        items = itemsOf(id, { ...head, changes: first, count: changes.length }, doubt);
      }
      if (!items || !fits(items)) continue;
      writes.ids.push(id);
      writes.items.push(...items);
      keyCount += items.length;
      byteCount += bytesOf(items);
    }
    return writes;
  }

  /** Whether entries have gone, so that the refused commit may fit now. */
  async #makeRoom(refusal: unknown, { ids, items }: Writes, round: number): Promise<boolean> {
    const bytes = items.reduce((sum, { key }) => sum + key.length, bytesOf(items));
    try {
      // A full partition of the application must not cost the history.
      const helps =
        isVaultFull(refusal) || (await this.#upkeep.lacksRoom(ids, items.length, bytes));
      return helps && (await this.#upkeep.evict(round));
    } catch (error) {
      reportLasting(this.#environment, error);
      return false;
    }
  }
}

/** Null if the entry is too large or too deeply nested. */
function itemsOf(id: string, entry: StoredEntry, doubt: number | null): CommitItem[] | null {
  if (keyCountOf(entry) > ENTRY_KEYS_MAX) return null;
  const items = new Map<string, CommitItem>();
  const partition = (name: string) => ({
    put(sortKey: string, value: Value): void {
      const item = blindPut(name, sortKey, value);
      items.set(item.key, item);
    },
  });
  try {
    putEntry({ partition }, [id, entry]);
  } catch (error) {
    if (codeOf(error) === 'invalid-argument') return null;
    throw error;
  }
  if (doubt !== null) partition(shardOf(id)).put(DOUBT + id, doubt);
  return [...items.values()];
}

function bytesOf(items: readonly CommitItem[]): number {
  return items.reduce((sum, { value }) => sum + (value?.length ?? 0), 0);
}
