import * as v from 'valibot';
import { randomName, type Known } from '../../../kit/claims/index.ts';
import { codeOf } from '../../../kit/errors.ts';
import { Semaphore } from '../../../kit/semaphore.ts';
import { onAbort } from '../../../kit/waiting.ts';
import type { CallOptions, ObservedRowChange, Transaction, Value } from '../../../index.ts';
import { QueueError } from '../errors.ts';
import { Mirror } from '../mirror.ts';
import type { LaneSummary } from '../protocol.ts';
import { binSchema, damaged, isSendersId, type Head, type Parked } from '../rows.ts';
import { Wakeup } from '../support/wakeup.ts';
import { Backlog } from './backlog.ts';
import { Inbox } from './inbox.ts';
import { Intake } from './intake.ts';
import type { Item, Outcome } from './item.ts';
import { Janitor } from './janitor.ts';
import { Plan } from './plan.ts';
import type { Settings } from './settings.ts';
import { Tenure, type LanePlace } from './tenure.ts';

/** Takeovers without progress after which messages run alone. */
const STALL_COUNT = 2;
/** A new consumer starts few messages before its first commit. One of about that many is to blame. */
const CAREFUL_COUNT = 32;
const FLUSH_ROWS_MAX = 240;

/** One lane for as long as this tab holds it: all that `work` and `transact` have in common. */
export class Lane {
  readonly settings: Settings;
  readonly tenure: Tenure;
  readonly backlog: Backlog;
  readonly intake: Intake;
  /** Notified whenever a handler could start, something could be committed, or the lane ends. */
  readonly wakeup: Wakeup = new Wakeup();
  readonly #mirror = new Mirror();
  readonly #inbox: Inbox;
  readonly #janitor: Janitor;
  readonly #flushes = new Semaphore(1);
  readonly #probes = new Semaphore(1);
  #careful: number;
  #probe: Value | undefined;
  #isObserving = false;
  #isAwaitingTime = false;
  /** A commit was refused because the dead letters are full. */
  #isBlocked = false;

  constructor(settings: Settings, place: LanePlace, known: Known<Head>) {
    const { ring, definition, concurrency, onError } = settings;
    const { partition } = place;
    const { archive } = settings.sender.gauge(place.index);
    const onChange = (): void => this.wakeup.notify();
    const tenure = new Tenure(settings, place, known, onChange);
    const spawn = (task: Promise<void>): void => tenure.spawn(task);
    const inbox = new Inbox({
      read: range => tenure.persist(call => ring.partition(partition).range({ ...range, ...call })),
      takenOf: sortKey => tenure.head.taken[sortKey],
      admits: lineage => tenure.admits(lineage),
      spawn,
      onChange,
      onError,
    });
    const fill = (): number => this.#mirror.fill(definition.shape.capacity);
    const { stalls, careful } = known.head;
    this.settings = settings;
    this.tenure = tenure;
    this.backlog = new Backlog(settings, inbox, onChange);
    const findWaiting = async (ids: readonly string[]): Promise<string[]> => this.findWaiting(ids);
    this.intake = new Intake({ ring, partition, inbox, archive, findWaiting, fill, spawn });
    this.#inbox = inbox;
    this.#janitor = new Janitor({
      ring,
      partition,
      archive,
      mirror: this.#mirror,
      waitingIds: () => this.#waitingIds(),
    });
    this.#careful = stalls < STALL_COUNT ? careful : CAREFUL_COUNT + (concurrency ?? 0);
    onAbort(tenure.signal, () => {
      this.backlog.close();
      onChange();
    });
  }

  /** Whether the lane is loaded, and takes segments. */
  get isOpen(): boolean {
    return this.#isObserving && !this.tenure.signal.aborted;
  }

  get mayStart(): boolean {
    const isRunning = this.isOpen && !this.tenure.isEnding && !this.#mirror.isPaused;
    return isRunning && !this.#isBlocked && this.#knowsTime();
  }

  async load(): Promise<void> {
    const { tenure } = this;
    await tenure.adoptHeads();
    const bins = new Map<string, readonly Parked[]>();
    for (const [sortKey, value] of await tenure.readAll('w/')) {
      if (!v.is(binSchema, value)) this.settings.onError(damaged(sortKey));
      else if (tenure.admits(value.lineage)) bins.set(sortKey, value.parked);
    }
    while (!this.#knowsTime() && !tenure.isEnding) await this.wakeup.wait();
    this.backlog.restore(bins);
    const partition = this.settings.ring.partition(tenure.place.partition);
    partition.observe({}, changes => this.#onRows(changes), { signal: tenure.signal });
    while (!this.#isObserving && !tenure.isEnding) await this.wakeup.wait();
    tenure.spawn(this.#janitor.run(tenure.callOptions));
  }

  /** Those of the ids whose messages still wait. */
  findWaiting(ids: readonly string[]): string[] {
    const waiting = this.#waitingIds();
    return ids.filter(id => waiting.has(id));
  }

  /** Whether the message must run alone, with its attempt committed first. */
  isRisky(item: Item): boolean {
    return this.#careful > 0 || item.isSuspect;
  }

  /** Runs a risky message. If that stops the tab, the next consumer finds the attempt counted. */
  async runAlone(item: Item, run: () => Promise<void>): Promise<void> {
    await this.settings.trials.run(async () => {
      if (this.tenure.isEnding) return;
      this.#careful = Math.max(0, this.#careful - 1);
      this.backlog.suspect(item);
      await this.flush();
      await run();
      await this.flush();
    });
  }

  /** Waits for a change. Takeovers of a lane without work must not count against its next message. */
  async idle(): Promise<void> {
    const isQuiet = this.#mirror.isPaused || this.#inbox.isEmpty;
    if (!isQuiet || this.tenure.head.stalls + this.#careful === 0) return this.wakeup.wait();
    this.#careful = 0;
    await this.#flushes.run(() => this.#commitOutcomes());
  }

  /** Commits all outcomes that are waiting now. */
  async flush(): Promise<void> {
    await this.#flushes.run(async () => {
      for (let left = this.backlog.outcomes.size; left > 0;) left -= await this.#commitOutcomes();
    });
  }

  newPlan(rowCountMax: number): Plan {
    const { ring, time, definition } = this.settings;
    const { place, head } = this.tenure;
    const { bins } = this.backlog;
    const { environment } = ring;
    return new Plan({
      ...place,
      environment,
      time,
      queue: definition.name,
      head,
      bins,
      rowCountMax,
    });
  }

  /** Commits the plan that `work` has written. If it rejects, nothing was written or the lane has ended. */
  async commit(work: (tx: Transaction) => Promise<Plan> | Plan, call: CallOptions): Promise<Plan> {
    const plan = await this.tenure.commit(async tx => {
      const result = await work(tx);
      const { head } = result;
      const progress = { revision: head.revision + 1, stalls: 0, careful: this.#careful };
      return { head: { ...head, ...progress, overhead: this.#mirror.overhead }, result };
    }, call);
    this.backlog.apply(plan);
    return plan;
  }

  /** Waits until the observer has reported all commits so far. Null if the signal fires first. */
  async summarize(signal: AbortSignal): Promise<LaneSummary | null> {
    const { ring, definition } = this.settings;
    onAbort(signal, () => this.wakeup.notify());
    return this.#probes.run(async () => {
      const probe = randomName(ring.environment);
      await ring.partition(this.tenure.place.partition).put('probe', probe, { signal });
      while (this.#probe !== probe && !signal.aborted && this.isOpen) await this.wakeup.wait();
      if (this.#probe !== probe) return null;
      return { ...this.#mirror.summarize(definition.shape.capacity), isBlocked: this.#isBlocked };
    });
  }

  /** Delays and expiry need the shared time. If it is not known, the lane is woken when it is. */
  #knowsTime(): boolean {
    const { time } = this.settings;
    if (time.isReady) return true;
    if (this.#isAwaitingTime) return false;
    this.#isAwaitingTime = true;
    void time.ready().then(() => {
      this.#isAwaitingTime = false;
      this.wakeup.notify();
    });
    return false;
  }

  /** The observer may report that a message has left its segment before it reports the bin. */
  #waitingIds(): Set<string> {
    const nowMs = this.settings.time.now();
    const ids = this.#mirror.waitingIds(nowMs);
    for (const { id, endMs = Infinity } of this.backlog.parked()) {
      if (isSendersId(id) && endMs > nowMs) ids.add(id);
    }
    return ids;
  }

  /** Commits the first outcomes, as many as fit, and resolves to their number. */
  async #commitOutcomes(): Promise<number> {
    const { outcomes } = this.backlog;
    const { items } = await this.tenure.persist(async call => {
      const plan = this.newPlan(FLUSH_ROWS_MAX);
      for (const [item, outcome] of outcomes) {
        if (!plan.hasRoom) break;
        plan.add(item, outcome);
      }
      try {
        return await this.commit(tx => plan.write(tx), call);
      } catch (error) {
        if (codeOf(error) === 'busy' && plan.hasDeadLetters) this.#block(error);
        throw error;
      }
    });
    for (const item of items) {
      const [, outcome] = outcomes.shift() ?? [];
      if (outcome?.type === 'dead') this.#reportDead(item, outcome);
    }
    this.#isBlocked = false;
    this.wakeup.notify();
    return items.length;
  }

  /** Called when the letter is stored, so that the listener finds it. */
  #reportDead({ attempts }: Item, { error, cause }: Extract<Outcome, { type: 'dead' }>): void {
    const { definition, onFailure, onError } = this.settings;
    if (onFailure) return;

    const name = JSON.stringify(definition.name);
    const text = `the queue ${name} has given a message up after attempt ${attempts}, and keeps it in dead.list(): ${error.message}`;
    onError(new QueueError('dead-letter', text, { cause }));
  }

  #block(cause: unknown): void {
    if (this.#isBlocked) return;
    this.#isBlocked = true;
    const name = JSON.stringify(this.settings.definition.name);
    const text = `a lane of the queue ${name} has stopped because the dead letters are full; retry or discard some`;
    this.settings.onError(new QueueError('dead-letters-full', text, { cause }));
  }

  #onRows(changes: readonly ObservedRowChange[]): void {
    const { tenure } = this;
    const { lineage } = tenure.place;
    const written = changes.filter(({ value }) => value !== undefined);
    const { heads } = this.#mirror.apply(changes);
    const head = heads.get(lineage);
    // The observer may be behind, so only a higher epoch or a deleted head tells of another holder.
    if (head ? head.epoch > tenure.head.epoch : this.#isObserving) return tenure.abort();
    for (const other of heads.keys()) tenure.admits(other);
    this.#probe = written.find(({ sortKey }) => sortKey === 'probe')?.value ?? this.#probe;
    this.#inbox.hint(written);
    this.#isObserving = true;
    this.#janitor.onChange();
    this.wakeup.notify();
  }
}
