import type { CallOptions, PeerId, Value } from '../../../index.ts';
import { unlessAborted } from '../../../kit/waiting.ts';
import { FilesError } from '../errors.ts';
import type { FileId, FileStatus, KeptOptions, Pins } from '../types.ts';
import { copyOf, Custodian, type Addition } from './custodian.ts';
import { DISKS, diskRowIn, ownRow } from './disk-row.ts';
import { untilKept } from './kept.ts';
import { parseRequest, type Answer } from './messages.ts';
import { pinsIn } from './pins.ts';
import type { Context, RowTransaction } from './port.ts';
import { isInline } from './record.ts';
import { Recruiter } from './recruiter.ts';
import { Roster } from './roster.ts';
import { readBytes, readLiveRecord } from './rows.ts';
import { Service } from './service.ts';
import { inspect, type Inspection } from './status.ts';

/** Where a file can be read. */
export interface Location {
  readonly size: number;
  /** The content of an inline file, not checked; otherwise null. */
  readonly bytes: Uint8Array | null;
  /** The last known peers of the other disks that hold the file. They have not been probed. */
  readonly peers: PeerId[];
}

/** The durability of files, as one tab takes part in it: records, pins, keepers, repair and garbage collection. */
export class Keeping {
  readonly #closing = new AbortController();
  readonly #context: Context;
  readonly #roster: Roster;
  readonly #recruiter: Recruiter;
  readonly #custodian: Custodian;
  readonly #stopServing: () => void;
  #service: Service | null = null;
  #hasDiskRow = false;

  constructor(settings: Omit<Context, 'signal'>) {
    const { signal } = this.#closing;
    const space = settings.disk.isDurable ? settings.space : 0;
    const context = { ...settings, space, signal };
    const roster = new Roster(context);
    this.#context = context;
    this.#roster = roster;
    this.#recruiter = new Recruiter(context, roster);
    this.#custodian = new Custodian(context, roster, this.#recruiter);
    context.port.handle(payload => this.#answer(payload), signal);
    this.#stopServing = context.disk.serve(term => {
      this.#service = new Service({ ...context, signal: term }, roster, this.#custodian);
    });
  }

  /** Enters an added file and pins it for a day. `commit` puts a file that is not inline on the disk, as `kept`. */
  async register(
    file: Addition,
    commit: () => Promise<void>,
    options: CallOptions = {},
  ): Promise<void> {
    if (file.bytes && isInline(file)) return this.#custodian.addInline(file, file.bytes, options);
    await this.#ensureDiskRow();
    await this.#custodian.add(file, commit, options);
  }

  /** Rejects with `not-found` or `gone`. */
  async locate(id: FileId): Promise<Location> {
    const { port } = this.#context;
    const record = await readLiveRecord(port, id);
    const bytes = isInline(record) ? await readBytes(port, id) : null;
    const peers = await this.#roster.sources(record);
    return { size: record.size, bytes, peers };
  }

  /** The error `away` or `lost` if no disk with a whole copy answers; otherwise null. */
  async absence(id: FileId): Promise<FilesError | null> {
    return (await this.#inspect(id)).absence;
  }

  async status(id: FileId): Promise<FileStatus> {
    return (await this.#inspect(id)).status;
  }

  /** Rejects with the reason of the signal as soon as that fires. */
  kept(id: FileId, { signal = this.#closing.signal, onProgress }: KeptOptions = {}): Promise<void> {
    const wait = { roster: this.#roster, recruiter: this.#recruiter, onProgress, signal };
    return unlessAborted(untilKept(this.#context, id, wait), signal, reason => reason);
  }

  in(tx: RowTransaction): Pins {
    return pinsIn(tx, this.#context.port.environment);
  }

  /** Stops serving the disk and recruiting. */
  close(): void {
    this.#closing.abort(new FilesError('closed', 'the files were closed'));
    this.#stopServing();
  }

  async #inspect(id: FileId): Promise<Inspection> {
    const record = await readLiveRecord(this.#context.port, id);
    return inspect(this.#context, this.#roster, { id, record });
  }

  /** Readers find a holder by its row, which the serving tab may not have written yet. */
  async #ensureDiskRow(): Promise<void> {
    const { port, disk, space } = this.#context;
    if (this.#hasDiskRow) return;
    await port.transaction(async tx => {
      if (await diskRowIn(tx, disk.id)) return;
      const row = ownRow(this.#context, null, { free: space, wasPresent: false });
      tx.partition(DISKS).put(disk.id, row);
    });
    this.#hasDiskRow = true;
  }

  async #answer(payload: Value): Promise<Answer> {
    const { disk } = this.#context;
    const request = parseRequest(payload);
    if (request?.disk !== disk.id) return 'no';
    if (request.type === 'ping') return 'yes';
    if (request.type === 'holds') return copyOf(disk, request.id) === 'whole' ? 'yes' : 'no';
    return this.#service?.keep(request.id) ?? 'failed';
  }
}
