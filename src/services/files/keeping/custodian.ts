import type { CallOptions } from '../../../index.ts';
import type { FileId } from '../types.ts';
import { diskRowIn, isLost } from './disk-row.ts';
import { enterHold, type Use } from './holds.ts';
import { ask } from './messages.ts';
import type { Context, KeepingDisk, RowTransaction } from './port.ts';
import {
  isInline,
  keeperCountMax,
  keepersOf,
  mayKeep,
  newRecord,
  revived,
  stamped,
  withHolder,
  withoutHolders,
  type FileRecord,
  type Role,
} from './record.ts';
import type { Recruiter } from './recruiter.ts';
import type { Roster } from './roster.ts';
import { tolerate } from './routine.ts';
import { FileRows, readLiveRecord } from './rows.ts';
import type { SoleCopies } from './sole-copies.ts';
import { MERGE_MS } from './timing.ts';

/** A file that this tab adds. */
export interface Addition extends Use {
  readonly id: FileId;
  readonly size: number;
  readonly copies: number;
  /** This disk must not be a keeper. */
  readonly elsewhere: boolean;
  /** The content of a file of at most `INLINE_BYTES`; null for a larger or a guarded one. */
  readonly bytes: Uint8Array | null;
}

/** What only the tab that serves the disk knows. */
export interface Policy {
  /** Whether the disk wants to hand the file over, because it has too little space. */
  isLeaving(id: FileId): boolean;
  /** False while a merge may still bring pins. */
  mayDelete(): boolean;
}

/** What the disk has of a file, not counting its cache. */
export function copyOf(disk: KeepingDisk, id: FileId): 'whole' | 'partial' | null {
  const file = disk.file(id);
  if (file?.retention !== 'kept') return null;
  return file.missing === 0 ? 'whole' : 'partial';
}

/**
 * Makes the records agree with this browser's disk. Each step holds the file's lock, which all tabs of the browser share.
 *
 * 1. The disk enters itself as a keeper only while it has the whole file.
 * 2. It gives a file up only after a committed drop or hand-over. It enters a file without a record anew.
 */
export class Custodian {
  readonly #context: Context;
  readonly #roster: Roster;
  readonly #recruiter: Recruiter;
  readonly #sole: SoleCopies;

  constructor(context: Context, roster: Roster, recruiter: Recruiter, sole: SoleCopies) {
    this.#context = context;
    this.#roster = roster;
    this.#recruiter = recruiter;
    this.#sole = sole;
  }

  /** Stores a file with `commit`, enters it, and starts to recruit its keepers. */
  async add(file: Addition, commit: () => Promise<void>, options: CallOptions): Promise<void> {
    const { port, disk } = this.#context;
    const record = await disk.exclusive(file.id, async () => {
      await commit();
      return port.addition(async tx => {
        const rows = new FileRows(tx, file.id);
        const added = stamped(await this.#added(rows, file), this.#context);
        const entered = await this.#withOwnRole(tx, file.id, added, false);
        rows.putRecord(entered);
        if (file.bytes && isInline(entered)) rows.putBytes(file.bytes);
        // An earlier `add` without a guard may have put them there.
        if (entered.isGuarded) rows.delete('bytes');
        return entered;
      }, options);
    });
    this.#sole.notes?.onAdded(file.id, record, file);
    this.spread(file.id, record);
    const recruiting = new Promise(resolve => {
      const onEntered = (keeper: string): void => {
        if (keeper !== disk.id) resolve(keeper);
      };
      void this.#recruiter.repair(file.id, record, { onEntered }).then(resolve); // It joins the round of `spread`.
    });
    this.#sole.send(file.id, recruiting);
  }

  /**
   * Enters the disk's role in a file's record, or deletes a dropped file. Resolves to the record, or to null if the
   * file is dropped or unknown.
   */
  reconcile(id: FileId, policy: Policy): Promise<FileRecord | null> {
    const { port, disk } = this.#context;
    return disk.exclusive(id, async () => {
      const result = await port.transaction(tx => this.#reconcileIn(tx, id, policy));
      if (result !== 'delete') return result;
      await disk.remove(id);
      return null;
    });
  }

  /** Recruits the missing keepers in the background. If this disk is no keeper, it then hands the file over. */
  spread(id: FileId, record: FileRecord): void {
    const { port, disk } = this.#context;
    const role = record.holders[disk.id];
    this.#sole.note(id, record);
    const work = async (): Promise<void> => {
      const outcome = await this.#recruiter.follow(id, record, {
        onEntered: keeper => {
          if (keeper !== disk.id) this.#sole.delete(id);
        },
      });
      if (outcome !== 'enough') return;

      this.#sole.records.delete(id);
      if (role === 'spare' || role === 'partial') await this.#handOver(id);
    };
    work().catch(tolerate(port.environment));
  }

  /**
   * Offers the files that only this disk has to the disks that are present now. A steward would take seconds to find
   * them, and after a merge longer. By then this browser may have left for good.
   */
  spreadSoleCopies(): void {
    const { records } = this.#sole;
    if (records.size > 0) this.#roster.forgetStates();
    for (const [id, record] of records) this.spread(id, record);
  }

  /** The record after an `add`, which also pins the file. */
  async #added(rows: FileRows, file: Addition): Promise<FileRecord> {
    const { port, timing } = this.#context;
    const [former, hadPin] = await Promise.all([
      rows.record(),
      file.hold !== undefined && rows.hasPin(),
      rows.pinUntil(port.time.now() + timing.addedMs, file.pin),
    ]);

    const adding = { disk: this.#context.disk.id, hadPin };
    const record = await enterHold(rows, this.#renewed(former, file), file, adding);
    const isGuarded = file.bytes === null && isInline(file);
    return isGuarded ? { ...record, isGuarded } : record;
  }

  #renewed(former: FileRecord | null, { size, copies, elsewhere }: Addition): FileRecord {
    const own = { adder: this.#context.disk.id, elsewhere };
    if (former === null || former.droppedAt !== null) {
      return { ...newRecord(size, copies), ...own, holders: former?.holders ?? {} };
    }
    const takesOver = elsewhere || former.adder === null;
    return {
      ...revived(former),
      ...(takesOver && own),
      size,
      copies: Math.max(copies, former.copies),
    };
  }

  async #reconcileIn(
    tx: RowTransaction,
    id: FileId,
    policy: Policy,
  ): Promise<FileRecord | 'delete' | null> {
    const { port, disk, copies } = this.#context;
    const nowMs = port.time.now();
    const rows = new FileRows(tx, id);
    let record = await rows.currentRecord();
    if (record === null) {
      const file = disk.file(id);
      if (file?.retention !== 'kept') return null;
      // The network has begun anew, or a merge has not brought the record yet.
      await rows.pinUntil(nowMs + MERGE_MS);
      record = stamped(newRecord(file.size, copies), this.#context);
    }
    if (record.droppedAt !== null) {
      if (!policy.mayDelete()) return null;
      if (record.holders[disk.id]) rows.putRecord(withoutHolders(record, [disk.id]));
      return 'delete';
    }
    const entered = await this.#withOwnRole(tx, id, record, policy.isLeaving(id));
    if (JSON.stringify(entered.holders) !== JSON.stringify(record.holders)) rows.putRecord(entered);
    return entered;
  }

  /** The record with this disk's role. Lost disks are removed once the file has its copies without them. */
  async #withOwnRole(
    tx: RowTransaction,
    id: FileId,
    record: FileRecord,
    isLeaving: boolean,
  ): Promise<FileRecord> {
    const { disk } = this.#context;
    const others = withoutHolders(record, [disk.id]);
    const lost = await this.#lostHolders(tx, others);
    const otherCount = keepersOf(withoutHolders(others, lost)).length;
    const copy = copyOf(disk, id);
    if (copy === null) return others;
    const isWilling = disk.isDurable && !isLeaving && mayKeep(record, disk.id);
    const wholeRole: Role = isWilling && otherCount < keeperCountMax(record) ? 'keeper' : 'spare';
    const entered = withHolder(record, disk.id, copy === 'whole' ? wholeRole : 'partial');
    const pruned = withoutHolders(entered, lost);
    return keepersOf(pruned).length >= record.copies ? pruned : entered;
  }

  async #lostHolders(tx: RowTransaction, record: FileRecord): Promise<string[]> {
    const disks = Object.keys(record.holders);
    // While a new file gets its first copies, no decision depends on the answer.
    if (disks.length < record.copies) return [];
    const rows = await Promise.all(disks.map(disk => diskRowIn(tx, disk)));
    const unseen = disks.filter((_, i) => isLost(rows[i] ?? null, this.#context));
    if (unseen.length === 0) return [];
    // A present disk looks old if it has written its row by a wrong clock.
    const states = await this.#roster.states();
    return unseen.filter(disk => !states.get(disk)?.isPresent);
  }

  /** Turns the own copy into cache, if enough keepers confirm theirs. After a merge, a record alone is no proof. */
  async #handOver(id: FileId): Promise<void> {
    const { port, disk } = this.#context;
    const holders = await this.#roster.holders(await readLiveRecord(port, id));
    const answers = holders
      .filter(({ role }) => role === 'keeper')
      .map(async ({ id: keeper, peer }) => {
        const answer = await ask(port, peer, { type: 'holds', disk: keeper, id });
        return answer === 'yes' ? [keeper] : [];
      });
    const confirmed = new Set((await Promise.all(answers)).flat());
    await disk.exclusive(id, async () => {
      const isHandedOver = await port.transaction(async tx => {
        const rows = new FileRows(tx, id);
        const record = await rows.record();
        if (record === null || record.holders[disk.id] === 'keeper') return false;
        const remaining = keepersOf(record).filter(keeper => confirmed.has(keeper));
        if (remaining.length < record.copies) return false;
        rows.putRecord(withoutHolders(record, [disk.id]));
        return true;
      });
      if (isHandedOver && copyOf(disk, id)) await disk.retain(id, 'cache');
    });
  }
}
