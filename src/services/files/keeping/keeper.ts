import type { PeerId } from '../../../index.ts';
import { onAbort } from '../../../kit/waiting.ts';
import { FilesError } from '../errors.ts';
import type { FileId } from '../types.ts';
import { copyOf, type Custodian, type Policy } from './custodian.ts';
import { Jobs } from './jobs.ts';
import { WORKING_MS, type Answer } from './messages.ts';
import type { Note } from './note.ts';
import type { Context } from './port.ts';
import { keeperCountMax, keepersOf, mayKeep, type FileRecord } from './record.ts';
import type { Roster } from './roster.ts';
import { tolerate } from './routine.ts';
import { readLiveRecord, scanShard, SHARDS } from './rows.ts';
import { SpaceLedger } from './space-ledger.ts';

const FILES_AT_ONCE = 4;
const REQUEST_COUNT_MAX = 256;

export interface KeeperParts {
  readonly roster: Roster;
  readonly custodian: Custodian;
  readonly note: Note;
  /** Called when a file has given back a part of the offered space. */
  readonly onRoom: () => void;
  /** Called when a change of the disk could not be entered in its file's record. */
  readonly onUnsettled: () => void;
}

/** The record of each file that the disk holds or is listed for; null if the file has none. */
export type Inventory = ReadonlyMap<FileId, FileRecord | null>;

/** Fetches, heals and deletes the files of the disk that this tab serves. */
export class Keeper {
  readonly #context: Context;
  readonly #parts: KeeperParts;
  readonly #ledger: SpaceLedger;
  readonly #policy: Policy;
  /** Requests have their own queue, so that a long audit does not delay new files. */
  readonly #requests = new Jobs<Answer>(FILES_AT_ONCE);
  readonly #chores = new Jobs<Answer>(FILES_AT_ONCE);
  readonly #fetching = new Set<FileId>();
  readonly #damaged = new Set<FileId>();
  #leaving: ReadonlySet<FileId> = new Set();

  constructor(context: Context, parts: KeeperParts) {
    const { disk, space, signal } = context;
    this.#context = context;
    this.#parts = parts;
    this.#policy = { isLeaving: id => this.#leaving.has(id), mayDelete: () => parts.note.isMerged };
    this.#ledger = new SpaceLedger(space);
    // The first inventory takes out the files that this browser has added.
    for (const { id, size } of disk.files()) if (copyOf(disk, id)) this.#ledger.add(id, size);
    const stop = disk.watch(id => this.#onDiskChange(id));
    onAbort(signal, stop);
  }

  /** The size of the largest file that the disk would accept. */
  async freeBytes(): Promise<number> {
    const { availableBytes } = await this.#context.disk.usage();
    return Math.max(0, Math.min(this.#ledger.freeBytes, availableBytes));
  }

  /** Answers a request to keep a file, and deletes a dropped one. The work goes on after the answer `working`. */
  keep(id: FileId, sources: readonly PeerId[]): Promise<Answer> {
    if (this.#requests.size >= REQUEST_COUNT_MAX) return Promise.resolve('failed');
    const job = this.#requests.run(id, () => this.#answer(() => this.#take(id, sources)));
    return new Promise(resolve => {
      const cancel = this.#context.port.environment.after(WORKING_MS, () => resolve('working'));
      void job.then(resolve).then(cancel);
    });
  }

  /** Reads all records, and works out which files use the offered space. */
  async takeInventory(): Promise<Inventory> {
    const { port, disk } = this.#context;
    const inventory = new Map<FileId, FileRecord | null>();
    for (const { id } of disk.files()) if (copyOf(disk, id)) inventory.set(id, null);
    const scans = SHARDS.map(async shard => {
      for (const [id, { record }] of await scanShard(port, shard, 'records')) {
        if (inventory.has(id) || record?.holders[disk.id]) inventory.set(id, record);
      }
    });
    await Promise.all(scans);
    for (const [id, record] of inventory) {
      if (!copyOf(disk, id)) continue;
      if (record?.adder === disk.id) this.#ledger.delete(id);
      else this.#ledger.add(id, disk.file(id)?.size ?? 0);
    }
    this.#leaving = this.#ledger.excess();
    return inventory;
  }

  /** Settles each file whose record does not agree with the disk. Resolves to false if that failed for any. */
  async audit(inventory: Inventory): Promise<boolean> {
    const answers: Promise<Answer>[] = [];
    for (const [id, record] of inventory) {
      if (record === null || !this.#agrees(id, record)) answers.push(this.#settleSoon(id));
      // A reload may have interrupted the recruiting after an `add`.
      else if (record.adder === this.#context.disk.id) this.#spreadIfWanted(id, record);
    }
    return !(await Promise.all(answers)).includes('failed');
  }

  #agrees(id: FileId, record: FileRecord): boolean {
    const { disk } = this.#context;
    if (record.droppedAt !== null) return !this.#policy.mayDelete();
    const isKeeper = record.holders[disk.id] === 'keeper' && copyOf(disk, id) === 'whole';
    const isWanted = mayKeep(record, disk.id) && keepersOf(record).length <= keeperCountMax(record);
    return isKeeper && isWanted && !this.#leaving.has(id);
  }

  #spreadIfWanted(id: FileId, record: FileRecord): void {
    if (record.releasedAt === null) this.#parts.custodian.spread(id, record);
  }

  /** A damaged piece is discarded by whichever tab reads it. */
  #onDiskChange(id: FileId): void {
    if (this.#fetching.has(id)) return;
    const copy = copyOf(this.#context.disk, id);
    if (copy === null && this.#ledger.delete(id)) this.#parts.onRoom();
    if ((copy === 'partial') === this.#damaged.has(id)) return;
    if (copy === 'partial') this.#damaged.add(id);
    else this.#damaged.delete(id);
    if (copy !== null) void this.#settleChange(id);
  }

  async #settleChange(id: FileId): Promise<void> {
    // A job that is under way may have looked at the disk already.
    if (this.#chores.has(id)) await this.#settleSoon(id);
    if ((await this.#settleSoon(id)) === 'failed') this.#parts.onUnsettled();
  }

  #settleSoon(id: FileId): Promise<Answer> {
    return this.#chores.run(id, () => this.#answer(() => this.#settle(id)));
  }

  async #answer(work: () => Promise<Answer>): Promise<Answer> {
    const { port, signal } = this.#context;
    try {
      return signal.aborted ? 'failed' : await work();
    } catch (error) {
      if (!signal.aborted) tolerate(port.environment)(error);
      return error instanceof FilesError && error.code === 'no-space' ? 'full' : 'failed';
    }
  }

  async #take(id: FileId, sources: readonly PeerId[]): Promise<Answer> {
    const { port, disk } = this.#context;
    if (copyOf(disk, id)) {
      const answer = await this.#settle(id, sources);
      // A copy that has just been deleted is fetched anew if the file has been added again.
      if (copyOf(disk, id)) return answer;
    }
    const record = await readLiveRecord(port, id);
    if (!disk.isDurable || !mayKeep(record, disk.id)) return 'no';
    if (record.size > this.#ledger.freeBytes) return 'full';
    this.#ledger.add(id, record.size);
    try {
      await this.#fetch(id, record, sources);
    } catch (error) {
      await this.#abandon(id);
      throw error;
    }
    return this.#settle(id);
  }

  /** Leaves the pieces of a failed fetch as cache, from which the next attempt resumes. */
  async #abandon(id: FileId): Promise<void> {
    const { disk } = this.#context;
    this.#ledger.delete(id);
    await disk.exclusive(id, async () => {
      // If the copy is whole, a tab of this browser has added the file meanwhile.
      if (copyOf(disk, id) === 'partial') await disk.retain(id, 'cache');
    });
  }

  /** Enters the disk's role, heals its copy, and recruits the keepers that are missing. */
  async #settle(id: FileId, sources: readonly PeerId[] = []): Promise<Answer> {
    const { disk } = this.#context;
    const { custodian } = this.#parts;
    let record = await custodian.reconcile(id, this.#policy);
    if (record?.holders[disk.id] === 'partial') {
      const damaged = record;
      const healing = await this.#answer(() => this.#fetch(id, damaged, sources).then(() => 'yes'));
      if (healing === 'yes') record = await custodian.reconcile(id, this.#policy);
    }
    if (record === null) return 'no';
    const role = record.holders[disk.id];
    // A recruiter that has asked goes on by itself. Otherwise no steward may know of the change.
    const isAsked = this.#requests.has(id);
    if (!isAsked) this.#spreadIfWanted(id, record);
    if (role === 'keeper') return 'yes';
    // The recruiter tries again. An audit does not, because a copy may be beyond healing.
    if (role === 'partial' && isAsked) return 'failed';
    return this.#leaving.has(id) ? 'full' : 'no';
  }

  async #fetch(id: FileId, record: FileRecord, sources: readonly PeerId[]): Promise<void> {
    const { disk, transfer, signal } = this.#context;
    this.#fetching.add(id);
    try {
      const { bytes, peers } = await this.#parts.roster.locate(id, record);
      await transfer.fetch(id, { bytes, peers: [...sources, ...peers] }, signal);
    } finally {
      this.#fetching.delete(id);
      if (copyOf(disk, id) === 'partial') this.#damaged.add(id);
      else this.#damaged.delete(id);
    }
  }
}
