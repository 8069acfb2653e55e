import { onAbort, sleep } from '../../../kit/waiting.ts';
import type { FileId } from '../types.ts';
import type { Use } from './holds.ts';
import type { Context, SoleNotes } from './port.ts';
import { isInline, revived, type FileRecord } from './record.ts';
import type { Roster } from './roster.ts';
import { Routine, tolerate } from './routine.ts';
import { FileRows, pinListeners, type StoredFile } from './rows.ts';
import { SKEW_MS } from './timing.ts';
import { Witnesses } from './witnesses.ts';

const POLL_MS = 2_000;

/** A logout needs no connection, so it waits no longer than this for a last review. */
const LOGOUT_MS = 6_000;

/** What the notes ask of, and tell, the list of sole copies. */
export interface CopyWatch {
  isSole(id: FileId, record: FileRecord | null): boolean;
  /** The file is in use, and has not left this browser. */
  watch(id: FileId): void;
  unwatch(id: FileId): void;
}

/**
 * Keeps a note for each file in use that has not left this browser. A logout refuses while there is one.
 *
 * A file that the network's vault lacks also has a note while its other holders are absent: they may have logged out. So
 * the holder that stays longest has it. Without a vault this would hold for every file, so records count there.
 */
export class LogoutNotes {
  readonly #context: Context;
  readonly #notes: SoleNotes;
  readonly #roster: Roster;
  readonly #copies: CopyWatch;
  readonly #witnesses: Witnesses;
  /** The files that were added for an edit which has yet to pin them. */
  readonly #awaitingPin = new Set<FileId>();
  /** The files whose notes can change without an event in this tab, for example when another browser pins one. */
  readonly #polled = new Set<FileId>();
  /** Those of them that lack a note only because nothing names them. */
  readonly #unused = new Set<FileId>();
  #polls: Routine | null = null;

  constructor(context: Context, notes: SoleNotes, roster: Roster, copies: CopyWatch) {
    this.#context = context;
    this.#notes = notes;
    this.#roster = roster;
    this.#copies = copies;
    this.#witnesses = new Witnesses(context, roster, id => this.#poll(id, 0));

    const onPin = (id: FileId): void => this.#onPin(id);
    pinListeners.add(onPin);
    onAbort(context.signal, () => pinListeners.delete(onPin));

    const stopWatching = context.disk.watch(id => this.#pollIfOutsideVault(id));
    onAbort(context.signal, stopWatching);

    const stopReviewing = notes.beforeLogout(() => this.#reviewForLogout());
    onAbort(context.signal, stopReviewing);
  }

  has(id: FileId): boolean {
    return this.#notes.has(id);
  }

  /** A new file gets its note without a further read, because its page may close at once. */
  onAdded(id: FileId, record: FileRecord, { pin, hold }: Use): void {
    if (isInline(record) || !this.#copies.isSole(id, record)) return;

    if (pin === undefined && hold === undefined) this.#awaitingPin.add(id);
    if (this.#notes.isNetworkShared()) this.#leaveNote(id);
  }

  /** A lone browser leaves no note. Its logout deletes the rows too, and it could otherwise never log out. */
  async onSole(id: FileId): Promise<void> {
    if (this.#notes.has(id)) return;

    if (!this.#notes.isNetworkShared()) {
      const disks = await this.#roster.states();
      if ([...disks.keys()].every(other => other === this.#context.disk.id)) return;
    }

    await this.review(id);
  }

  /**
   * The file has another copy, or needs none. If only its record says so, and the vault lacks it, its note stays until a
   * witness answers.
   */
  onCopy(id: FileId, { isOnlyListed }: { isOnlyListed: boolean }): void {
    const needsWitness = isOnlyListed && this.#isOutsideVault(id);
    // A closed disk seems to lack every file.
    if (!needsWitness && !this.#context.signal.aborted) this.#notes.delete(id);

    this.#awaitingPin.delete(id);
    this.#pollIfOutsideVault(id);
  }

  /** A disk that has arrived may have some of the noted files. */
  onMembers(): void {
    this.#polls?.runWithin(0);
  }

  /** A freed file may stay on the disk for two days, but a logout need not wait for that. */
  async onFreed(ids: readonly FileId[]): Promise<void> {
    for (const id of ids) this.#awaitingPin.delete(id);

    const noted = ids.filter(id => this.#notes.has(id));
    await this.#reviewEach(noted).catch(tolerate(this.#context.port.environment));
  }

  /**
   * Removes the notes of files that have become safe, or were freed, while no tab has watched them. Also looks for the
   * other holders of each kept file that the vault lacks.
   */
  async audit(): Promise<void> {
    if (this.#notes.hasVault()) {
      for (const { id } of this.#context.disk.files()) this.#pollIfOutsideVault(id);
    }

    await this.#reviewEach(this.#notes.ids());
  }

  /** Makes a file's note agree with its rows. Resolves to whether this is the only copy of a file that is in use. */
  async review(id: FileId): Promise<boolean> {
    const { port, signal } = this.#context;
    const hadNote = this.#notes.has(id);
    const file = await port.transaction(tx => new FileRows(tx, id).all());

    // Until the file is dropped, a pin can revive it.
    const record = file.record?.droppedAt === null ? revived(file.record) : file.record;
    const isSole = this.#copies.isSole(id, record) && !(record && isInline(record));
    const isLast = isSole || (await this.#mayBeLast(id, record));
    const isInUse = this.#isInUse(id, file);
    if (signal.aborted) return false;

    if (isLast && !isInUse) this.#unused.add(id);
    else this.#unused.delete(id);

    if (isSole && isInUse) {
      this.#polled.delete(id);
      this.#leaveNote(id);
      return true;
    }

    if (isLast) this.#poll(id);
    else this.#polled.delete(id);

    if (isLast && isInUse) this.#notes.add(id);
    else if (hadNote) this.#notes.delete(id);

    if (hadNote) {
      this.#awaitingPin.delete(id);
      this.#copies.unwatch(id);
    }
    return false;
  }

  async #reviewEach(ids: readonly FileId[]): Promise<void> {
    for (const id of ids) await this.review(id);
  }

  /** The last other holder may have logged out since the last probe. */
  async #reviewForLogout(): Promise<void> {
    const { port, signal } = this.#context;
    const review = async (): Promise<void> => {
      await this.#witnesses.probe();
      await this.#reviewEach([...this.#polled].filter(id => !this.#notes.has(id)));
    };

    const patience = sleep(port.environment, LOGOUT_MS, signal);
    await Promise.race([review(), patience]).catch(tolerate(port.environment));
  }

  /** An undo can bring a file back into use. A known only copy gets its note at once, because a logout may follow. */
  #onPin(id: FileId): void {
    if (!this.#mayNeedNote(id) || this.#notes.has(id)) return;

    if (this.#unused.has(id)) this.#leaveNote(id);
    else if (this.#notes.isNetworkShared()) this.#poll(id);
  }

  #mayNeedNote(id: FileId): boolean {
    const { disk, vault } = this.#context;
    return disk.file(id)?.retention === 'kept' && !vault?.loaded?.isStored(id);
  }

  #isOutsideVault(id: FileId): boolean {
    const { disk } = this.#context;
    return this.#notes.hasVault() && this.#mayNeedNote(id) && disk.file(id)?.missing === 0;
  }

  #pollIfOutsideVault(id: FileId): void {
    if (!this.#isOutsideVault(id)) this.#witnesses.delete(id);
    else if (!this.#witnesses.has(id)) this.#poll(id);
  }

  /** Each file adds to the pause, so that many files cause no more reads than one. */
  #poll(id: FileId, delayMs = POLL_MS): void {
    const { port, signal } = this.#context;
    this.#polls ??= new Routine(port.environment, signal, async () => {
      await this.#reviewEach([...this.#polled]);
      return this.#polled.size * POLL_MS || Infinity;
    });

    if (!this.#polled.has(id)) this.#polls.runWithin(delayMs);
    this.#polled.add(id);
  }

  #leaveNote(id: FileId): void {
    if (this.#context.signal.aborted) return;

    this.#notes.add(id);
    this.#copies.watch(id);
  }

  /** Whether the vault lacks the file, and none of its other holders answers. */
  async #mayBeLast(id: FileId, record: FileRecord | null): Promise<boolean> {
    const { vault } = this.#context;
    this.#witnesses.delete(id);
    if (record?.droppedAt !== null || record.copies === 1 || isInline(record)) return false;
    if (!this.#isOutsideVault(id)) return false;

    // The server is not asked again and again about a noted file. Only a present holder could upload it.
    if (!this.#notes.has(id) && (await (await vault?.load())?.has(id, record.size))) return false;

    return !(await this.#witnesses.find(id, record));
  }

  /** Whether something names the file. The day for which each `add` pins its file does not count. */
  #isInUse(id: FileId, { record, hasPin, pinnedUntil }: StoredFile): boolean {
    const { port, timing } = this.#context;
    if (hasPin) this.#awaitingPin.delete(id);

    // A file that was entered anew is pinned for longer, because a merge may bring its pins.
    const awaitsMerge =
      record === null || (pinnedUntil ?? 0) > port.time.now() + timing.addedMs + SKEW_MS;
    return hasPin || awaitsMerge || this.#awaitingPin.has(id);
  }
}
