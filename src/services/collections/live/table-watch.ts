import { codeOf } from '../../../kit/errors.ts';
import type { CopyPorts, Engine } from '../local/offline/engine.ts';
import { selectRows } from '../local/offline/copy/local-rows.ts';
import { areOfOneMoment } from '../local/offline/disk/joins.ts';
import type { Table, TableListener } from '../local/offline/copy/table.ts';
import type { PendingWrite } from '../local/pending-writes.ts';
import { CollectionError } from '../model/errors.ts';
import { rowKey, type RowId } from '../model/index-entry.ts';
import type { RowOrder, RowPage } from '../model/queries/row-order.ts';
import { decodeKey } from '../model/sort-key.ts';
import { latestVersion } from '../support/latest-version.ts';
import type { Outcome, Read, Snapshot } from '../support/backend.ts';

export type OrderedRead = Read & { readonly order: RowOrder };

export interface TablePorts {
  /** Whether the rows include the pending actions. */
  readonly isOptimistic: boolean;
  /** `take` may have something new. */
  onStale(): void;
  /** Other rows are pending. With `isSettled`, an action has left the outbox. */
  onPending(isSettled: boolean): void;
}

interface KnownPage {
  readonly outcome: { readonly page: RowPage };
  /** The keys of its rows. */
  readonly keys: Set<string>;
  /** The keys of the rows that may have changed since. It is up to date if there is none. */
  readonly changed: Set<string>;
}

interface Followed {
  readonly table: Table;
  readonly listener: TableListener;
  readonly pages: Map<OrderedRead, KnownPage>;
  /** The rows that the outbox has changed, until a reading of the committed rows includes them. */
  readonly held: Map<string, PendingWrite & { readonly isSettled: boolean }>;
}

/**
 * Follows reads in the offline copies, which have the pending actions. It answers only from copies of one moment. If a
 * function also reads other collections, all its committed rows come from one `Watch`, and this adds only the pending ones.
 */
export class TableWatch {
  readonly #engine: Engine;
  readonly #copies: CopyPorts;
  readonly #ports: TablePorts;
  readonly #followed = new Map<string, Followed>();
  readonly #stopListening: () => void;
  /** The observed queries that have shown pending rows before the first copy, and go on doing so. */
  readonly #begun = new WeakSet<Read>();
  #names: readonly string[] = [];
  #status = '';
  /** The names that were last noted as a join. */
  #noted = '';
  #isLocal = false;

  constructor(engine: Engine, ports: TablePorts) {
    this.#engine = engine;
    this.#copies = engine.copyPorts;
    this.#ports = ports;
    this.#stopListening = engine.listeners.add(() => {
      if (this.#status !== this.#statusNow()) ports.onStale();
    });
  }

  /** Null unless copies can answer all reads. It lacks those whose copy is about to arrive. `onRead` is called at its moment. */
  async take(reads: readonly OrderedRead[], onRead: () => void): Promise<Snapshot | null> {
    const engine = this.#engine;
    this.#names = [...new Set(reads.map(({ context }) => context.name))];
    const tables = (): (Table | undefined)[] => this.#names.map(name => engine.tables.get(name));
    // A call may wait for the ring. An observed query must meanwhile show the rows that the next edit would run on.
    const hasCalls = !reads.every(({ isObserved }) => isObserved);
    return engine.view(() => {
      this.#follow(tables());
      this.#status = this.#statusNow();
      // A new action is published only after the last call of its task.
      for (const { table } of this.#followed.values()) if (table.hasNews) table.publish();
      const wasLocal = this.#isLocal;
      this.#isLocal = tables().every(table => table && !table.isTooLarge);
      const wanted = new Set(this.#isLocal ? reads : []);
      for (const { pages, held } of this.#followed.values()) {
        for (const read of pages.keys()) if (!wanted.has(read)) pages.delete(read);
        for (const [key, { isSettled }] of held) if (isSettled && wasLocal) held.delete(key);
      }
      if (!this.#isLocal) return null;
      onRead();
      this.#noteJoin();
      const apart = this.#apart();
      if (apart.length > 0) this.#copies.synchronizer.wake();
      const outcomes = reads.map(read => [read, this.#outcomeOf(read, apart)] as const);
      return new Map(outcomes.filter((entry): entry is [OrderedRead, Outcome] => !!entry[1]));
    }, hasCalls);
  }

  /** Whether the copies follow the committed rows. */
  get isOnline(): boolean {
    return this.#copies.synchronizer.status === 'online';
  }

  /** What to draw on committed rows of a collection. */
  pendingOf(name: string): Iterable<PendingWrite> {
    return this.#followed.get(name)?.held.values() ?? [];
  }

  /** Called before a fresh reading of the committed rows. The result is called when that reading is about to be drawn. */
  beginReading(): () => void {
    const all = Array.from(this.#followed.values(), ({ held }) => [held, [...held]] as const);
    return () => {
      for (const [held, before] of all) {
        for (const [key, write] of before) {
          if (write.isSettled && held.get(key) === write) held.delete(key);
        }
      }
    };
  }

  stop(): void {
    this.#stopListening();
    this.#names = [];
    this.#follow([]);
  }

  #noteJoin(): void {
    const noted = JSON.stringify(this.#names);
    if (this.#names.length < 2 || noted === this.#noted) return;
    this.#noted = noted;
    this.#copies.mirror.noteJoin(this.#names).catch(() => {}); // The outbox reports a failing disk.
  }

  /**
   * The names of the copies that are of another moment than those that the function has read before. The earlier reads
   * must still succeed, or the next run would not reach these.
   */
  #apart(): string[] {
    const together: Table[] = [];
    return this.#names.filter(name => {
      const table = this.#engine.tables.get(name);
      if (!table?.hasCopy || table.failure !== null) return false;
      const isApart = !areOfOneMoment(this.#copies.mirror.joins, [...together, table]);
      if (!isApart) together.push(table);
      return isApart;
    });
  }

  get #isOffline(): boolean {
    const { status } = this.#copies.synchronizer;
    return status !== 'online' && status !== 'connecting';
  }

  #statusNow(): string {
    const { tables } = this.#engine;
    const roundError = this.#copies.synchronizer.error;
    const apart = this.#apart();
    const statusOf = (table?: Table) =>
      table && [
        table.hasCopy || (roundError !== null && String(codeOf(roundError))),
        codeOf(table.failure),
        latestVersion(table.context.store, table.name)?.version,
        this.#followed.get(table.name)?.table === table,
      ];
    const all = this.#names.map(name => statusOf(tables.get(name)));
    return JSON.stringify([all, apart, apart.length > 0 && this.#isOffline, this.isOnline]);
  }

  #follow(tables: readonly (Table | undefined)[]): void {
    for (const [name, { table, listener }] of this.#followed) {
      if (tables.includes(table)) continue;
      table.listeners.delete(listener);
      this.#followed.delete(name);
    }
    for (const table of tables) {
      if (!table || this.#followed.has(table.name)) continue;
      const listener: TableListener = keys => this.#onChange(own, keys);
      const own: Followed = { table, listener, pages: new Map(), held: new Map() };
      this.#followed.set(table.name, own);
      table.listeners.add(listener);
      listener(new Set(table.pendingKeys()));
    }
  }

  #onChange({ table, pages, held }: Followed, changed: ReadonlySet<string>): void {
    const keys = [...changed];
    const { isOptimistic } = this.#ports;
    const isEdited = (key: string) => table.isPending(key) || held.get(key)?.isSettled === false;
    const edited = isOptimistic ? keys.filter(isEdited) : [];
    for (const key of edited) {
      const id = decodeKey(key)[0] as RowId;
      const row = table.row(key, true);
      held.set(key, { id, apply: () => row, isSettled: !table.isPending(key) });
    }

    let isStale = !table.hasCopy && keys.length > 0;
    for (const [read, known] of keys.length > 0 ? pages : []) {
      const { order } = read;
      const { outcome, keys: shown } = known;
      const { page } = outcome;
      const mayChange = (key: string): boolean => {
        const row = table.row(key, isOptimistic);
        // The row may have been the only one behind the page.
        return shown.has(key) || page.end !== null || (row !== undefined && order.meets(row));
      };
      const { onlyKey } = order;
      const own =
        onlyKey === null ? keys.filter(mayChange) : [onlyKey].filter(key => changed.has(key));
      isStale ||= own.length > 0;
      for (const key of own) known.changed.add(key);
      // Only a page with all rows of its query can be revised. Others are selected again.
      const isWhole = page.end === null && read.window.after === undefined;
      if (own.length > 0 && !isWhole) pages.delete(read);
    }
    if (isStale) this.#ports.onStale();
    if (!this.#isLocal && edited.length > 0) {
      this.#ports.onPending(edited.some(key => !table.isPending(key)));
    }
  }

  #outcomeOf(read: OrderedRead, apart: readonly string[]): Outcome | undefined {
    const { table, pages, held } = this.#followed.get(read.context.name) as Followed;
    if (apart.includes(table.name)) {
      const text = `the offline copy of ${table.name} is of another moment than the others that this function reads: it needs a connection once`;
      return this.#isOffline ? { error: new CollectionError('incomplete', text) } : undefined;
    }
    if (table.failure !== null) return { error: table.failure };
    const known = table.hasCopy && pages.get(read);
    if (known && known.changed.size === 0) return known.outcome;

    const { isOptimistic } = this.#ports;
    if (known) {
      const revised = { page: reviseRows(table, read, isOptimistic, known) };
      if (revised.page.end === null) {
        pages.set(read, { outcome: revised, keys: known.keys, changed: new Set() });
        return revised;
      }
    }

    const page = selectRows(table, read, isOptimistic);
    if (!table.hasCopy) {
      // Without a copy, no rows would mean that there are none. A function gets pending rows once the others cannot be read.
      const { error } = this.#copies.synchronizer;
      if (read.isObserved && page.rows.length > 0) this.#begun.add(read);
      const isShown = read.isObserved ? this.#begun.has(read) : error !== null && held.size > 0;
      if (!isShown) return error === null ? undefined : { error };
    }
    const outcome = { page };
    const keys = new Set(page.rows.map(row => rowKey(read.order.idOf(row))));
    pages.set(read, { outcome, keys, changed: new Set() });
    return outcome;
  }
}

/** The page of a whole query after some rows have changed, without a look-up of the others. Updates `keys`. */
function reviseRows(
  table: Table,
  { order, window }: OrderedRead,
  isOptimistic: boolean,
  { outcome, keys, changed }: KnownPage,
): RowPage {
  const ids = new Set(Array.from(changed, key => decodeKey(key)[0] as RowId));
  const rows = outcome.page.rows.filter(row => !ids.has(order.idOf(row)));
  const pending = new Set([...(outcome.page.pending ?? [])].filter(id => !ids.has(id)));

  for (const key of changed) {
    const row = table.row(key, isOptimistic);
    keys.delete(key);
    if (!row || order.placeOf(row) === null) continue;

    rows.push(row);
    keys.add(key);
    if (isOptimistic && table.isPending(key)) pending.add(order.idOf(row));
  }

  const page = order.page(rows, window);
  const inOrder = pending.size > 0 ? page.rows.map(row => order.idOf(row)) : [];
  return { ...page, pending: new Set(inOrder.filter(id => pending.has(id))) };
}
