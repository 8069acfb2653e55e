import type { Environment } from '../../../../index.ts';
import { CollectionError } from '../../model/errors.ts';
import { rowKey } from '../../model/index-entry.ts';
import { RowOrder, type RowPage, type RowWindow } from '../../model/queries/row-order.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import type {
  ObserveTerms,
  RowCall,
  RowContext,
  RowFeed,
  RowSink,
  RowStep,
} from '../../support/backend.ts';
import { rowOrderOf } from '../../support/query-steps.ts';
import type { QueryOptions, ReadOptions } from '../../support/query-types.ts';
import { RowCopy } from '../../support/row-copy.ts';
import { hasFunction } from '../../support/row-steps.ts';
import type { StoreCallOptions } from '../../support/store.ts';
import { inTime, unlessAborted, within } from '../../support/waiting.ts';
import type { OfflineRows } from './contract.ts';
import { leftError } from './errors.ts';
import { isTransient } from './failures.ts';
import type { Intake } from './intake.ts';
import { selectRows, TableCopy } from './local-rows.ts';
import { rowIntent } from './row-intent.ts';
import { TableFeed, type TableFeedPorts } from './table-feed.ts';
import type { Table, TableListener } from './table.ts';

/** How long a call waits for a ring that answered until just now, before it uses the local copy. */
export const PATIENCE_MS = 2_000;
/** The default timeout of calls that cannot do without the ring. */
export const TIMEOUT_MS = 10_000;

export interface OfflinePorts extends TableFeedPorts {
  readonly environment: Environment;
  readonly intake: Intake;
  hasLeft(): boolean;
  flush(): Promise<void>;
  detach(): void;
}

interface FindRequest {
  readonly order: RowOrder;
  readonly window: RowWindow;
  /** Reads the rows from the ring. */
  read(): Promise<RowPage>;
}

/** The reads and writes of one `Collection` object with `offline: true`. */
export class OfflineCollection implements OfflineRows {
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

  copy(): RowCopy {
    return this.#copy;
  }

  async count(query: QueryOptions, options: ReadOptions): Promise<number> {
    return (await this.read(query, { size: Infinity }, options)).rows.length;
  }

  async read(query: QueryOptions, window: RowWindow, options: ReadOptions): Promise<RowPage> {
    const { optimistic = false, signal, timeoutMs } = options;
    const request: FindRequest = {
      order: rowOrderOf(this.#context, query, window.after),
      window,
      read: () => this.#context.use(rows => rows.read(query, window, options)),
    };
    const { environment, mirror, synchronizer } = this.#ports;
    const table = this.#table;
    const saved =
      table.revision < 0 && (await unlessAborted(this.#savedPage(request, optimistic), signal));
    if (saved) return saved;
    await unlessAborted(this.#ready(), signal);
    if (this.#ports.hasLeft()) return request.read(); // It rejects, as for any collection.
    if (table.failure !== null) throw table.failure;
    // A gateway's cursors belong to the index of the read rule, so pages come from the copy, which it keeps current.
    const isPaged =
      this.#context.isRemote && request.window.size < Infinity && request.order.onlyKey === null;
    if (isPaged && !table.hasCopy && !optimistic) {
      await inTime(environment, this.#firstCopy(), { signal, timeoutMs: timeoutMs ?? TIMEOUT_MS });
    } else if (!table.hasCopy) {
      if (!optimistic) return request.read();
      // Pending rows are shown also if the others cannot be read.
      await within(environment, synchronizer.nextRound(), timeoutMs ?? TIMEOUT_MS, signal);
    } else if (!optimistic && !isPaged && this.#isOnline) {
      const page = await this.#readInTime(request, signal);
      for (const row of page?.rows ?? []) {
        const key = rowKey(request.order.idOf(row));
        if (!isSameValue(row, table.row(key, false))) table.doubt(key);
      }
      if (page) return page;
    }
    const page = await mirror.view(() => selectRows(table, request, optimistic));
    return { ...page, isLocal: !(optimistic || isPaged) || !this.#isOnline };
  }

  observe(query: QueryOptions, terms: ObserveTerms, sink: RowSink): RowFeed {
    const request = { ...terms, order: rowOrderOf(this.#context, query) };
    return new TableFeed(this.#table, request, sink, this.#ports);
  }

  async write(call: RowCall, step: Promise<RowStep>, options: StoreCallOptions): Promise<unknown> {
    const direct = (): Promise<unknown> =>
      this.#context.use(rows => rows.write(call, step, options));
    if (hasFunction(call)) return this.bypass(direct, options);
    const { intake, loaded } = this.#ports;
    const prepare = () =>
      Promise.all([step, loaded]).then(([prepared]) => rowIntent(this.#context, call, prepared));
    return (await intake.write(prepare, options)).result;
  }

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

  /** Null if the read must see a write of this tab, or can ask the ring. */
  async #savedPage({ order, window }: FindRequest, isOptimistic: boolean): Promise<RowPage | null> {
    if (window.after !== undefined) return null;
    const page = await this.#ports.pages.follow({ order, size: window.size, isOptimistic });
    const isForRing = this.#ports.hasLeft() || (this.#isOnline && !isOptimistic);
    return isForRing || this.#ports.intake.isUsed ? null : page;
  }

  async #ready(): Promise<void> {
    await this.#ports.loaded;
    await this.#ports.intake.admitted();
  }

  async #firstCopy(): Promise<void> {
    const { synchronizer } = this.#ports;
    await synchronizer.nextRound();
    const error = this.#table.failure ?? synchronizer.error;
    if (!this.#table.hasCopy && error !== null) throw error;
  }

  async #refresh(): Promise<void> {
    const { environment, synchronizer } = this.#ports;
    if (this.#isOnline) await within(environment, synchronizer.nextRound(), PATIENCE_MS);
  }

  /** Null if the ring does not answer soon. */
  async #readInTime(
    { read }: FindRequest,
    signal: AbortSignal | undefined,
  ): Promise<RowPage | null> {
    const reading = read();
    try {
      if (await within(this.#ports.environment, reading, PATIENCE_MS, signal)) return await reading;
    } catch (error) {
      if (signal?.aborted || !isTransient(error)) throw error;
    }
    this.#ports.synchronizer.wake(); // It finds out whether the majority is lost.
    return null;
  }
}
