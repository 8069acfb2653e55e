import { onAbort, sleep } from '../../../kit/waiting.ts';
import type { FileId } from '../types.ts';
import type { Use } from './holds.ts';
import type { Context } from './port.ts';
import { isInline, keepersOf, revived, wholeHoldersOf, type FileRecord } from './record.ts';
import type { Roster } from './roster.ts';
import { Routine, tolerate } from './routine.ts';
import { FileRows, pinListeners, readRecord, type StoredFile } from './rows.ts';
import { SKEW_MS } from './timing.ts';
import { Witnesses } from './witnesses.ts';

const CHECK_MS = 2_000;

/** A logout needs no connection, so it waits no longer than this for a last review. */
const LOGOUT_MS = 6_000;

/**
 * The files that have not left this browser. They go to the vault, and meanwhile the page asks before it closes, and a logout refuses.
 *
 * A logout also refuses for a file that the network's vault lacks, while its other holders are absent: they may have logged
 * out. So the holder that stays longest has the note. Without a vault this would hold for every file, so records count there.
 */
export class SoleCopies {
  readonly #context: Context;
  readonly #roster: Roster;
  readonly #witnesses: Witnesses;
  /** The last known record of each. */
  readonly records = new Map<FileId, FileRecord>();
  /** Those of which the page is told. */
  readonly #ids = new Set<FileId>();
  /** The files that are on their way to the vault, or to their first other keeper. */
  readonly #sending = new Map<FileId, Promise<void>>();
  /** The files that were added for an edit which has yet to pin them. */
  readonly #awaitingPin = new Set<FileId>();
  /** The files whose notes can change without an event in this tab, for example when another browser pins one. */
  readonly #polled = new Set<FileId>();
  /** Those of them that lack a note only because nothing names them. */
  readonly #unused = new Set<FileId>();
  #polls: Routine | null = null;
  #checks: Routine | null = null;
  #release: (() => void) | null = null;

  constructor(context: Context, roster: Roster) {
    this.#context = context;
    this.#roster = roster;
    this.#witnesses = new Witnesses(context, roster, id => this.#poll(id, 0));
    onAbort(context.signal, () => this.#release?.());
    if (!context.soleNotes) return;

    const onPin = (id: FileId): void => this.#onPin(id);
    pinListeners.add(onPin);
    onAbort(context.signal, () => pinListeners.delete(onPin));

    const stopWatching = context.disk.watch(id => this.#pollIfOutsideVault(id));
    onAbort(context.signal, stopWatching);

    const stopReviewing = context.soleNotes.beforeLogout(() => this.#reviewForLogout());
    onAbort(context.signal, stopReviewing);
  }

  /** A new file gets its note without a further read, because its page may close at once. */
  onAdded(id: FileId, record: FileRecord, { pin, hold }: Use): void {
    if (!this.#context.soleNotes || isInline(record) || !this.#isSole(id, record)) return;

    if (pin === undefined && hold === undefined) this.#awaitingPin.add(id);
    if (this.#context.soleNotes.isNetworkShared()) this.#leaveNote(id);
  }

  /** Takes note of a file's latest record. */
  note(id: FileId, record: FileRecord): void {
    const { port, holdPage, unsent, signal } = this.#context;
    if (signal.aborted || !this.#isSole(id, record)) return this.#onListedCopy(id);

    this.records.set(id, record);
    if (holdPage !== undefined || unsent?.isShown()) this.#watch(id);
    if (!isInline(record)) this.#noteIfNeeded(id).catch(tolerate(port.environment));
  }

  /** Removes the notes of files that have become safe, or were freed, while no tab has watched them. */
  async reviewNotes(ids = this.#context.soleNotes?.ids() ?? []): Promise<void> {
    for (const id of ids) await this.#review(id);
  }

  /** Looks for the other holders of each kept file that the vault lacks. */
  seekWitnesses(): void {
    if (!this.#context.soleNotes?.hasVault()) return;

    for (const { id } of this.#context.disk.files()) this.#pollIfOutsideVault(id);
  }

  /** A disk that has arrived may have some of the noted files. */
  onMembers(): void {
    this.#polls?.runWithin(0);
  }

  /** A freed file may stay on the disk for two days, but a logout need not wait for that. */
  async reviewFreed(ids: readonly FileId[]): Promise<void> {
    const { port, soleNotes } = this.#context;
    for (const id of ids) this.#awaitingPin.delete(id);

    await this.reviewNotes(ids.filter(id => soleNotes?.has(id))).catch(tolerate(port.environment));
  }

  /** The file has another copy, or needs none. */
  delete(id: FileId): void {
    const { soleNotes, signal } = this.#context;
    // A closed disk seems to lack every file.
    if (!signal.aborted) soleNotes?.delete(id);

    this.#unwatch(id);
    this.#pollIfOutsideVault(id);
  }

  /** Like `delete`, where only a record tells of the other copy. Beside a vault, the note waits for a witness. */
  #onListedCopy(id: FileId): void {
    if (!this.#isOutsideVault(id)) return this.delete(id);

    this.#unwatch(id);
    this.#pollIfOutsideVault(id);
  }

  /** The last other holder may have logged out since the last probe. */
  async #reviewForLogout(): Promise<void> {
    const { port, soleNotes, signal } = this.#context;
    const review = async (): Promise<void> => {
      await this.#witnesses.probe();
      await this.reviewNotes([...this.#polled].filter(id => !soleNotes?.has(id)));
    };

    const patience = sleep(port.environment, LOGOUT_MS, signal);
    await Promise.race([review(), patience]).catch(tolerate(port.environment));
  }

  #unwatch(id: FileId): void {
    this.records.delete(id);
    this.#awaitingPin.delete(id);
    if (this.#ids.delete(id)) this.#tell();
    if (this.#ids.size > 0) return;
    this.#release?.();
    this.#release = null;
  }

  /** Uploads a file in the background. If the vault does not take it, it is on its way until `recruiting` ends. */
  send(id: FileId, recruiting?: Promise<unknown>): void {
    const sending: Promise<void> = this.upload(id)
      .then(isStored => isStored || recruiting, tolerate(this.#context.port.environment))
      .then(() => {
        if (this.#sending.get(id) === sending) this.#sending.delete(id);
        this.#tell();
      });
    this.#sending.set(id, sending);
    this.#tell();
  }

  /** Resolves to whether the vault has the file then. See `Vault.save`. */
  async upload(id: FileId): Promise<boolean> {
    const isStored = (await (await this.#context.vault?.load())?.save(id)) ?? false;
    if (isStored) this.delete(id);
    return isStored;
  }

  /** Starts the upload of each kept file that the vault lacks: an old one, a broken upload, or one of a lost disk. */
  async uploadMissing(): Promise<void> {
    const lacking = await (await this.#context.vault?.load())?.survey();
    for (const id of lacking ?? []) if (!this.#sending.has(id)) this.send(id);
  }

  /** A lone browser leaves no note. Its logout deletes the rows too, and it could otherwise never log out. */
  async #noteIfNeeded(id: FileId): Promise<void> {
    const { disk, soleNotes } = this.#context;
    if (!soleNotes || soleNotes.has(id)) return;

    if (!soleNotes.isNetworkShared()) {
      const disks = await this.#roster.states();
      if ([...disks.keys()].every(other => other === disk.id)) return;
    }

    await this.#review(id);
  }

  /** An undo can bring a file back into use. A known only copy gets its note at once, because a logout may follow. */
  #onPin(id: FileId): void {
    const { soleNotes } = this.#context;
    if (!this.#mayNeedNote(id) || soleNotes?.has(id)) return;

    if (this.#unused.has(id)) this.#leaveNote(id);
    else if (soleNotes?.isNetworkShared()) this.#poll(id);
  }

  #mayNeedNote(id: FileId): boolean {
    const { disk, vault } = this.#context;
    return disk.file(id)?.retention === 'kept' && !vault?.loaded?.isStored(id);
  }

  #isOutsideVault(id: FileId): boolean {
    const { disk, soleNotes } = this.#context;
    return !!soleNotes?.hasVault() && this.#mayNeedNote(id) && disk.file(id)?.missing === 0;
  }

  #pollIfOutsideVault(id: FileId): void {
    if (!this.#isOutsideVault(id)) this.#witnesses.delete(id);
    else if (!this.#witnesses.has(id)) this.#poll(id);
  }

  /** Each file adds to the pause, so that many files cause no more reads than one. */
  #poll(id: FileId, delayMs = CHECK_MS): void {
    const { port, signal } = this.#context;
    this.#polls ??= new Routine(port.environment, signal, async () => {
      await this.reviewNotes([...this.#polled]);
      return this.#polled.size * CHECK_MS || Infinity;
    });

    if (!this.#polled.has(id)) this.#polls.runWithin(delayMs);
    this.#polled.add(id);
  }

  #leaveNote(id: FileId): void {
    const { soleNotes, signal } = this.#context;
    if (!signal.aborted) soleNotes?.add(id);
    this.#watch(id);
  }

  /** Makes a file's note agree with its rows. Resolves to whether this is the only copy of a file that is in use. */
  async #review(id: FileId): Promise<boolean> {
    const { port, soleNotes, signal } = this.#context;
    const hadNote = soleNotes?.has(id);
    const file = await port.transaction(tx => new FileRows(tx, id).all());

    // Until the file is dropped, a pin can revive it.
    const record = file.record?.droppedAt === null ? revived(file.record) : file.record;
    const isSole = this.#isSole(id, record) && !(record && isInline(record));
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

    if (isLast && isInUse) soleNotes?.add(id);
    else if (hadNote) soleNotes?.delete(id);

    if (hadNote) this.#unwatch(id);
    return false;
  }

  /** Whether the vault lacks the file, and none of its other holders answers. */
  async #mayBeLast(id: FileId, record: FileRecord | null): Promise<boolean> {
    const { soleNotes, vault } = this.#context;
    this.#witnesses.delete(id);
    if (record?.droppedAt !== null || record.copies === 1 || isInline(record)) return false;
    if (!this.#isOutsideVault(id)) return false;

    // The server is not asked again and again about a noted file. Only a present holder could upload it.
    if (!soleNotes?.has(id) && (await (await vault?.load())?.has(id, record.size))) return false;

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

  #watch(id: FileId): void {
    const { port, holdPage, signal } = this.#context;
    if (signal.aborted) return;

    this.#ids.add(id);
    this.#release ??= holdPage?.() ?? null;
    this.#checks ??= new Routine(port.environment, signal, () => this.#check());
    this.#checks.runWithin(CHECK_MS);
    this.#tell();
  }

  #tell(): void {
    const count = new Set([...this.#ids, ...this.#sending.keys()]).size;
    this.#context.unsent?.set({
      count,
      isSending: this.#sending.size > 0,
      hasSoleCopy: this.#ids.size > 0,
    });
  }

  #isSole(id: FileId, record: FileRecord | null): boolean {
    const { disk, vault } = this.#context;
    if (!disk.file(id) || vault?.loaded?.isStored(id)) return false;

    // A merge may bring the record, or else the audit enters the file anew.
    if (record === null) return disk.file(id)?.retention === 'kept';
    if (record.releasedAt !== null) return false;

    const hasOther = wholeHoldersOf(record).some(holder => holder !== disk.id);
    return !hasOther && keepersOf(record).length < record.copies;
  }

  /** Another tab may recruit the keepers, so records are read. One file is reason enough, so the check stops there. */
  async #check(): Promise<number> {
    const { port, soleNotes } = this.#context;
    for (const id of this.#ids) {
      const isSole = soleNotes?.has(id)
        ? await this.#review(id)
        : this.#isSole(id, await readRecord(port, id));
      if (isSole) return CHECK_MS;

      this.#onListedCopy(id);
    }
    return Infinity;
  }
}
