import type { PeerId } from '../../kernel/machine.ts';
import type { ReplicaOut } from '../replica-contract.ts';
import { adoptViews, type ReplicaParts } from '../replica-parts.ts';
import type { ViewFinder } from '../views/view-finder.ts';
import { isSameLineage, type Lineage } from '../views/view.ts';
import { Backlog } from './backlog.ts';
import { CatchUp } from './catch-up.ts';
import { CopyTable } from './copy-table.ts';
import { Coverage } from './coverage.ts';
import { LOG_MS } from './feed.ts';
import type { Cursor, Floors, StandbyFollowOk, Stuck } from './standby-message.ts';

/** An owner waits for its young locks. If one of them does not end, the next request finds it stuck. */
const FOLLOW_MS = 2_000;

/** If the source is silent for this long, missing values are requested from all owners that have them. */
const AGAIN_MS = 1_000;

/** After this time the copy catches up by comparison instead. */
const LOST_MS = 15_000;

/** The interval at which the copy learns which deletions the owners have forgotten. */
const FLOORS_MS = 10_000;

/** The owners of a slot are looked up if they have not confirmed their view for this long. */
const LOOK_UP_MS = 4_000;

/** An owner counts as writing for this long after a commit that it has managed. */
const WRITING_MS = 10_000;

type Stream = {
  cursor: Cursor | null;
  isAsking: boolean;
  heardMs?: number;
  /** When the last request was sent whose answer reached the end of the log. */
  drainedMs?: number;
  wroteMs?: number;
};

/** The time since the logs have had no gap. */
type Run = {
  readonly backlog: Backlog;
  readonly fromMs: number;
  /** Every commit that was decided from `fromMs` up to this time is in the table or the backlog. */
  completeMs: number;
  /** Earlier values of `completeMs`, each with the time at which it was reached. */
  readonly marks: { readonly completeMs: number; readonly reachedMs: number }[];
  /** By owner, the transactions that its last full answer has left out; `stuckMs`: when there last were any. */
  readonly stuck: Map<PeerId, readonly Stuck[]>;
  stuckMs: number;
  /** The table has every commit that was decided before this time, once it has caught up. */
  atMs: number;
  /** Null once the table is consistent. */
  catchUp: CatchUp | null;
};

export type FollowerPorts = {
  readonly lineage: Lineage;
  readonly finder: ViewFinder;
  /** This peer's place among the oldest members. */
  rank(): number;
  /** The table is a consistent state with every commit that was decided before `atMs`, by `out.now`. */
  onState(table: CopyTable, atMs: number, out: ReplicaOut): void;
  onTooLarge(out: ReplicaOut): void;
  /** Commits have arrived, so the owners should be asked again soon. */
  hurry(out: ReplicaOut): void;
};

/**
 * Keeps a table up to date from the logs of all owners. A single owner would not do: it may miss a commit, or get its
 * items one by one through repair.
 *
 * Invariant: a table that was passed to `onState` changes only by whole commits together with all that they depend on,
 * and is passed again in the same step. After a gap in the logs a draft catches up, and replaces it when it is consistent.
 */
export class Follower {
  readonly #parts: ReplicaParts;
  readonly #ports: FollowerPorts;
  readonly #coverage: Coverage;
  readonly #streams = new Map<PeerId, Stream>();
  #table: CopyTable;
  #isDraft: boolean;
  #run: Run | null = null;
  /** The owner that sends large values and floors. */
  #source: PeerId | undefined;
  #floors: { readonly floors: Floors; readonly heardMs: number } | null = null;
  #floorsDueMs = 0;
  #isStopped = false;

  constructor(parts: ReplicaParts, ports: FollowerPorts, table: CopyTable | null) {
    this.#parts = parts;
    this.#ports = ports;
    this.#coverage = new Coverage(parts);
    this.#table = table ?? new CopyTable(parts.placement);
    this.#isDraft = table === null;
    this.#addOwnItems();
  }

  get isCatchingUp(): boolean {
    return this.#run?.catchUp !== null;
  }

  get isIdle(): boolean {
    return !this.isCatchingUp && !this.#run?.backlog.hasWrites && !this.#run?.stuck.size;
  }

  stop(): void {
    this.#isStopped = true;
    this.#run?.catchUp?.stop();
  }

  /** Applies what has arrived, and asks the owners again. */
  tick(out: ReplicaOut): void {
    this.#advance(out);
    if (this.#isStopped) return;
    const { slots, placement } = this.#parts;
    const cells = new Map<PeerId, number>();
    for (let slot = 0; slot < placement.slotCount; slot++) {
      const view = slots.view(slot);
      const isDoubtful = this.#coverage.confirmedMs(slot) + LOOK_UP_MS < out.now;
      if (!view || (isDoubtful && this.#streams.size > 0)) this.#ports.finder.refresh(slot, out);
      view?.owners.forEach((owner, replica) => cells.set(owner, placement.cell(slot, replica)));
    }
    for (const owner of this.#streams.keys()) {
      if (cells.has(owner)) continue;
      this.#streams.delete(owner);
      this.#coverage.forget(owner);
      this.#onGap(owner);
    }
    this.#chooseSource([...cells.keys()], out);
    for (const [owner, cell] of cells) {
      if (!this.#parts.backoff.isAbsent(owner)) this.#ask(owner, cell, out);
    }
  }

  /** Prefers an owner that is linked, and that does not need its uplink for commits of its own. */
  #chooseSource(owners: readonly PeerId[], out: ReplicaOut): void {
    const { post, ring } = this.#parts;
    const costOf = (owner: PeerId): number => {
      if (owner === ring.self.peer) return 0;
      if (post.isGone(owner)) return 3;
      return out.now < (this.#streams.get(owner)?.wroteMs ?? -Infinity) + WRITING_MS ? 2 : 1;
    };
    const least = Math.min(...owners.map(costOf));
    const best = owners.filter(owner => costOf(owner) === least);
    // The ranks of the followers spread them evenly over these owners.
    this.#source = best.sort()[Math.max(0, this.#ports.rank()) % best.length];
  }

  /** A former owner starts from its replicas, so it fetches only the difference. */
  #addOwnItems(): void {
    const { items, values, config } = this.#parts;
    if (!this.#isDraft || items.bytes > config.standbyBytesMax) return;
    const draft = this.#table;
    const own = Array.from(items.all(), ({ item }) => item);
    // Once the comparison with the owners has begun, it might not remove a deleted value among them any more.
    values.load(own, filled => {
      if (this.#run === null && this.#isDraft) draft.put(filled);
    });
  }

  /** `isStalled`: the commits that were requested again have filled the last page. They would fill each next one, too. */
  #ask(owner: PeerId, cell: number, out: ReplicaOut, isStalled = false): void {
    const stream = this.#streams.get(owner) ?? { cursor: null, isAsking: false };
    this.#streams.set(owner, stream);
    if (stream.isAsking) return;
    stream.isAsking = true;
    const askedMs = out.now;
    const wantsValues = owner === this.#source;
    const wantsFloors = wantsValues && this.#floorsDueMs <= askedMs;
    if (wantsFloors) this.#floorsDueMs = askedMs + FLOORS_MS;
    const incomplete = this.#run?.backlog.incomplete(this.#overdueMs(askedMs)) ?? [];
    const again = (isStalled ? [] : incomplete).flatMap(entries => entries.get(owner) ?? []);
    const { cursor } = stream;
    const follow = { type: 'standby.follow', cursor, wantsValues, wantsFloors, again } as const;
    this.#parts.post.ask(owner, cell, follow, FOLLOW_MS, answer => {
      stream.isAsking = false;
      if (this.#isStopped || this.#streams.get(owner) !== stream) return;
      if (answer?.type !== 'standby.followOk') return;
      // A peer that has moved to another network may still be reached by its name.
      if (!isSameLineage(answer.lineage, this.#ports.lineage)) return;
      if (answer.bytes > this.#parts.config.standbyBytesMax) return this.#ports.onTooLarge(out);
      stream.cursor = answer.cursor;
      stream.heardMs = out.now;
      if (answer.extent === 'all') stream.drainedMs = askedMs;
      this.#onAnswer(owner, answer, askedMs, out);
      const hasAdvanced = answer.cursor.next !== cursor?.next;
      if (answer.extent === 'more') this.#ask(owner, cell, out, !hasAdvanced);
      else if (![...this.#streams.values()].some(one => one.isAsking)) this.#advance(out);
    });
  }

  /** The source will not send the values that commits from before this time still lack. */
  #overdueMs(nowMs: number): number {
    const source = this.#source && this.#streams.get(this.#source);
    const { heardMs = -Infinity, drainedMs = -Infinity } = source || {};
    return nowMs < heardMs + AGAIN_MS ? drainedMs : nowMs - AGAIN_MS;
  }

  #onAnswer(owner: PeerId, answer: StandbyFollowOk, askedMs: number, out: ReplicaOut): void {
    const { commits, floors, groups } = answer;
    const nowMs = out.now;
    const isOther = this.#coverage.onAnswer(owner, answer, { askedMs, nowMs });
    if (isOther && adoptViews(this.#parts, groups, out) > 0) this.#parts.wake(out);
    if (answer.extent === 'gap') this.#onGap(owner);
    const run = this.#run;
    if (run && answer.extent === 'all') {
      if (run.stuck.delete(owner) || answer.stuck.length > 0) run.stuckMs = nowMs;
      if (answer.stuck.length > 0) run.stuck.set(owner, answer.stuck);
    }
    if (floors.length > 0) this.#floors = { floors, heardMs: nowMs };
    for (const commit of commits) {
      const manager = this.#streams.get(commit.id.manager);
      if (manager) manager.wroteMs = nowMs;
      this.#run?.backlog.add(commit, { owner, nowMs }, (...item) => this.#table.isNews(...item));
    }
    if (isOther || commits.length > 0) this.#ports.hurry(out);
  }

  /** The outcome of a transaction that was stuck at this owner may be in no other log that is followed. */
  #onGap(owner: PeerId): void {
    if (!this.#run?.stuck.has(owner)) return;
    this.#run.catchUp?.stop();
    this.#run = null;
  }

  #advance(out: ReplicaOut): void {
    const run = this.#run;
    const completeMs = run && this.#coverage.completeMs(run.completeMs);
    const { standbyBytesMax } = this.#parts.config;
    if (this.#table.items.bytes > standbyBytesMax) return this.#ports.onTooLarge(out);
    if (!run || completeMs === null) return this.#restart(out);
    const isLost = run.backlog.incomplete(out.now - LOST_MS).length > 0;
    if (isLost || run.backlog.bytes > standbyBytesMax) return this.#restart(out);
    if (completeMs > run.completeMs) run.marks.push({ completeMs, reachedMs: out.now });
    run.completeMs = completeMs;
    if (completeMs > run.fromMs) run.catchUp?.advance(out);
    if (run.catchUp?.endMs !== null) this.#apply(run, out);
  }

  /** Commits may have been missed: a draft catches up, as soon as enough logs are followed. */
  #restart(out: ReplicaOut): void {
    this.#run?.catchUp?.stop();
    this.#run = null;
    const fromMs = out.now;
    if (this.#coverage.completeMs(fromMs) === null) return;
    out.count('standby.catchUp');
    if (!this.#isDraft) this.#table = this.#table.clone();
    this.#isDraft = true;
    const catchUp = new CatchUp(this.#parts, this.#coverage, this.#table, fromMs);
    const times = { fromMs, completeMs: fromMs, atMs: fromMs, stuckMs: -Infinity };
    this.#run = { backlog: new Backlog(), ...times, marks: [], stuck: new Map(), catchUp };
  }

  #apply(run: Run, out: ReplicaOut): void {
    const { backlog, completeMs, marks } = run;
    // All commits of a mark that was reached before `completeMs` were seen before it, and so are taken now.
    const index = marks.findLastIndex(({ reachedMs }) => reachedMs < completeMs);
    const takenMs = marks[index]?.completeMs ?? run.fromMs;
    const isClear = run.stuck.size === 0 && run.stuckMs < completeMs;
    // The logs name only the recent rows of a range that a commit has read.
    if (backlog.hasWrites && (isClear ? takenMs : run.atMs) + LOG_MS <= out.now) return;
    // A draft may have commits that depend on a stuck one.
    if (run.catchUp && !isClear) return;
    const items = backlog.take(completeMs, [...run.stuck.values()].flat());
    if (!items) return;
    this.#table.put(items);
    marks.splice(0, Math.max(0, index));
    if (isClear) run.atMs = Math.max(run.atMs, backlog.hasWrites ? takenMs : completeMs);
    const { atMs } = run;
    if (this.#floors && this.#floors.heardMs < atMs && !run.catchUp) {
      this.#table.forget(this.#floors.floors);
      this.#floors = null;
    }
    // The draft may have parts of commits that were decided until its last slot was copied.
    if (atMs <= (run.catchUp?.endMs ?? -Infinity)) return;
    run.catchUp = null;
    this.#isDraft = false;
    this.#ports.onState(this.#table, atMs, out);
  }
}
