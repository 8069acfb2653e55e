import type { Environment } from '../../../../index.ts';
import { codeOf } from '../../../../kit/errors.ts';
import { isSameValue } from '../../../../kit/same-value.ts';
import { Deferred } from '../../../../kit/waiting.ts';
import { CollectionError } from '../../model/errors.ts';
import { rowKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import type { RowOrder, RowPage, RowWindow } from '../../model/queries/row-order.ts';
import type { RowCall, RowContext, Rows, RowStep } from '../../support/backend.ts';
import { rowOrderOf } from '../../support/query-steps.ts';
import type { OfflineReadOptions, QueryOptions, ReadOptions } from '../../support/query-types.ts';
import type { RowCopy } from '../../support/row-copy.ts';
import { hasFunction } from '../../support/row-steps.ts';
import { lineageOf, type StoreCallOptions } from '../../support/store.ts';
import { inTime, PATIENCE_MS, unlessAborted, within } from '../../support/waiting.ts';
import { pendingOf } from '../pending-writes.ts';
import { leftError } from './disk/errors.ts';
import { isTransient } from './disk/failures.ts';
import type { Intake } from './outbox/intake.ts';
import { copyOf, selectRows, TableCopy } from './copy/local-rows.ts';
import { rowIntent } from './outbox/row-intent.ts';
import type { Checked, Mirror } from './outbox/mirror.ts';
import { routeOf, type Route } from './copy/read-routes.ts';
import type { SavedPages } from './saved-pages.ts';
import type { Synchronizer } from './synchronizer.ts';
import type { Table, TableListener } from './copy/table.ts';
import type { Intent } from './disk/records.ts';
import type { CallMoment } from './outbox/call-moments.ts';

/** The default timeout of calls that cannot do without the ring. */
export const TIMEOUT_MS = 10_000;

/** The codes with which the network refuses a query for its cost, or for its release. */
const COPY_ANSWERS = new Set<unknown>(['index-building', 'no-index', 'too-large', 'unsupported']);

export interface OfflinePorts {
  readonly mirror: Mirror;
  readonly pages: SavedPages;
  readonly synchronizer: Synchronizer;
  /** Resolves when the table has been read from disk, or that has failed. */
  readonly loaded: Promise<void>;
  readonly environment: Environment;
  readonly intake: Intake;
  hasLeft(): boolean;
  flush(): Promise<void>;
  detach(): void;
}

/** The reads and writes of one `Collection` object with `offline: true`. */
export class OfflineCollection implements Rows {
  readonly #copy: TableCopy;
  readonly #table: Table;
  readonly #context: RowContext;
  readonly #ports: OfflinePorts;
  readonly #onChange: TableListener = keys => {
    if (this.#copy.onChange(keys)) this.#context.onChange();
  };

  constructor(table: Table, context: RowContext, ports: OfflinePorts) {
    this.#table = table;
    this.#context = context;
    this.#ports = ports;
    this.#copy = new TableCopy(table, async read => {
      await this.#ready();
      if (table.userChangeCount > 0) await ports.synchronizer.nextRound();
      if (ports.hasLeft()) throw leftError();
      if (!table.hasCopy) await this.#firstCopy();
      else if (table.ring.isStale) await this.#refresh();
      await ports.mirror.publish();
      await ports.mirror.view(read);
    });
    table.listeners.add(this.#onChange);
  }

  get #isOnline(): boolean {
    return this.#ports.synchronizer.status === 'online';
  }

  get #isConnecting(): boolean {
    return this.#ports.synchronizer.status === 'connecting';
  }

  copy(): RowCopy {
    return this.#copy;
  }

  async count(query: QueryOptions, options: OfflineReadOptions): Promise<number> {
    const count = (): Promise<number> => this.#context.use(rows => rows.count(query, options));
    try {
      return (
        (await this.#answer(query, { size: Infinity }, options))?.rows.length ?? (await count())
      );
    } catch (error) {
      if (codeOf(error) === 'too-large') return count(); // A gateway counts more rows than it sends.
      throw error;
    }
  }

  async read(
    query: QueryOptions,
    window: RowWindow,
    options: OfflineReadOptions,
  ): Promise<RowPage> {
    const page = await this.#answer(query, window, options);
    if (page) return page;

    const read = await this.#context.use(rows => rows.read(query, window, options));
    this.#doubt(read.rows);
    return read;
  }

  /** Notes the rows that the network has shown in a later state than the copy has. Their next edit waits for the copy. */
  #doubt(rows: readonly StoredRow[]): void {
    for (const row of rows) {
      const key = rowKey(row[this.#context.key] as RowId);
      if (!isSameValue(row, this.#table.row(key, false))) this.#table.doubt(key);
    }
  }

  /** Resolves when a query can show rows from the disk: the saved pages, or else the whole copy. */
  async firstRows(): Promise<void> {
    if (!(await this.#ports.pages.hasAny())) await this.#ports.loaded;
  }

  savedPage(query: QueryOptions, size: number, isOptimistic: boolean): Promise<RowPage | null> {
    return this.#ports.pages.follow({
      order: rowOrderOf(this.#context, query),
      size,
      isOptimistic,
    });
  }

  /** Null if only the network can answer. */
  async #answer(
    query: QueryOptions,
    window: RowWindow,
    options: OfflineReadOptions,
  ): Promise<RowPage | null> {
    const { optimistic = null, isInside = false, signal } = options;
    const { environment, intake, mirror, synchronizer } = this.#ports;
    const table = this.#table;
    const order = rowOrderOf(this.#context, query, window.after);
    // An action that is being committed must not see the effects of its own run on local rows.
    const hasPending = optimistic ?? !isInside;
    const isOptimistic = optimistic === true;
    const isLinearizable = options.consistency === 'linearizable';
    const isPaged = this.#context.isRemote && window.size < Infinity && order.onlyKey === null;
    const isRefused = (): boolean => table.failure !== null && table.userChangeCount === 0;
    let isBehind = false;
    const route = (facts = {}): Route =>
      routeOf({
        isLinearizable,
        isWithoutCopy: this.#ports.hasLeft() || table.isTooLarge,
        ...{ isOptimistic, isPaged, isBehind },
        isOnline: this.#isOnline || table.lacksOwnWrites, // The ring has answered that write.
        isConnecting: this.#isConnecting,
        hasCopy: table.hasCopy || isRefused(),
        ...facts,
      });
    if (table.revision < 0 && window.after === undefined) {
      const saved = await unlessAborted(this.savedPage(query, window.size, hasPending), signal);
      // A saved page lacks the writes of this visit, and stands in only for a copy that the network would not correct.
      const isOfCopy = route({ hasCopy: true, isPaged: false }).endsWith('copy');
      if (saved && isOfCopy && !intake.isUsed) return saved;
    }
    await unlessAborted(this.#ready(), signal);
    const untilMs = environment.now() + PATIENCE_MS;
    if ((isLinearizable || !isOptimistic) && !isInside) {
      isBehind = !(await this.#untilCommitted(order, options)) && hasPending;
    }
    if (route() === 'current copy' && !isInside && table.userChangeCount > 0) {
      await inTime(environment, synchronizer.nextRound(), options);
    }
    const chosen = route();
    if (chosen === 'network') return null;
    if (isRefused()) throw table.failure;
    if (chosen === 'either') {
      const asked = this.#context.use(rows => rows.read(query, window, options));
      const reading = this.#isConnecting ? this.#whileConnecting(asked) : asked;
      const page = await this.#readInTime(reading, untilMs - environment.now(), signal);
      this.#doubt(page?.rows ?? []);
      if (page) return page;
    } else await this.#untilReadable(order, options);
    if (table.isTooLarge) return null;
    const page = await mirror.view(() => selectRows(table, { order, window }, hasPending));
    const isLocal = chosen !== 'current copy' || !this.#isOnline;
    return { ...page, rows: page.rows.map(copyOf), isLocal };
  }

  /** Waits for what the copy must have before it answers. */
  async #untilReadable({ onlyKey }: RowOrder, options: OfflineReadOptions): Promise<void> {
    const { optimistic, isInside, signal, timeoutMs } = options;
    const { environment, synchronizer } = this.#ports;
    const table = this.#table;
    if (table.hasCopy) {
      // Its observer may not have reported a write of this tab yet.
      const isDue = optimistic && !isInside && environment.now() < table.directWriteMs + TIMEOUT_MS;
      if (isDue) await unlessAborted(this.#refresh(), signal);
    } else if (optimistic) {
      // Pending rows are shown also if the others cannot be read.
      await within(environment, synchronizer.nextRound(), timeoutMs ?? TIMEOUT_MS, signal);
    } else if (onlyKey === null) {
      const first = this.#firstCopy().catch((error: unknown) => {
        if (!table.isTooLarge) throw error;
      });
      // A copy takes as long as its size needs. A transfer that is silent ends by itself.
      await inTime(environment, first, { signal, timeoutMs });
    }
  }

  async write(call: RowCall, step: Promise<RowStep>, options: StoreCallOptions): Promise<unknown> {
    const direct = (): Promise<unknown> =>
      this.#context.use(rows => rows.write(call, step, options));
    if (hasFunction(call)) return this.bypass(direct, options);
    if (this.#table.isTooLarge) return direct();
    const { intake, loaded, mirror } = this.#ports;
    const prepare = async (moment: CallMoment): Promise<Intent & Checked> => {
      const checks = this.#checksOf(call, moment);
      const [prepared] = await Promise.all([step, loaded]);
      return { ...(await rowIntent(this.#context, call, prepared)), ...checks };
    };
    try {
      const onShown = (): void => pendingOf(this.#context).handOver(step);
      const run = await mirror.moments.during(mirror.meta?.settled, moment =>
        intake.write(() => prepare(moment), options, onShown),
      );
      return run.result;
    } catch (error) {
      if (codeOf(error) === 'incomplete' && this.#table.isTooLarge) return direct();
      throw error;
    }
  }

  /** What keeps a write from replacing changes that its author has not seen. An insert replaces nothing. */
  #checksOf({ type }: RowCall, moment: CallMoment): Checked & Pick<Intent, 'contact'> {
    if (type === 'insert' || this.#context.lastWriteWins) return {};
    if (type !== 'delete') return { moment };
    return { moment, contact: this.#ports.synchronizer.contact };
  }

  /** Runs a write that cannot be stored, after the actions that are in the outbox. */
  async bypass<T>(
    direct: () => Promise<T>,
    { signal, timeoutMs = TIMEOUT_MS }: StoreCallOptions,
  ): Promise<T> {
    if (this.#context.isRemote) return direct(); // It is refused.
    if (!(await within(this.#ports.environment, this.#ports.flush(), timeoutMs, signal))) {
      const text = `this write cannot be saved in the outbox, and earlier actions were still pending after ${timeoutMs} ms: nothing was written`;
      throw new CollectionError('timeout', text);
    }
    const result = await direct();
    // The ring has just answered. A first reading may have begun before the write, and its observers may come late.
    if (!this.#isOnline) this.#table.ring.suspect();
    await within(this.#ports.environment, this.#ports.synchronizer.nextRound(), PATIENCE_MS);
    return result;
  }

  close(): void {
    this.#table.listeners.delete(this.#onChange);
    this.#ports.detach();
  }

  /** Waits a short time for the pending writes that the query may find. Returns whether they are all decided. */
  async #untilCommitted(
    { onlyKey }: RowOrder,
    { signal, timeoutMs }: ReadOptions,
  ): Promise<boolean> {
    const { environment, intake, mirror, synchronizer } = this.#ports;
    const table = this.#table;
    if (mirror.actions.length + mirror.waiting.length + mirror.fresh.size === 0) return true;
    const keys = onlyKey === null ? table.pendingKeys() : [onlyKey];
    if (!keys.some(key => table.isPending(key))) return true;
    const ended = new Deferred<void>();
    let last = Infinity;
    const isDone = (): boolean => (mirror.meta?.settled ?? 0) >= last;
    const check = (): void => {
      const { status, hasWork } = synchronizer;
      const isComing = status === 'online' || status === 'connecting';
      if (isDone() || !isComing || (!hasWork && last < Infinity)) ended.reach();
    };
    table.listeners.add(check);
    void intake.saved().then(() => {
      last = mirror.meta?.last ?? 0;
      check();
    });
    const patienceMs = Math.min(PATIENCE_MS, timeoutMs ?? Infinity);
    await within(environment, ended.reached, patienceMs, signal).finally(() =>
      table.listeners.delete(check),
    );
    return isDone() && !(mirror.waiting[0] && keys.some(key => table.isPending(key)));
  }

  async #ready(): Promise<void> {
    await this.#ports.loaded;
    await this.#ports.intake.admitted();
  }

  async #firstCopy(): Promise<void> {
    const { synchronizer, hasLeft } = this.#ports;
    if (!hasLeft()) await synchronizer.nextWholeRound();
    if (this.#table.hasCopy) return;

    if (hasLeft()) throw leftError();
    const error = this.#table.failure ?? synchronizer.error;
    if (error !== null) throw error;
  }

  async #refresh(): Promise<void> {
    const { environment, synchronizer } = this.#ports;
    if (this.#isOnline) await within(environment, synchronizer.nextRound(), PATIENCE_MS);
  }

  /**
   * The network's answer to a page that is connecting; null once the page knows that it is offline. An answer from another
   * lineage than the copy's waits for the first round, which finds out whether that has this browser's data.
   */
  #whileConnecting(reading: Promise<RowPage>): Promise<RowPage | null> {
    const { mirror, synchronizer } = this.#ports;
    const answer = new Deferred<RowPage | null>();
    const takeAnswer = (): void =>
      void reading.then(
        page => answer.reach(page),
        error => answer.fail(error),
      );

    const check = (): void => {
      if (this.#isOnline) takeAnswer();
      else if (synchronizer.status !== 'connecting') answer.reach(null);
    };
    const onAnswer = (): void => {
      if (mirror.meta?.lineage === lineageOf(this.#context.store)) takeAnswer();
    };
    this.#table.listeners.add(check);
    reading.then(onAnswer, takeAnswer);
    return answer.reached.finally(() => this.#table.listeners.delete(check));
  }

  /** Null if the ring does not answer soon, or refuses a query that the copy can answer. */
  async #readInTime(
    reading: Promise<RowPage | null>,
    timeoutMs: number,
    signal: AbortSignal | undefined,
  ): Promise<RowPage | null> {
    try {
      if (await within(this.#ports.environment, reading, timeoutMs, signal)) return await reading;
    } catch (error) {
      if (COPY_ANSWERS.has(codeOf(error))) return null;
      if (signal?.aborted || !isTransient(error)) throw error;
    }
    this.#ports.synchronizer.wake(); // It finds out whether the majority is lost.
    return null;
  }
}
