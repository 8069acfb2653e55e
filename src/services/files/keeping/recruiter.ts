import { sleep } from '../../../kit/waiting.ts';
import type { FileId } from '../types.ts';
import { Jobs } from './jobs.ts';
import { ask } from './messages.ts';
import { planRepair, type Repair, type Standstill } from './placement.ts';
import type { Context } from './port.ts';
import { withoutHolders, type FileRecord } from './record.ts';
import type { DiskState, Roster } from './roster.ts';
import { tolerate } from './routine.ts';
import { FileRows, readLiveRecord } from './rows.ts';

const FILES_AT_ONCE = 8;

/** Pauses after failed repairs. After the last one, the file waits for the next scan of its steward. */
const RETRY_PAUSES_MS = [5_000, 30_000, 180_000, 1_200_000];

/** With `failed`, copies are missing because a disk or the ring failed, and another attempt may succeed. */
export type Outcome = Standstill | 'failed';

export interface RepairOptions {
  /** Replaces absent keepers at once, because a caller waits. */
  readonly isUrgent?: boolean;
  /** Present disks that have the whole file, and that the record does not list. */
  readonly sources?: readonly DiskState[];
  /** Called when a disk has become a keeper. */
  readonly onEntered?: (disk: string) => unknown;
}

/** Asks disks to keep files. Tabs that repair the same file choose the same disks, so they need not agree. */
export class Recruiter {
  readonly #context: Context;
  readonly #roster: Roster;
  readonly #jobs = new Jobs<Outcome>(FILES_AT_ONCE);
  readonly #listeners = new Map<FileId, Set<(disk: string) => unknown>>();
  readonly #followed = new Set<FileId>();

  constructor(context: Context, roster: Roster) {
    this.#context = context;
    this.#roster = roster;
  }

  /** Recruits keepers until the file has enough, or no disk is left to ask. `record` may be outdated. */
  repair(id: FileId, record: FileRecord, options: RepairOptions = {}): Promise<Outcome> {
    const { onEntered } = options;
    if (onEntered) this.#listeners.set(id, (this.#listeners.get(id) ?? new Set()).add(onEntered));
    return this.#jobs.run(id, async () => {
      try {
        return await this.#recruit(id, record, options);
      } catch (error) {
        if (!this.#context.signal.aborted) tolerate(this.#context.port.environment)(error);
        return 'failed';
      } finally {
        this.#listeners.delete(id);
      }
    });
  }

  /** Like `repair`, but tries again a few times after a failure. */
  follow(id: FileId, record: FileRecord, options: RepairOptions = {}): Promise<Outcome> {
    // The caller may know of a new disk, so it does not wait for the end of a pause.
    if (this.#followed.has(id)) return this.repair(id, record, options);
    this.#followed.add(id);
    return this.#persevere(id, record, options).finally(() => this.#followed.delete(id));
  }

  async #persevere(id: FileId, record: FileRecord, options: RepairOptions): Promise<Outcome> {
    const { port, signal } = this.#context;
    for (const pauseMs of RETRY_PAUSES_MS) {
      const outcome = await this.repair(id, record, options);
      if (outcome !== 'failed' || signal.aborted) return outcome;
      await sleep(port.environment, pauseMs, signal);
    }
    return this.repair(id, record, options);
  }

  async #recruit(id: FileId, known: FileRecord, options: RepairOptions): Promise<Outcome> {
    const { port, timing, signal, disk: own, space } = this.#context;
    const { isUrgent = false, sources = [] } = options;
    const refusals = new Map<string, boolean>();
    const plan = async (record: FileRecord): Promise<Repair | Standstill> => {
      signal.throwIfAborted();
      const disks = await this.#roster.states();
      const nowMs = port.time.now();
      const next = planRepair(id, record, { disks, nowMs, timing, isUrgent, sources, refusals });
      // A disk is present only a moment after it was opened, and this browser's may have the room that the others lack.
      const isOwnAwaited = space > 0 && !disks.get(own.id)?.isPresent;
      return next === 'no-space' && isOwnAwaited ? 'no-disk' : next;
    };
    let hasFailed = false;
    const recruit = async ({ id: disk, peer }: DiskState): Promise<void> => {
      const peers = sources.map(source => source.peer);
      const answer = await ask(port, peer, { type: 'keep', disk, id, sources: peers });
      if (answer !== 'working') refusals.set(disk, answer === 'full');
      if (answer === 'failed') hasFailed = true;
      if (answer === 'yes') this.#onEntered(id, disk);
    };
    // The record is read only if there may be a disk to ask. Otherwise a repair costs nothing.
    let next = await plan(known);
    while (typeof next !== 'string') {
      next = await plan(await readLiveRecord(port, id));
      if (typeof next === 'string') break;
      if (next.displaced.length > 0) await this.#unlist(id, next.displaced);
      await Promise.all(next.recruits.map(recruit));
    }
    return hasFailed && next !== 'enough' ? 'failed' : next;
  }

  #unlist(id: FileId, disks: readonly string[]): Promise<void> {
    return this.#context.port.transaction(async tx => {
      const rows = new FileRows(tx, id);
      const record = await rows.record();
      if (record) rows.putRecord(withoutHolders(record, disks));
    });
  }

  #onEntered(id: FileId, disk: string): void {
    const listeners = this.#listeners.get(id) ?? [];
    this.#listeners.delete(id);
    for (const listener of listeners) listener(disk);
  }
}
