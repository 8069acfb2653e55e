import type { PeerId } from '../../../index.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { FileId } from '../types.ts';
import type { Custodian } from './custodian.ts';
import { DISKS, diskRowIn, ownRow } from './disk-row.ts';
import { Keeper } from './keeper.ts';
import type { Answer } from './messages.ts';
import { Note } from './note.ts';
import type { Context } from './port.ts';
import { Recruiter } from './recruiter.ts';
import type { Roster } from './roster.ts';
import { Routine } from './routine.ts';
import { scrub } from './scrub.ts';
import type { SoleCopies } from './sole-copies.ts';
import { Steward } from './steward.ts';
import { HOUR_MS, MINUTE_MS, SKEW_MS } from './timing.ts';

/** The disk's row is written after this time, then at growing intervals: short visits count, and long ones are quiet. */
const HEARTBEAT_MS_MIN = 5 * MINUTE_MS;
const HEARTBEAT_MS_MAX = HOUR_MS;

/** After a change of lineage, the audit waits this long for the former records before it enters files anew. */
const MERGE_WAIT_MS = 30_000;
const MERGE_POLL_MS = 3_000;

/** Refusals and deletions within this time share one write of the row. */
const CHANGE_MS = 1_000;

const AUDIT_RETRY_MS = 5 * MINUTE_MS;

/** The duties of the one tab that serves a browser's disk. They end with the signal of the context. */
export class Service {
  readonly #context: Context;
  readonly #note: Note;
  readonly #custodian: Custodian;
  readonly #keeper: Keeper;
  readonly #steward: Steward;
  readonly #heartbeats: Routine;
  readonly #sole: SoleCopies;
  readonly #uploads: Routine;
  readonly #startMs: number;
  #announced: { atMs: number; monotonicMs: number; free: number } | null = null;
  #isAttending = false;

  constructor(context: Context, roster: Roster, custodian: Custodian, sole: SoleCopies) {
    const { port, signal } = context;
    this.#context = context;
    this.#custodian = custodian;
    this.#note = new Note(context);
    const onRoom = (): void => this.#heartbeats.runWithin(CHANGE_MS);
    const onUnsettled = (): void => audits.runWithin(AUDIT_RETRY_MS);
    this.#keeper = new Keeper(context, {
      roster,
      custodian,
      note: this.#note,
      onRoom,
      onUnsettled,
    });
    // With a recruiter of its own, a long repair does not delay the files that this tab adds.
    const recruiter = new Recruiter(context, roster);
    this.#steward = new Steward(context, { roster, recruiter, note: this.#note });
    this.#startMs = port.environment.now();
    this.#heartbeats = new Routine(port.environment, signal, () => this.#heartbeat());
    const audits = new Routine(port.environment, signal, () => this.#audit());
    this.#sole = sole;
    this.#uploads = new Routine(port.environment, signal, () =>
      sole.uploadMissing().then(() => Infinity),
    );
    onAbort(signal, context.vault?.onOpen(() => this.#uploads.runWithin(0)) ?? (() => {}));
    const runAll = (): void => {
      this.#heartbeats.runWithin(0);
      audits.runWithin(0);
      custodian.spreadSoleCopies();
    };
    port.watchLineage(runAll, signal);
    const stopListening = port.time.on('step', () => this.#onStep());
    onAbort(signal, stopListening);
    runAll();
  }

  async keep(id: FileId, sources: readonly PeerId[] = []): Promise<Answer> {
    const answer = await this.#keeper.keep(id, sources);
    // The disk's row has promised too much.
    if (answer === 'full') this.#heartbeats.runWithin(CHANGE_MS);
    return answer;
  }

  #onMembers(members: readonly PeerId[]): void {
    this.#steward.onMembers(members);
    this.#sole.notes?.onMembers();
    this.#custodian.spreadSoleCopies();
  }

  /** After a large step of the shared time, the disk's row would look old, or lie in the future. */
  #onStep(): void {
    const { time, environment } = this.#context.port;
    const { atMs = Infinity, monotonicMs = 0 } = this.#announced ?? {};
    const stepMs = time.now() - atMs - (environment.now() - monotonicMs);
    if (Math.abs(stepMs) > SKEW_MS) this.#heartbeats.runWithin(CHANGE_MS);
  }

  async #heartbeat(): Promise<number> {
    const { port, timing } = this.#context;
    await this.#announce();
    const upMs = port.environment.now() - this.#startMs;
    return Math.min(Math.max(upMs, HEARTBEAT_MS_MIN), HEARTBEAT_MS_MAX, timing.lostMs / 4);
  }

  async #announce(): Promise<void> {
    const { port, disk, signal } = this.#context;
    const free = await this.#keeper.freeBytes();
    const atMs = port.time.now();
    const monotonicMs = port.environment.now();
    // A longer gap means that the machine has slept.
    const wasPresent = atMs - (this.#announced?.atMs ?? -Infinity) < 2 * HEARTBEAT_MS_MAX;
    await port.transaction(async tx => {
      const former = await diskRowIn(tx, disk.id);
      // Another tab may serve the disk by now.
      if (signal.aborted) return;
      tx.partition(DISKS).put(disk.id, ownRow(this.#context, former, { free, wasPresent }));
    });
    this.#announced = { atMs, monotonicMs, free };
  }

  async #announceIfChanged(): Promise<void> {
    if (this.#announced?.free !== (await this.#keeper.freeBytes())) await this.#announce();
  }

  async #audit(): Promise<number> {
    const { port, timing, signal } = this.#context;
    await this.#note.refresh();
    const isMerging = this.#note.isMergingWithin(MERGE_WAIT_MS);
    if (isMerging && this.#isAttending) return MERGE_POLL_MS;
    const inventory = await this.#keeper.takeInventory();
    // Others recruit a disk as soon as it attends, so its row must show its free space first.
    await this.#announceIfChanged();
    if (signal.aborted) return timing.auditMs;
    if (this.#isAttending) this.#steward.scanSoon();
    else port.attend(members => this.#onMembers(members), signal);
    this.#isAttending = true;
    if (isMerging) return MERGE_POLL_MS;
    // First, because a file that is in the vault is no sole copy.
    await this.#sole.uploadMissing().catch(() => this.#uploads.runWithin(0)); // That run reports a defect.
    const isDone = await this.#keeper.audit(inventory);
    await this.#sole.notes?.audit();
    await this.#announceIfChanged();
    await scrub(this.#context, this.#note);
    return Math.min(timing.auditMs, timing.scrubMs, isDone ? Infinity : AUDIT_RETRY_MS);
  }
}
