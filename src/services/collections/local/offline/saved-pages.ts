import { rowKey, type StoredRow } from '../../model/index-entry.ts';
import type { RowOrder, RowPage } from '../../model/queries/row-order.ts';
import { visible } from '../../model/schema/row-validator.ts';
import type { Catalog } from './outbox/catalog.ts';
import { stampOf, type Disk } from './disk/disk.ts';
import { isDiskError, isTransient } from './disk/failures.ts';
import { selectRows } from './copy/local-rows.ts';
import type { Mirror } from './outbox/mirror.ts';
import type { SavedPage } from './disk/records.ts';
import type { Table } from './copy/table.ts';

/** A table up to this size is read about as fast as a page. No more rows of a page are saved. */
const FEW_ROWS_COUNT = 500;
const PAGE_COUNT_MAX = 8;
const SAVE_AFTER_MS = 500;

interface PageRequest {
  readonly order: RowOrder;
  readonly size: number;
  readonly isOptimistic: boolean;
}

interface Ports {
  readonly disk: Disk;
  readonly mirror: Mirror;
  readonly catalog: Catalog;
}

/** `keys` has one row more than the page, which tells whether there are more. It is null after a change. */
interface Followed {
  readonly request: PageRequest;
  keys: ReadonlySet<string> | null;
  /** The place of that further row, if there is one. */
  bound: string | null;
}

/**
 * Keeps the first pages of a large table's queries on disk, so that the next visit shows them before it has read all
 * rows. Pages are used only with the rows and pending actions from which they were made.
 */
export class SavedPages {
  readonly #table: Table;
  readonly #ports: Ports;
  readonly #found: Promise<readonly SavedPage[]>;
  readonly #followed = new Map<string, Followed>();
  #savedStamp: string | null = null;
  #cancel: (() => void) | null = null;
  #isStopped = false;

  constructor(table: Table, ports: Ports) {
    this.#table = table;
    this.#ports = ports;
    // Queries then wait for the table, whose reading reports a failure of the disk.
    this.#found = ports.disk.readPages(table.name).catch(() => []);
    table.listeners.add(keys => this.#onChange(keys));
  }

  async hasAny(): Promise<boolean> {
    return (await this.#found).length > 0;
  }

  /** Saves the page from now on. Resolves to the one on disk; to null if there is none, or the table is loaded. */
  async follow(asked: PageRequest): Promise<RowPage | null> {
    const { order } = asked;
    const size = Math.min(asked.size, FEW_ROWS_COUNT);
    const request = { ...asked, size };
    const name = this.#nameOf(request);
    this.#add(name, request);
    const saved = (await this.#found).find(page => page.name === name);
    if (!saved || this.#table.hasCopy) return null;
    const rows = await Promise.all(saved.rows.map(row => this.#table.current(row)));
    if (this.#table.hasCopy || this.#table.revision >= 0) return null;
    const page = order.page(structuredClone(rows).map(visible), { size });
    // A larger page is served only if the query has no further rows.
    if (asked.size > size && page.end !== null) return null;

    const pending = page.rows
      .map(row => order.idOf(row))
      .filter(id => saved.pending.includes(rowKey(id)));
    return { ...page, pending: new Set(pending), isLocal: true };
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  #nameOf({ order, size, isOptimistic }: PageRequest): string {
    return `${this.#table.context.validator.version} ${size} ${isOptimistic} ${order.name}`;
  }

  #add(name: string, request: PageRequest): void {
    if (this.#followed.has(name)) return;
    // A new visit begins with the first queries of this one, and a reload with the latest.
    const middle = [...this.#followed.keys()][PAGE_COUNT_MAX / 2] ?? '';
    if (this.#followed.size === PAGE_COUNT_MAX) this.#followed.delete(middle);
    this.#followed.set(name, { request, keys: null, bound: null });
    this.#savedStamp = null;
    this.#saveSoon();
  }

  #onChange(keys: ReadonlySet<string>): void {
    for (const page of this.#followed.values()) {
      if (!page.keys || ![...keys].some(key => this.#changes(page, key))) continue;
      page.keys = null;
      this.#savedStamp = null;
    }
    this.#saveSoon();
  }

  #changes({ request: { order, isOptimistic }, keys, bound }: Followed, key: string): boolean {
    if (keys?.has(key)) return true;
    const row = this.#table.row(key, isOptimistic);
    const place = row ? order.placeOf(row) : null;
    return place !== null && (bound === null || order.compare(place, bound) < 0);
  }

  #saveSoon(): void {
    const { stored, context } = this.#table;
    if (this.#isStopped || this.#followed.size === 0 || stored.size <= FEW_ROWS_COUNT) return;
    const { environment } = context;
    this.#cancel ??= environment.after(SAVE_AFTER_MS, () => {
      this.#cancel = null;
      this.#save().catch((error: unknown) => {
        // A full disk only makes the next start slower.
        const isExpected = this.#isStopped || isDiskError(error) || isTransient(error);
        if (!isExpected) environment.reportError(error);
      });
    });
  }

  async #save(): Promise<void> {
    const { mirror, disk } = this.#ports;
    const record = await mirror.view(() => {
      const stamp = this.#stamp();
      if (stamp === null || stamp === this.#savedStamp) return null;
      this.#savedStamp = stamp;
      return { stamp, pages: Array.from(this.#followed.values(), page => this.#pageOf(page)) };
    });
    if (record) await disk.savePages(this.#table.name, record, 2 * PAGE_COUNT_MAX);
  }

  /** Null while this tab shows something else than the rows and actions on disk. */
  #stamp(): string | null {
    const { mirror, catalog } = this.#ports;
    const { revision, unsaved, failure } = this.#table;
    if (!mirror.meta || mirror.fresh.size + unsaved.size > 0 || failure !== null) return null;
    const showsAll = mirror.actions.every(
      action => action.kind === 'row' || catalog.workOf(action),
    );
    return showsAll ? stampOf(mirror.meta, revision) : null;
  }

  #pageOf(page: Followed): SavedPage {
    const table = this.#table;
    const { order, size, isOptimistic } = page.request;
    if (!page.keys) {
      const { rows } = selectRows(table, { order, window: { size: size + 1 } }, isOptimistic);
      page.keys = new Set(rows.map(row => rowKey(order.idOf(row))));
      page.bound = rows[size] ? order.placeOf(rows[size]) : null;
    }
    const keys = [...page.keys];
    const isPending = (key: string): boolean => isOptimistic && table.isPending(key);
    const rows = keys.map(key => (isPending(key) ? table.slot(key) : table.stored.get(key)));
    const name = this.#nameOf(page.request);
    return { name, rows: rows as StoredRow[], pending: keys.filter(isPending) };
  }
}
