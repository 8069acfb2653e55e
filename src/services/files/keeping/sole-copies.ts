import { onAbort } from '../../../kit/waiting.ts';
import type { FileId } from '../types.ts';
import type { Context } from './port.ts';
import { isInline, keepersOf, wholeHoldersOf, type FileRecord } from './record.ts';
import type { Roster } from './roster.ts';
import { Routine, tolerate } from './routine.ts';
import { readRecord } from './rows.ts';

const CHECK_MS = 2_000;

/** The files that have not left this browser. They go to the vault, and meanwhile the page asks before it closes, and a logout refuses. */
export class SoleCopies {
  readonly #context: Context;
  readonly #roster: Roster;
  /** The last known record of each. */
  readonly records = new Map<FileId, FileRecord>();
  /** Those of which the page is told. */
  readonly #ids = new Set<FileId>();
  /** The files that are on their way to the vault, or to their first other keeper. */
  readonly #sending = new Map<FileId, Promise<void>>();
  #checks: Routine | null = null;
  #release: (() => void) | null = null;

  constructor(context: Context, roster: Roster) {
    this.#context = context;
    this.#roster = roster;
    onAbort(context.signal, () => this.#release?.());
  }

  /** Takes note of a file's latest record. */
  note(id: FileId, record: FileRecord): void {
    const { port, holdPage, unsent, signal } = this.#context;
    if (signal.aborted || !this.#isSole(id, record)) return this.delete(id);

    this.records.set(id, record);
    if (holdPage !== undefined || unsent?.isShown()) this.#watch(id);
    if (!isInline(record)) this.#leaveNote(id).catch(tolerate(port.environment));
  }

  /** Removes the notes of files that have become safe, or were freed, while no tab has watched them. */
  async reviewNotes(): Promise<void> {
    const { port, soleNotes } = this.#context;
    for (const id of soleNotes?.ids() ?? []) {
      if (this.#isSole(id, await readRecord(port, id))) this.#watch(id);
      else this.delete(id);
    }
  }

  /** The file has another copy, or needs none. */
  delete(id: FileId): void {
    const { soleNotes, signal } = this.#context;
    // A closed disk seems to lack every file.
    if (!signal.aborted) soleNotes?.delete(id);

    this.records.delete(id);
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
  async #leaveNote(id: FileId): Promise<void> {
    const { disk, soleNotes, signal } = this.#context;
    if (!soleNotes) return;

    if (!soleNotes.isNetworkShared()) {
      const disks = await this.#roster.states();
      const isLone = [...disks.keys()].every(other => other === disk.id);
      if (isLone || signal.aborted || !this.records.has(id)) return;
    }

    soleNotes.add(id);
    this.#watch(id);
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
    for (const id of this.#ids) {
      if (this.#isSole(id, await readRecord(this.#context.port, id))) return CHECK_MS;
      this.delete(id);
    }
    return Infinity;
  }
}
