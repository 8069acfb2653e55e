import { Alarm } from '../../kernel/alarm.ts';
import { remember } from '../../kernel/machine.ts';
import type { From } from '../../routing/router.ts';
import type { ItemTable } from '../content/item-table.ts';
import type { LargeValues } from '../content/large-values.ts';
import type { LockTable } from '../locks/lock-table.ts';
import type { PlannedItem } from '../locks/plan.ts';
import type { ReplicaConfig, ReplicaOut, ReplicaRouter } from '../replica-contract.ts';
import { SlotGroups, slotsOf } from '../views/slot-runs.ts';
import { holdingReplicas, type SlotTable } from '../views/slot-table.ts';
import { isSameEpoch } from '../views/view.ts';
import { Capture, type CapturedCells } from './capture.ts';
import type { SnapshotFence, SnapshotRead, SnapshotRelease } from './snapshot-message.ts';

/** How long a fence lasts without a release. */
const FENCE_MS = 1_000;

/** How long an owner waits for its write locks to end. */
const DRAIN_MS = 500;

/** A capture is dropped after this time without a request. */
const IDLE_MS = 60_000;

/** Limits of all captures of a peer together. */
const CAPTURE_COUNT_MAX = 4;
const FORMER_BYTES_MAX = 64 * 2 ** 20;

/** A merge counts as under way for this long after one of its writes. */
const MERGING_MS = 5_000;

/** The number of ended fences whose late or repeated requests are ignored. */
const ENDED_COUNT_MAX = 64;

type Parts = {
  readonly items: ItemTable;
  readonly values: LargeValues;
  readonly slots: SlotTable;
  readonly locks: LockTable;
  readonly router: ReplicaRouter;
  readonly config: ReplicaConfig;
};

type Job = {
  readonly fence: number;
  /** The number of the capture in messages. */
  readonly number: number;
  readonly capture: Capture;
  /** Slots that are still to be captured. */
  readonly draining: Set<number>;
  /** The coordinator, until it has its answer. */
  asker: From | null;
  isFenced: boolean;
  readonly beganMs: number;
  /** The end of the fence; after the release, the end of the capture. */
  untilMs: number;
};

/**
 * An owner's part in snapshots: refuses writes for a moment, captures its slots, and serves the captures. Nothing of it
 * is durable, and it only ever causes a "no", which is always safe.
 *
 * Invariants: 1. a slot is captured while it is fenced, active and without a write lock; 2. nothing is captured after
 * the answer to the fence; 3. the answer to a release lists only cells that were fenced and active in one epoch from
 * their capture until then.
 */
export class Fences {
  readonly #parts: () => Parts;
  readonly #jobs = new Set<Job>();
  readonly #ended = new Map<number, true>();
  readonly #alarm = new Alarm('replica.snapshot');
  #mergeMs = -Infinity;

  constructor(parts: () => Parts) {
    this.#parts = parts;
  }

  /** The number of captures that this peer keeps. */
  get captureCount(): number {
    return this.#jobs.size;
  }

  /** Whether a cell may vote yes on the item now. */
  admits({ op, writer }: PlannedItem, nowMs: number): boolean {
    if (writer !== undefined) this.#mergeMs = nowMs; // Only a merge names another writer.
    for (const job of this.#jobs) if (job.isFenced && nowMs < job.untilMs) return op === 'read';
    return true;
  }

  /** Must be called before the key's item is replaced or removed. */
  beforeChange(key: string): void {
    let bytes = 0;
    for (const job of this.#jobs) {
      job.capture.keep(key);
      if (bytes + job.capture.formerBytes > FORMER_BYTES_MAX) this.#drop(job);
      else bytes += job.capture.formerBytes;
    }
  }

  onFence({ fence }: SnapshotFence, from: From, out: ReplicaOut): void {
    const known = this.#find(job => job.fence === fence);
    if (known?.asker) return void (known.asker = from);
    if (known || this.#ended.has(fence) || this.#jobs.size >= CAPTURE_COUNT_MAX) {
      return this.#answer(from, known, out.now);
    }
    const { items, values, slots } = this.#parts();
    const job: Job = {
      fence,
      number: Math.floor(out.random() * 2 ** 48),
      capture: new Capture(items, values),
      draining: new Set(Array.from(slots.parts(), ({ slot }) => slot)),
      asker: from,
      isFenced: true,
      beganMs: out.now,
      untilMs: out.now + FENCE_MS,
    };
    this.#jobs.add(job);
    this.#alarm.setIn(DRAIN_MS, out);
    if (job.draining.size === 0) this.#endDrain(job, out);
    for (const slot of job.draining) this.#drain(job, slot, out);
  }

  onRelease({ fence, capture: number }: SnapshotRelease, from: From, out: ReplicaOut): void {
    remember(this.#ended, fence, true, ENDED_COUNT_MAX); // It may have overtaken its fence.
    const job = this.#find(one => one.fence === fence);
    if (job?.number !== number || job.untilMs <= out.now) {
      if (job) this.#drop(job);
      return this.#answer(from, undefined, out.now);
    }
    if (job.isFenced) {
      job.isFenced = false;
      for (const [slot, { view }] of job.capture.slots) {
        if (!isSameEpoch(view, this.#active(slot)?.view ?? null)) job.capture.free(slot);
      }
    }
    job.untilMs = out.now + IDLE_MS;
    this.#answer(from, job, out.now);
  }

  onRead(
    { capture: number, kept, after, ...read }: SnapshotRead,
    from: From,
    out: ReplicaOut,
  ): void {
    const { router, config } = this.#parts();
    const type = 'snapshot.readOk';
    const job = this.#find(one => one.number === number && !one.isFenced);
    const slots = [...slotsOf(read.slots)];
    if (!job || !slots.every(slot => job.capture.slots.has(slot))) {
      return router.answer({ ...from, payload: { type, items: null, hasMore: false } });
    }
    job.untilMs = out.now + IDLE_MS;
    job.capture.read({ slots, after, bytesMax: config.portionBytes }, page =>
      router.answer({ ...from, payload: { type, ...page } }),
    );
    const needed = new Set(slotsOf(kept));
    for (const slot of job.capture.slots.keys()) if (!needed.has(slot)) job.capture.free(slot);
    if (needed.size === 0) this.#drop(job);
  }

  onTimer(out: ReplicaOut): void {
    this.#alarm.reset();
    for (const job of this.#jobs) {
      if (job.beganMs + DRAIN_MS <= out.now) this.#endDrain(job, out);
      if (job.untilMs <= out.now) this.#drop(job);
      else this.#alarm.setAt(job.asker ? job.beganMs + DRAIN_MS : job.untilMs, out);
    }
  }

  /** Captures the slot, at once or when its write locks have ended. */
  #drain(job: Job, slot: number, out: ReplicaOut): void {
    if (!job.asker) return;
    const { locks } = this.#parts();
    const cells = this.#active(slot);
    const key = cells ? locks.writtenKeyIn(slot) : undefined;
    const again = (): void => this.#drain(job, slot, out);
    const waiting = { by: null, name: `fence ${job.fence}`, again };
    if (key !== undefined && locks.wait(key, waiting)) return;
    if (cells && key === undefined) job.capture.add(slot, cells);
    job.draining.delete(slot);
    if (job.draining.size === 0) this.#endDrain(job, out);
  }

  #endDrain(job: Job, out: ReplicaOut): void {
    const { asker } = job;
    job.asker = null;
    if (asker) this.#answer(asker, job, out.now);
  }

  /** The slot's cells that answer now; null if there are none. */
  #active(slot: number): CapturedCells | null {
    const { slots, items } = this.#parts();
    const known = slots.get(slot);
    const replicas = known && !known.accepted && !known.view.isClosed ? holdingReplicas(known) : [];
    if (!known || replicas.length === 0) return null;
    return { view: known.view, replicas, digest: items.digest(slot), collected: known.collected };
  }

  #answer(to: From, job: Job | undefined, nowMs: number): void {
    const slots = job?.capture.slots ?? new Map<number, CapturedCells>();
    const grouped = new SlotGroups<CapturedCells>();
    for (const [slot, cells] of slots) {
      grouped.add(JSON.stringify([cells.view, cells.replicas]), slot, cells);
    }
    const groups = grouped.map(({ view, replicas }, runs) => ({
      slots: runs,
      view,
      replicas: [...replicas],
    }));
    const listed = job?.isFenced ? [] : groups.flatMap(group => [...slotsOf(group.slots)]);
    const contents = listed.map((slot): [string, number] => {
      const { digest = '', collected = 0 } = slots.get(slot) ?? {};
      return [digest, collected];
    });
    const capture = job?.number ?? 0;
    const isMerging = nowMs - this.#mergeMs < MERGING_MS;
    const payload = { type: 'snapshot.cells', capture, groups, contents, isMerging } as const;
    this.#parts().router.answer({ ...to, payload });
  }

  #find(isWanted: (job: Job) => boolean): Job | undefined {
    return [...this.#jobs].find(isWanted);
  }

  #drop(job: Job): void {
    job.asker = null;
    this.#jobs.delete(job);
    remember(this.#ended, job.fence, true, ENDED_COUNT_MAX);
  }
}
