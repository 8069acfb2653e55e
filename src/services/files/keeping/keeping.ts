import type { CallOptions, Value } from '../../../index.ts';
import { unlessAborted } from '../../../kit/waiting.ts';
import { FilesError } from '../errors.ts';
import type { AddedFile, FileId, FileStatus, KeptOptions, Pins } from '../types.ts';
import type { VaultLink } from '../vault/vault-link.ts';
import { copyOf, Custodian, type Addition } from './custodian.ts';
import { DISKS, diskRowIn, ownRow } from './disk-row.ts';
import { freeFiles } from './free.ts';
import { untilKept } from './kept.ts';
import { parseRequest } from './messages.ts';
import { pinsIn } from './pins.ts';
import type { Context, Location, RowTransaction } from './port.ts';
import { Recruiter } from './recruiter.ts';
import { Roster } from './roster.ts';
import { FileRows, listUnpinned, readLiveRecord, readRecord } from './rows.ts';
import { Service } from './service.ts';
import { SoleCopies } from './sole-copies.ts';
import { inspect, type Inspection } from './status.ts';

/** One disk that keeps failing must not hold up a file for good. */
const SPREAD_COUNT_MAX = 3;

type Settings = Omit<Context, 'signal'> & { readonly isReader?: true; readonly vault?: VaultLink };

/** The durability of files, as one tab takes part in it: records, pins, keepers, repair and garbage collection. */
export class Keeping {
  readonly #closing = new AbortController();
  readonly #context: Context;
  readonly #roster: Roster;
  readonly #recruiter: Recruiter;
  readonly #custodian: Custodian;
  readonly #sole: SoleCopies;
  readonly #stopServing: () => void = () => {};
  #service: Service | null = null;
  #hasDiskRow: Promise<void> | null = null;

  constructor(settings: Settings) {
    const { signal } = this.#closing;
    const space = settings.disk.isDurable ? settings.space : 0;
    const context = { ...settings, space, signal };
    const roster = new Roster(context);
    this.#context = context;
    this.#roster = roster;
    this.#recruiter = new Recruiter(context, roster);
    this.#sole = new SoleCopies(context, roster);
    this.#custodian = new Custodian(context, roster, this.#recruiter, this.#sole);
    settings.vault?.start(context, roster);
    if (settings.isReader) return;
    context.port.handle(payload => this.#answer(payload), signal);
    this.#stopServing = context.disk.serve(term => {
      this.#service = new Service(
        { ...context, signal: term },
        roster,
        this.#custodian,
        this.#sole,
      );
    });
  }

  /** Enters an added file and pins it for a day. `commit` puts it on the disk, as `kept`. */
  async register(
    file: Addition,
    commit: () => Promise<void>,
    options: CallOptions = {},
  ): Promise<void> {
    await this.#ensureDiskRow();
    await this.#custodian.add(file, commit, options);
  }

  /** Rejects with `not-found` or `gone`. */
  async locate(id: FileId): Promise<Location & { readonly size: number }> {
    const record = await readLiveRecord(this.#context.port, id);
    return { size: record.size, ...(await this.#roster.locate(id, record)) };
  }

  /** Whether the file had a pin at its last collection. */
  async isPinned(id: FileId): Promise<boolean> {
    return (await readRecord(this.#context.port, id))?.releasedAt === null;
  }

  /** Probes the disks that have a file. Rejects with `not-found` or `gone`. */
  async inspect(id: FileId, { isDoubted = false } = {}): Promise<Inspection> {
    const record = await readLiveRecord(this.#context.port, id);
    return inspect(this.#context, this.#roster, { id, record }, isDoubted);
  }

  async status(id: FileId): Promise<FileStatus> {
    return (await this.inspect(id)).status;
  }

  /** Rejects with the reason of the signal as soon as that fires. */
  async kept(id: FileId, options: KeptOptions = {}): Promise<void> {
    const { signal = this.#closing.signal, onProgress } = options;
    const roster = this.#roster;
    const recruiter = this.#recruiter;
    const sole = this.#sole;
    const wait = { roster, recruiter, sole, onProgress, signal };
    await unlessAborted(untilKept(this.#context, id, wait), signal, reason => reason);
    this.#sole.delete(id);
  }

  /** Like `kept`, but it also resolves when no present disk is left to ask. Rejects if the file cannot be read. */
  async spread(id: FileId): Promise<void> {
    const { port, signal } = this.#context;
    if (await this.#sole.upload(id)) return;
    for (let count = 0; count < SPREAD_COUNT_MAX; count++) {
      const record = await readLiveRecord(port, id);
      const { absence, sources } = await inspect(this.#context, this.#roster, { id, record });
      if (absence) throw absence;
      const outcome = await this.#recruiter.repair(id, record, { isUrgent: true, sources });
      signal.throwIfAborted();
      if (outcome !== 'failed') return;
    }
  }

  /** Ends the holds of the files, drops those that have no pin then, and has their present holders delete them. */
  async free(ids: readonly FileId[], options: CallOptions = {}): Promise<void> {
    await freeFiles(this.#context, this.#roster, ids, options);
    for (const id of ids) if (!copyOf(this.#context.disk, id)) this.#sole.delete(id);
    await this.#sole.notes?.onFreed(ids);
  }

  /** The files that only holds keep, or nothing. */
  unpinned(): Promise<AddedFile[]> {
    return listUnpinned(this.#context.port);
  }

  /** Ends one hold. Without a pin, its file is then collected. */
  endHold(id: FileId, hold: string, options: CallOptions): Promise<void> {
    return this.#context.port.transaction(
      async tx => new FileRows(tx, id).deleteHold(hold),
      options,
    );
  }

  in(tx: RowTransaction, ring: object = this): Pins {
    return pinsIn(tx, this.#context, ring);
  }

  /** Stops serving the disk and recruiting. */
  close(): void {
    this.#closing.abort(new FilesError('closed', 'the files were closed'));
    this.#stopServing();
  }

  /** Readers find a holder by its row, which the serving tab may not have written yet. */
  async #ensureDiskRow(): Promise<void> {
    const { port, disk, space } = this.#context;
    this.#hasDiskRow ??= port.transaction(async tx => {
      if (await diskRowIn(tx, disk.id)) return;
      const row = ownRow(this.#context, null, { free: space, wasPresent: false });
      tx.partition(DISKS).put(disk.id, row);
    });
    try {
      await this.#hasDiskRow;
    } catch (error) {
      this.#hasDiskRow = null;
      throw error;
    }
  }

  async #answer(payload: Value): Promise<Value> {
    const { disk } = this.#context;
    const request = parseRequest(payload);
    if (request?.disk !== disk.id) return 'no';
    if (request.type === 'ping') return 'yes';
    if (request.type === 'holds') return copyOf(disk, request.id) === 'whole' ? 'yes' : 'no';
    if (request.type === 'has') return request.ids.filter(id => disk.file(id)?.missing === 0);
    return this.#service?.keep(request.id, request.sources) ?? 'failed';
  }
}
