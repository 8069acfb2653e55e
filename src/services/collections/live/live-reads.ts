import { codeOf, isContended, isRetryable, messageOf } from '../../../kit/errors.ts';
import { Listeners } from '../../../kit/listeners.ts';
import { inMicrotask } from '../../../kit/microtask.ts';
import { isSameValue } from '../../../kit/same-value.ts';
import { loadedEngine, reportOutbox, withEngine } from '../local/offline/on-demand.ts';
import { PendingView } from '../local/pending-writes.ts';
import { remoteOf } from '../local/remote.ts';
import type { RowPage } from '../model/queries/row-order.ts';
import type { Outcome, Read, Snapshot, Watch } from '../support/backend.ts';
import { environmentOf, isFinal } from '../support/environment.ts';
import { unlessOutdated } from '../support/latest-version.ts';
import { rowOrderOf } from '../support/query-steps.ts';
import type { PartitionStore } from '../support/store.ts';
import { drawPending, type Entry } from './draw-pending.ts';
import { LastKnown } from './last-known.ts';
import type { RunReads } from './live-run.ts';
import { ReadNames } from './read-names.ts';
import { TableWatch, type OrderedRead } from './table-watch.ts';

/** The pause after a failure that may pass by itself, and after any other. */
const RETRY_MS = 1_000;
const LATE_RETRY_MS = 30_000;

export interface ReadTerms {
  readonly localFirst: boolean;
  /** Whether the outcomes have this tab's pending writes. */
  readonly isOptimistic: boolean;
  /** Whether offline copies may answer. */
  readonly usesCopies: boolean;
}

/** The reads of one live function, or the one read of an observed query, and their latest outcomes. */
export class LiveReads implements RunReads {
  readonly readCountMax = 5_000;
  /** An unchanged outcome keeps its identity. */
  snapshot = new Map<Read, Outcome>();
  /** Called when the snapshot or the failure may have changed. */
  readonly listeners: Listeners;
  readonly #store: PartitionStore;
  readonly #entries = new Map<string, Entry>();
  readonly #names: ReadNames;
  readonly #terms: ReadTerms;
  /** With `localFirst`, it stands in for the ring until that has answered all reads at once. */
  #lastKnown: LastKnown | undefined;
  #failure: unknown = null;
  #taken = new Map<Read, Outcome>();
  /** Whether offline copies have answered the last attempt, so that the outcomes have the pending actions. */
  #isLocal = false;
  /** The reads with a row whose deletion is pending. They stay, because the rows of its cascade are hidden by them. */
  #deleting: ReadonlySet<Read> = new Set();
  #watch: Watch | undefined;
  #tables: TableWatch | undefined;
  #isStale = false;
  #mustBeFresh = false;
  /** Whether this tab has written since the last fresh snapshot. A new read may then need one of its commits. */
  #isEdited = false;
  #hasSkipped = false;
  #isPulling = false;
  #isDrawDue = false;
  #isStopped = false;
  #cancelRetry = (): void => {};

  constructor(store: PartitionStore, terms: ReadTerms) {
    this.#store = store;
    this.#terms = terms;
    this.#names = new ReadNames(store, 'the ring or client that was passed to live');
    this.listeners = new Listeners(environmentOf(store));
    if (!terms.localFirst || remoteOf(store)) return;
    const reads = (): Iterable<Read> => this.#entries.values();
    this.#lastKnown = new LastKnown(reads, () => this.#draw());
  }

  /** Why the last attempt to get a snapshot has failed; null if it has not, or if the last known rows stand in. */
  get failure(): unknown {
    const known = this.#standIn;
    if (!known || !isContended(this.#failure)) return this.#failure;
    return [...this.#entries.values()].some(one => known.missing.has(one)) ? this.#failure : null;
  }

  /** Offline copies have the pending actions, so they are preferred. */
  get #standIn(): LastKnown | undefined {
    return this.#watch && !this.#isLocal ? this.#lastKnown : undefined;
  }

  /** Returns the same object for equal reads, and follows it until `retain` leaves it out. */
  add({ context, query, window, isObserved = false, tellsPending = false }: Read): OrderedRead {
    const order = rowOrderOf(context, query);
    const name = `${tellsPending} ${this.#names.of({ context, query, window }, order)}`;
    const known = this.#entries.get(name);
    if (known) return known;
    // A text field that shows an observed row loses keystrokes unless the write is drawn during its call.
    const redraw = (): void => (isObserved ? this.#draw() : this.#drawSoon());
    const ports = { redraw, reread: () => this.#pull(true) };
    const view = new PendingView(context, order, { size: window.size }, ports);
    if (!this.#terms.isOptimistic) view.close();
    const entry = { context, query, window, isObserved, tellsPending, order, view };
    this.#entries.set(name, entry);
    this.#failure = null;

    // A pull goes through all reads, which a function with a look-up for each row must not pay for each of them.
    const outcome = this.#isPulling ? undefined : this.#watch?.peek?.(entry);
    if (outcome) {
      this.#taken.set(entry, outcome);
      this.snapshot.set(entry, outcome);
      return entry;
    }

    this.#pull(this.#isEdited);
    this.#standIn?.update();
    return entry;
  }

  /** Shows a page from memory, or one that the last visit has saved, unless the read has an outcome. */
  suggest(read: Read, page: RowPage): void {
    if (this.#taken.size > 0) return;
    this.#taken = new Map([[read, { page }]]);
    this.#draw();
  }

  retain(isUsed: (read: Read) => boolean): void {
    for (const [name, entry] of this.#entries) {
      if (isUsed(entry) || this.#deleting.has(entry)) continue;
      entry.view.close();
      this.#entries.delete(name);
      this.#pull(false);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#deleting = new Set();
    this.retain(() => false);
    this.#cancelRetry();
    this.#watch?.stop();
    this.#tables?.stop();
  }

  #pull(isFresh: boolean): void {
    this.#isStale = true;
    this.#mustBeFresh ||= isFresh;
    if (this.#isPulling) return;
    this.#isPulling = true;
    // Later, so that it is no part of the function, and has the other reads of this task.
    inMicrotask(() => void this.#pullAll());
  }

  async #pullAll(): Promise<void> {
    const environment = environmentOf(this.#store);
    while (this.#isStale && !this.#isStopped) {
      this.#cancelRetry();
      try {
        await this.#take();
        this.#failure = null;
      } catch (error) {
        this.#failure = error;
        this.#mustBeFresh = true;
        if (this.#isStopped) break;
        const pauseMs = isRetryable(error) ? RETRY_MS : LATE_RETRY_MS;
        const isOver = isFinal(error) || (codeOf(error) === 'aborted' && remoteOf(this.#store));
        if (!isOver) this.#cancelRetry = environment.after(pauseMs, () => this.#pull(true));
      }
      this.#draw();
    }
    this.#isPulling = false;
    if (this.#isStopped) this.stop(); // A watch may have been opened meanwhile.
  }

  async #take(): Promise<void> {
    const store = this.#store;
    const onStale = (): void => this.#pull(false);
    const onPending = (isSettled: boolean): void =>
      isSettled ? this.#pull(true) : this.#drawSoon();
    const { isOptimistic, usesCopies } = this.#terms;
    const hasEngine = () => loadedEngine(store) || reportOutbox(store).status === 'connecting';
    if (!this.#tables && usesCopies && hasEngine()) {
      this.#tables = await withEngine(
        store,
        engine => new TableWatch(engine, { isOptimistic, onStale, onPending }),
      );
    }
    const entries = [...this.#entries.values()];
    const isFresh = this.#mustBeFresh;
    this.#isStale = false;
    this.#mustBeFresh = false;
    this.#isEdited &&= !isFresh;
    const begin = () =>
      [...entries.map(({ view }) => view), this.#tables].map(one => one?.beginReading());
    let ends = isFresh ? begin() : [];
    const [first] = entries;
    const local = first ? await this.#tables?.take(entries, () => (ends = begin())) : new Map();
    this.#isLocal = !!local;
    if (local) this.#watch?.stop();
    else this.#watch ??= await first?.context.use(rows => rows.watch(onStale, first));
    if (this.#isStopped) return;
    this.#standIn?.update();
    const snapshot: Snapshot = local ?? (await (this.#watch as Watch).take(entries, isFresh));
    // The commit has asked for another reading. That one is always shown, so that constant writers cannot freeze a view.
    this.#hasSkipped = !local && !this.#hasSkipped && mayHaveOvertaken(entries, snapshot);
    if (this.#hasSkipped) return;
    this.#taken = new Map(snapshot);
    // The function has gone on to further reads, or the link has ended. The last known rows may lack this tab's commits.
    const isLastKnown = (entry: Entry): boolean => {
      const taken = this.#taken.get(entry);
      return taken ? 'page' in taken && !!taken.page.isLocal : !!this.#standIn;
    };
    if ([...this.#entries.values()].some(isLastKnown)) return void (this.#mustBeFresh ||= isFresh);
    if (!local) this.#lastKnown = undefined;
    for (const end of ends) end?.();
  }

  #drawSoon(): void {
    this.#isEdited = true;
    if (this.#isDrawDue) return;
    this.#isDrawDue = true;
    inMicrotask(() => this.#draw());
  }

  #draw(): void {
    this.#isDrawDue = false;
    if (this.#isStopped) return;
    const snapshot = new Map<Read, Outcome>();
    const outcomes = this.#standIn?.outcomes ?? this.#taken;
    const isOffline = this.#isLocal && this.#tables?.isOnline === false;
    const pages = [...this.#entries.values()].flatMap(entry => {
      const taken = outcomes.get(entry);
      // Copies have each write as soon as the outbox has it. Only an observed query must show it sooner.
      const isDrawn = this.#terms.isOptimistic && (!this.#isLocal || entry.isObserved);
      if (!isDrawn || !taken || 'error' in taken) return [];
      const overlay = this.#isLocal ? [] : [...(this.#tables?.pendingOf(entry.context.name) ?? [])];
      return { entry, page: taken.page, overlay };
    });
    const drawn = drawPending(pages);
    this.#deleting = drawn.deleting;
    for (const entry of this.#entries.values()) {
      const page = drawn.pages.get(entry);
      const former = this.snapshot.get(entry);
      const found = page ? { page } : outcomes.get(entry);
      const isMarked = (this.#terms.localFirst || entry.isObserved) && (isOffline || this.#standIn);
      const outcome = checked(entry, isMarked ? asLocal(found) : found);
      if (outcome) snapshot.set(entry, former && isSame(entry, former, outcome) ? former : outcome);
    }
    this.snapshot = snapshot;
    this.listeners.emit();
  }
}

function mayHaveOvertaken(entries: readonly Entry[], snapshot: Snapshot): boolean {
  return entries.some(entry => {
    const outcome = snapshot.get(entry);
    return outcome && 'page' in outcome && entry.view.mayHaveOvertaken(outcome.page);
  });
}

/** A query of a field that a new version has replaced may have the same rows as before, such as none. */
function checked({ context, query }: Read, outcome: Outcome | undefined): Outcome | undefined {
  try {
    return outcome && unlessOutdated(context, query, outcome);
  } catch (error) {
    return { error };
  }
}

function asLocal(outcome: Outcome | undefined): Outcome | undefined {
  return outcome && 'page' in outcome ? { page: { ...outcome.page, isLocal: true } } : outcome;
}

function isSame({ isObserved, tellsPending }: Read, a: Outcome, b: Outcome): boolean {
  const parts = ({ rows, end, isLocal = false, isCut = false, pending }: RowPage) => [
    rows,
    end,
    isLocal,
    isCut,
    (isObserved || tellsPending) && [...(pending ?? [])],
  ];
  if ('page' in a && 'page' in b) return isSameValue(parts(a.page), parts(b.page));
  return 'error' in a && 'error' in b && messageOf(a.error) === messageOf(b.error);
}
