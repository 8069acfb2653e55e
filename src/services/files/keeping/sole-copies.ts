import { onAbort } from '../../../kit/waiting.ts';
import type { FileId } from '../types.ts';
import { LogoutNotes } from './logout-notes.ts';
import type { Context } from './port.ts';
import { isInline, keepersOf, wholeHoldersOf, type FileRecord } from './record.ts';
import type { Roster } from './roster.ts';
import { Routine, tolerate } from './routine.ts';
import { readRecord } from './rows.ts';

const CHECK_MS = 2_000;

/** The files that have not left this browser. They go to the vault, and meanwhile the page asks before it closes. */
export class SoleCopies {
  readonly #context: Context;
  /** Undefined if the disk does not outlast its tab. */
  readonly notes: LogoutNotes | undefined;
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
    onAbort(context.signal, () => this.#release?.());
    if (!context.soleNotes) return;

    this.notes = new LogoutNotes(context, context.soleNotes, roster, {
      isSole: (id, record) => this.#isSole(id, record),
      watch: id => this.#watch(id),
      unwatch: id => this.#unwatch(id),
    });
  }

  /** Takes note of a file's latest record. */
  note(id: FileId, record: FileRecord): void {
    const { port, holdPage, unsent, signal } = this.#context;
    if (signal.aborted || !this.#isSole(id, record)) return this.delete(id, { isOnlyListed: true });

    this.records.set(id, record);
    if (holdPage !== undefined || unsent?.isShown()) this.#watch(id);
    if (!isInline(record)) this.notes?.onSole(id).catch(tolerate(port.environment));
  }

  /** The file has another copy, or needs none. With `isOnlyListed`, nothing but its record tells of that copy. */
  delete(id: FileId, evidence = { isOnlyListed: false }): void {
    this.notes?.onCopy(id, evidence);
    this.#unwatch(id);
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

  #watch(id: FileId): void {
    const { port, holdPage, signal } = this.#context;
    this.#ids.add(id);
    this.#release ??= holdPage?.() ?? null;
    this.#checks ??= new Routine(port.environment, signal, () => this.#check());
    this.#checks.runWithin(CHECK_MS);
    this.#tell();
  }

  #unwatch(id: FileId): void {
    this.records.delete(id);
    if (this.#ids.delete(id)) this.#tell();
    if (this.#ids.size > 0) return;

    this.#release?.();
    this.#release = null;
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
      const isSole = this.notes?.has(id)
        ? await this.notes.review(id)
        : this.#isSole(id, await readRecord(this.#context.port, id));
      if (isSole) return CHECK_MS;

      this.delete(id, { isOnlyListed: true });
    }
    return Infinity;
  }
}
