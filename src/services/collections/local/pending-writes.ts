import { inMicrotask } from '../../../kit/microtask.ts';
import type { RowId, StoredRow } from '../model/index-entry.ts';
import type { RowOrder, RowWindow } from '../model/queries/row-order.ts';
import { visible } from '../model/schema/row-validator.ts';
import { changedFields, type Fields } from '../model/schema/update-fields.ts';
import type { RowCall, RowContext, RowStep } from '../support/backend.ts';
import { hasFunction } from '../support/row-steps.ts';
import { perStore } from '../support/store.ts';
import { PendingView, type PendingViewPorts, type PendingWrite } from './pending-view.ts';

/** With more pending writes, views are redrawn once for all writes of a task. */
const SYNCHRONOUS_COUNT_MAX = 100;

interface Shared {
  readonly writes: Set<PendingWrite>;
  readonly views: Set<PendingView>;
  /** Resolves when the functions of all updates so far have their previews. */
  previews: Promise<void>;
  isRedrawDue: boolean;
}

/** A page may open one collection several times. */
const sharedOf = /* @__PURE__ */ perStore<Shared>();

/** This tab's writes of a collection that are under way, and the views that show them. */
export class PendingWrites {
  readonly #context: RowContext;
  readonly #shared: Shared;

  constructor(context: RowContext) {
    this.#context = context;
    this.#shared = sharedOf(context.store, context.name, () => ({
      writes: new Set(),
      views: new Set(),
      previews: Promise.resolve(),
      isRedrawDue: false,
    }));
  }

  open(order: RowOrder, window: RowWindow, ports: Partial<PendingViewPorts> = {}): PendingView {
    const { writes, views } = this.#shared;
    const view: PendingView = new PendingView({ order, window }, writes, {
      redraw: () => {},
      reread: () => {},
      ...ports,
      close: () => void views.delete(view),
    });
    views.add(view);
    return view;
  }

  /** Shows a write until `written` rejects, or until it resolves and the view has been read again. */
  add(call: RowCall, step: Promise<RowStep>, written: Promise<unknown>): void {
    const { writes, views } = this.#shared;
    const write: PendingWrite = { id: undefined, base: undefined, apply: row => row };
    writes.add(write);
    for (const view of views) view.add(write);
    void written.then(
      () => {
        writes.delete(write);
        for (const view of views) view.onCommit(write);
      },
      () => {
        writes.delete(write);
        for (const view of views) view.remove(write);
        this.#redrawSoon();
      },
    );
    // A write without a preview shows when it is committed. If it is invalid, the call itself reports that.
    this.#preview(write, call, step).catch(() => {});
  }

  /** Has no `await` before a patch or a deletion is drawn. */
  async #preview(write: PendingWrite, call: RowCall, step: Promise<RowStep>): Promise<void> {
    if (call.type === 'insert' || call.type === 'put') {
      const { id, row = {} } = await step;
      const shown = visible(row);
      write.id = id;
      write.apply = before => (call.type === 'insert' ? (before ?? shown) : shown);
      return this.#redrawSoon();
    }
    write.base = this.#shown(call.id);
    if (call.type === 'delete') write.apply = () => undefined;
    else if (!hasFunction(call)) write.apply = this.#patch(call.update as Fields);
    else return this.#previewFunction(write, step);
    write.id = call.id;
    if (this.#shared.writes.size > SYNCHRONOUS_COUNT_MAX) this.#redrawSoon();
    else this.#redraw();
  }

  #patch(changes: Fields): PendingWrite['apply'] {
    let fields: Fields | undefined;
    return row => {
      if (!row) return row;
      try {
        fields ??= this.#context.validator.preview(row, changes);
      } catch {
        fields = {}; // The validator throws in the update too, which reports it.
      }
      return withFields(row, fields);
    };
  }

  /** Runs the function once, on the row as it is shown, and keeps the result as a patch. */
  #previewFunction(write: PendingWrite, step: Promise<RowStep>): Promise<void> {
    const preview = this.#shared.previews.then(async () => {
      const prepared = await step;
      const before = this.#shown(prepared.id);
      if (!before) return;
      const { row: stored } = await this.#context.validator.accept(before);
      const after = visible((await prepared.change(stored)) ?? {});
      const fields = changedFields(before, after).map(field => [field, after[field]] as const);
      write.id = prepared.id;
      write.apply = row => row && withFields(row, Object.fromEntries(fields));
      this.#redraw();
    });
    this.#shared.previews = preview.catch(() => {});
    return preview;
  }

  #shown(id: RowId): StoredRow | undefined {
    for (const view of this.#shared.views) {
      const row = view.shown(id);
      if (row) return row;
    }
    return undefined;
  }

  #redraw(): void {
    for (const view of [...this.#shared.views]) view.ports.redraw();
  }

  #redrawSoon(): void {
    if (this.#shared.isRedrawDue) return;
    this.#shared.isRedrawDue = true;
    inMicrotask(() => {
      this.#shared.isRedrawDue = false;
      this.#redraw();
    });
  }
}

function withFields(row: StoredRow, fields: Fields): StoredRow {
  const entries = Object.entries({ ...row, ...fields });
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined)) as StoredRow;
}
