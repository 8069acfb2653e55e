import { sleep } from '../../../kit/waiting.ts';
import type { FileId } from '../types.ts';
import { Jobs } from './jobs.ts';
import { ask } from './messages.ts';
import { planRepair, type Standstill } from './placement.ts';
import type { Context } from './port.ts';
import type { FileRecord } from './record.ts';
import type { DiskState, Roster } from './roster.ts';
import { tolerate } from './routine.ts';
import { readLiveRecord } from './rows.ts';

const FILES_AT_ONCE = 8;

/** Pauses after failed repairs. After the last one, the file waits for the next scan of its steward. */
const RETRY_PAUSES_MS = [5_000, 30_000, 180_000, 1_200_000];

/** With `failed`, copies are missing because a disk or the ring failed, and another attempt may succeed. */
export type Outcome = Standstill | 'failed';

export interface RepairOptions {
  /** Replaces absent keepers at once, because a caller waits. */
  readonly isUrgent?: boolean;
  /** Called when a disk has become a keeper. */
  readonly onEntered?: () => void;
}

/** Asks disks to keep files. Tabs that repair the same file choose the same disks, so they need not agree. */
export class Recruiter {
  readonly #context: Context;
  readonly #roster: Roster;
  readonly #jobs = new Jobs<Outcome>(FILES_AT_ONCE);
  readonly #listeners = new Map<FileId, Set<() => void>>();
  readonly #followed = new Set<FileId>();

  constructor(context: Context, roster: Roster) {
    this.#context = context;
    this.#roster = roster;
  }

  /** Recruits keepers until the file has enough, or no disk is left to ask. `record` may be outdated. */
  repair(id: FileId, record: FileRecord, options: RepairOptions = {}): Promise<Outcome> {
    const { isUrgent = false, onEntered } = options;
    if (onEntered) this.#listeners.set(id, (this.#listeners.get(id) ?? new Set()).add(onEntered));
    return this.#jobs.run(id, async () => {
      try {
        return await this.#recruit(id, record, isUrgent);
      } catch (error) {
        if (!this.#context.signal.aborted) tolerate(this.#context.port.environment)(error);
        return 'failed';
      } finally {
        this.#listeners.delete(id);
      }
    });
  }

  /** Like `repair`, but tries again a few times after a failure. */
  follow(id: FileId, record: FileRecord): Promise<Outcome> {
    // The caller may know of a new disk, so it does not wait for the end of a pause.
    if (this.#followed.has(id)) return this.repair(id, record);
    this.#followed.add(id);
    return this.#persevere(id, record).finally(() => this.#followed.delete(id));
  }

  async #persevere(id: FileId, record: FileRecord): Promise<Outcome> {
    const { port, signal } = this.#context;
    for (const pauseMs of RETRY_PAUSES_MS) {
      const outcome = await this.repair(id, record);
      if (outcome !== 'failed' || signal.aborted) return outcome;
      await sleep(port.environment, pauseMs, signal);
    }
    return this.repair(id, record);
  }

  async #recruit(id: FileId, known: FileRecord, isUrgent: boolean): Promise<Outcome> {
    const { port, signal } = this.#context;
    const timing = { ...this.#context.timing, ...(isUrgent && { absentMs: 0 }) };
    const refusals = new Map<string, boolean>();
    const plan = async (record: FileRecord): Promise<DiskState[] | Standstill> => {
      signal.throwIfAborted();
      const disks = await this.#roster.states();
      return planRepair(id, record, { disks, nowMs: port.environment.wallMs(), timing, refusals });
    };
    let hasFailed = false;
    const recruit = async ({ id: disk, peer }: DiskState): Promise<void> => {
      const answer = await ask(port, peer, { type: 'keep', disk, id });
      if (answer !== 'working') refusals.set(disk, answer === 'full');
      if (answer === 'failed') hasFailed = true;
      if (answer === 'yes') this.#onEntered(id);
    };
    // The record is read only if there may be a disk to ask. Otherwise a repair costs nothing.
    let next = await plan(known);
    while (typeof next !== 'string') {
      next = await plan(await readLiveRecord(port, id));
      if (typeof next !== 'string') await Promise.all(next.map(recruit));
    }
    return hasFailed && next !== 'enough' ? 'failed' : next;
  }

  #onEntered(id: FileId): void {
    const listeners = this.#listeners.get(id) ?? [];
    this.#listeners.delete(id);
    for (const listener of listeners) listener();
  }
}
