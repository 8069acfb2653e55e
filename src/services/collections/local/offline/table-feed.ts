import { rowKey } from '../../model/index-entry.ts';
import type { RowPage } from '../../model/queries/row-order.ts';
import type { RowFeed, RowSink } from '../../support/backend.ts';
import { latestVersion } from '../../support/latest-version.ts';
import type { ObserveRequest } from './contract.ts';
import { selectRows } from './local-rows.ts';
import type { Mirror } from './mirror.ts';
import type { SavedPages } from './saved-pages.ts';
import type { Synchronizer } from './synchronizer.ts';
import type { Table } from './table.ts';

export interface TableFeedPorts {
  readonly mirror: Mirror;
  readonly pages: SavedPages;
  readonly synchronizer: Synchronizer;
  /** Resolves when the table has been read from disk, or that has failed. */
  readonly loaded: Promise<void>;
  /** Observes the query without the copy. */
  direct(): Promise<RowFeed>;
}

/** Feeds an observed query from a table, or from a gateway while the table is too large. */
export class TableFeed implements RowFeed {
  readonly #table: Table;
  readonly #request: ObserveRequest;
  readonly #sink: RowSink;
  readonly #ports: TableFeedPorts;
  /** The page that was told last, and the keys of its rows. */
  #page: RowPage | null = null;
  #keys: ReadonlySet<string> = new Set();
  /** The collection's latest version. A new one may have replaced a field of the query, although the page is the same. */
  #version: number | undefined;
  #error: unknown = null;
  #direct: Promise<RowFeed | void> | null = null;
  #isDue = false;
  #isOver = false;

  constructor(table: Table, request: ObserveRequest, sink: RowSink, ports: TableFeedPorts) {
    this.#table = table;
    this.#request = request;
    this.#sink = sink;
    this.#ports = ports;
    this.refresh();
    ports.pages.follow(request).then(
      page => {
        const isFirst = !this.#isOver && !table.listeners.has(this.#onChange);
        if (page && isFirst) sink.beginReading()(page);
      },
      (error: unknown) => sink.onError(error),
    );
  }

  refresh(): void {
    void this.#direct?.then(feed => feed?.refresh());
    if (this.#isDue) return;
    this.#isDue = true;
    const { loaded, mirror } = this.#ports;
    const tell = (): void => {
      this.#isDue = false;
      if (this.#isOver) return;
      this.#page = null;
      this.#table.listeners.add(this.#onChange);
      this.#onChange(new Set());
    };
    void loaded.then(() => mirror.view(tell));
  }

  stop(): void {
    this.#isOver = true;
    this.#table.listeners.delete(this.#onChange);
    this.#stopDirect();
  }

  #stopDirect(): void {
    void this.#direct?.then(feed => feed?.stop());
    this.#direct = null;
  }

  readonly #onChange = (keys: ReadonlySet<string>): void => {
    // After a recovery, the gateway answers until the copy is there.
    if (this.#table.isTooLarge || (this.#direct && !this.#table.hasCopy)) {
      [this.#page, this.#error] = [null, null];
      this.#direct ??= this.#ports.direct().catch((error: unknown) => this.#sink.onError(error));
      return;
    }
    this.#stopDirect();
    const { order, size, isOptimistic } = this.#request;
    const { status, error: ringError } = this.#ports.synchronizer;
    const [table, told] = [this.#table, this.#page];
    const version = latestVersion(table.context.store, table.name)?.version;
    const isKept =
      told !== null &&
      version === this.#version &&
      ![...keys].some(key => this.#mayChangePage(key));
    this.#version = version;
    const page = isKept ? told : selectRows(table, { order, window: { size } }, isOptimistic);
    // Without a copy, no rows would mean that there are none.
    const isAnswer = table.hasCopy || page.rows.length > 0 || told !== null;
    const error = table.failure ?? (isAnswer ? null : ringError);
    const [formerError, isLocal] = [this.#error, status !== 'online'];
    this.#error = error;
    if (error !== null) {
      this.#page = null;
      if (error !== formerError) this.#sink.onError(error);
    } else if (isAnswer && !(isKept && isLocal === told.isLocal)) {
      this.#page = { ...page, isLocal };
      this.#keys = new Set(page.rows.map(row => rowKey(order.idOf(row))));
      this.#sink.beginReading()(this.#page);
    }
  };

  #mayChangePage(key: string): boolean {
    // The row may have been the only one behind the page.
    if (this.#keys.has(key) || this.#page?.end !== null) return true;
    const row = this.#table.row(key, this.#request.isOptimistic);
    return row !== undefined && this.#request.order.placeOf(row) !== null;
  }
}
