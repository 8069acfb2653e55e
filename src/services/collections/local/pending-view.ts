import type { RowId, StoredRow } from '../model/index-entry.ts';
import type { RowOrder, RowPage, RowWindow } from '../model/queries/row-order.ts';

/** One of this tab's writes, as views show it before its commit. */
export interface PendingWrite {
  /** Undefined until a new row is validated. */
  id: RowId | undefined;
  /** The row as another view showed it before the write, for views that the write moves it into. */
  base: StoredRow | undefined;
  /** Idempotent, because a reading may include the commit before the writer hears of it. */
  apply: (row: StoredRow | undefined) => StoredRow | undefined;
}

export interface PendingViewPorts {
  /** The writes have changed. */
  redraw(): void;
  /** A write was committed: a reading that begins now includes it. */
  reread(): void;
  close(): void;
}

/** Draws pending writes on the rows of one query. A write stays until a reading has begun after its commit. */
export class PendingView {
  readonly ports: PendingViewPorts;
  readonly #order: RowOrder;
  readonly #window: RowWindow;
  readonly #writes: Set<PendingWrite>;
  readonly #committed = new Set<PendingWrite>();
  /** The rows that the writes have changed in the last drawing; null before the first. */
  #affected: ReadonlySet<RowId> | null = null;
  #shown = new Map<RowId, StoredRow>();

  constructor(
    { order, window }: { readonly order: RowOrder; readonly window: RowWindow },
    writes: Iterable<PendingWrite>,
    ports: PendingViewPorts,
  ) {
    this.#order = order;
    this.#window = window;
    this.#writes = new Set(writes);
    this.ports = ports;
  }

  /** The row as the last drawing has it. */
  shown(id: RowId): StoredRow | undefined {
    return this.#shown.get(id);
  }

  add(write: PendingWrite): void {
    this.#writes.add(write);
  }

  remove(write: PendingWrite): void {
    this.#writes.delete(write);
  }

  onCommit(write: PendingWrite): void {
    if (write.id === undefined || this.#affected?.has(write.id) === false) {
      return this.remove(write);
    }
    this.#committed.add(write);
    this.ports.reread();
  }

  /** Called before a reading. The result is called when that reading is about to be drawn. */
  beginReading(): () => void {
    const included = [...this.#committed];
    return () => {
      for (const write of included) {
        this.#committed.delete(write);
        this.#writes.delete(write);
      }
    };
  }

  /** The page with the pending writes on top. */
  draw(page: RowPage): RowPage {
    const order = this.#order;
    const read = new Map(page.rows.map(row => [order.idOf(row), row]));
    const changed = new Map<RowId, StoredRow | undefined>();
    const affected = new Set<RowId>();
    for (const { id, base, apply } of this.#writes) {
      if (id === undefined) continue;
      const row = apply(changed.has(id) ? changed.get(id) : (read.get(id) ?? base));
      changed.set(id, row);
      if (read.has(id) || (row && order.placeOf(row) !== null)) affected.add(id);
    }
    this.#affected = affected;
    this.#shown = read;
    if (affected.size === 0) return page;
    for (const id of affected) {
      const row = changed.get(id);
      const place = row ? order.placeOf(row) : null;
      // Rows that were not read may come before a row that lies behind the page.
      const isInside = place !== null && (page.end === null || order.compare(place, page.end) <= 0);
      if (row && isInside) read.set(id, row);
      else read.delete(id);
    }
    const { rows, end } = order.page(read.values(), this.#window);
    const ids = rows.map(row => order.idOf(row));
    const pending = new Set(ids.filter(id => affected.has(id) || page.pending?.has(id)));
    return { ...page, rows, end: end ?? page.end, pending };
  }

  close(): void {
    this.ports.close();
  }
}
