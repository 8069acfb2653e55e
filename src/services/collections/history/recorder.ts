import type { Environment, Tabring, Transaction } from '../../../index.ts';
import { forLaterWrite } from '../../../kit/before-commit.ts';
import {
  passingItem,
  setCommitHook,
  type CommitHook,
  type ReadyRun,
} from '../../../kit/commit-hook.ts';
import { isVaultFull } from '../../../kit/errors.ts';
import { upkeepRuns } from '../../../kit/transactions.ts';
import { onAbort } from '../../../kit/waiting.ts';
import { writesOf as openWritesOf } from '../../../kit/writes.ts';
import { checks, limitOf } from '../model/errors.ts';
import { sizeOf } from '../model/values/value-size.ts';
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
import { storedChange, type StoredChange } from './changes.ts';
import { HistoryClock } from './clock.ts';
import { bytesOfItems, writesOf, type Detail, type Draft, type Writes } from './entry-writes.ts';
import { Room, wantsShortEntry, type Demand } from './room.ts';
import { Step } from './step.ts';
import type { HistoryOptions } from './types.ts';
import { Upkeep } from './upkeep.ts';

const AUTHOR_CHARS_MAX = 200;

/** Beside its rows, an edit writes about so much: the copies of small rows in indexes, and a receipt of the outbox. */
const BOOKKEEPING_BYTES = 4_096;

/** One call of `history`. */
export interface User {
  readonly names: ReadonlySet<string>;
  readonly author: HistoryOptions['author'];
  readonly environment: Environment;
}

/** What an entry has besides its changes. Without `by`, this page is the author. */
interface Edit extends Pick<Draft, 'action' | 'reverts' | 'isUnfinished'> {
  readonly by?: Signature;
}

/** One edit of a transaction, with the net change of each row. A null `edit` is upkeep. */
interface Notes {
  readonly edit: Edit | null;
  readonly rows: Map<string, RowChange & { readonly isCascade: boolean }>;
}

/**
 * Notes the changes of rows in each transaction of a ring, and adds their entries to its commit.
 *
 * If the ring refuses a commit for its size, `Room` decides whether other entries give way. If they do not, the commit is
 * repeated with short entries, and then without any. Only a full vault refuses an edit that adds data for good.
 */
export class Recorder implements Historian, CommitHook {
  readonly keepMs: number;
  readonly #ring: Tabring;
  readonly #clock: HistoryClock;
  readonly #room: Room;
  readonly #stopped = new AbortController();
  readonly #unhook: () => void;
  readonly #notes = new WeakMap<StoreTransaction, Notes[]>();
  /** By the object that stands for their call. */
  readonly #steps = new WeakMap<object, Step>();
  readonly #stepOf = new WeakMap<StoreTransaction, Step>();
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
    this.#room = new Room(ring, signal);
    const upkeep = new Upkeep({
      ring,
      clock,
      keepMs,
      signal,
      environment: () => this.#environment,
    });
    upkeep.start();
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
    this.#notes.set(tx, [...(this.#notes.get(tx) ?? []), { edit, rows: new Map() }]);
  }

  join(tx: StoreTransaction, call: object): void {
    const step = this.#steps.get(call) ?? new Step(this.#clock);
    this.#steps.set(call, step);
    this.#stepOf.set(tx, step);
  }

  /** Runs the revert of this entry. The room for its commits must not come from that entry. */
  whileReverting<T>(id: string, work: () => Promise<T>): Promise<T> {
    return this.#room.sparing(id, work);
  }

  note(given: StoreTransaction, change: RowChange, root?: string): void {
    const tx = forLaterWrite(given as Transaction) ?? given;
    const { context, id } = change;
    const isRecorded = this.#users.some(
      ({ names }) => names.has(context.name) || names.has(root ?? ''),
    );
    if (isRecorded && !this.#notes.has(tx)) this.beginEdit(tx, {});
    const notes = this.#notes.get(tx)?.at(-1);
    // A revert brings back rows of cascades, and its own revert must find them.
    if (!notes?.edit || !(isRecorded || notes.edit.reverts)) return;
    // Copies, as the caller may write to what it has given or is given.
    const { before, after } = structuredClone({ before: change.before, after: change.after });
    const first = notes.rows.get(nameOf(change)) ?? { before, isCascade: root !== undefined };
    notes.rows.set(nameOf(change), { ...first, context, id, after });
  }

  hasWrites(tx: Transaction): boolean {
    // A shared commit passes no hook, so nothing would make room for it.
    return this.#notes.has(tx) || this.#room.mayBeFull;
  }

  async commit(run: ReadyRun): Promise<boolean> {
    const { tx, givenUp } = run;
    const drafts = await Promise.race([this.#draftsOf(tx), givenUp]);
    const step = this.#stepOf.get(tx);
    const demand = {
      step,
      round: 0,
      evictionCount: this.#room.evictionCount,
      onProgress: run.renew,
    };
    const isDiskFull = (): boolean => this.#ring.snapshot().store.isFull;
    let detail: Detail | 'none' = 'whole';
    let isPassing = false;

    // A full vault refuses new rows, but may admit any other edit without a word.
    const mayBeAdmitted = drafts.some(({ changes }) => changes.some(({ before }) => before));
    if (mayBeAdmitted && this.#room.mayBeFull) {
      const making = this.#orFalse(this.#room.makeAhead(demand));
      if (await Promise.race([making, givenUp])) detail = 'thrifty';
    }

    for (;;) {
      const writes: Writes =
        detail === 'none'
          ? { ids: [], items: [], isShort: true }
          : writesOf(drafts, { run, clock: this.#clock, step, detail, isDiskFull });
      demand.evictionCount = this.#room.evictionCount;
      try {
        const isCommitted = await run.commit([
          ...writes.items,
          ...(isPassing ? [passingItem()] : []),
        ]);
        if (isCommitted && step && writes.ids.length > 0) {
          step.hasPart = true;
          step.isShort ||= writes.isShort;
        }
        return isCommitted;
      } catch (error) {
        // A refusal names a limit, and has written nothing.
        if (!limitOf(error)) throw error;
        if (await Promise.race([this.#makeRoomFor(tx, error, writes, demand), givenUp])) continue;
        if (writes.ids.length === 0) throw error;

        if (!isVaultFull(error)) {
          detail = detail === 'short' ? 'none' : 'short';
          continue;
        }

        // Without a history, the vault would admit an edit that adds no data. So its entry must not stop it.
        const replacedBytes = this.#replacedBytes(tx);
        if (replacedBytes === null) throw error;
        if (isPassing || run.byteCount > replacedBytes + BOOKKEEPING_BYTES) detail = 'none';
        else if (wantsShortEntry(error)) detail = 'thrifty';
        isPassing = detail !== 'none';
      }
    }
  }

  async makeRoom(refusal: unknown): Promise<boolean> {
    if (!isVaultFull(refusal) || !this.#isApplicationWriting) return false;
    const demand = { round: 0, evictionCount: this.#room.evictionCount };
    return this.#orFalse(this.#room.makeInVault(refusal, demand));
  }

  /** Whether a call of the application that writes is under way, such as `ring.put` or the `send` of a queue. */
  get #isApplicationWriting(): boolean {
    return (openWritesOf(this.#ring)?.ends.size ?? 0) > 0;
  }

  get #environment(): Environment {
    return (this.#users.at(-1) ?? this.#ring).environment;
  }

  async #draftsOf(tx: Transaction): Promise<Draft[]> {
    const drafts: (Edit & Pick<Draft, 'changes'>)[] = [];
    for (const { edit, rows } of this.#notes.get(tx) ?? []) {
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
    return drafts.map(({ by = this.sign(), ...draft }) => ({ ...draft, by }));
  }

  /** The former size of the recorded rows. Null if one of them is new, or has grown. */
  #replacedBytes(tx: Transaction): number | null {
    let bytes = 0;
    for (const { rows } of this.#notes.get(tx) ?? []) {
      for (const { before = null, after = null } of rows.values()) {
        if (sizeOf(after) > sizeOf(before)) return null;
        bytes += sizeOf(before);
      }
    }
    return bytes;
  }

  /** Whether entries have given way, so that the refused commit may fit now. */
  async #makeRoomFor(
    tx: Transaction,
    refusal: unknown,
    { ids, items }: Writes,
    demand: Demand,
  ): Promise<boolean> {
    if (!isVaultFull(refusal)) {
      const bytes = items.reduce((sum, { key }) => sum + key.length, bytesOfItems(items));
      return this.#orFalse(this.#room.makeInShards(ids, { bytes, keyCount: items.length }, demand));
    }

    // An edit from an outbox has notes. The library's own writes also happen in a visit that only reads.
    const isEdit = this.#notes.get(tx)?.some(({ edit }) => edit !== null);
    if (upkeepRuns.has(tx) || !(isEdit || this.#isApplicationWriting)) return false;
    return this.#orFalse(this.#room.makeInVault(refusal, demand));
  }

  /** A failure to make room must not replace the outcome of the write. */
  async #orFalse(making: Promise<boolean>): Promise<boolean> {
    try {
      return await making;
    } catch (error) {
      reportLasting(this.#environment, error);
      return false;
    }
  }
}
