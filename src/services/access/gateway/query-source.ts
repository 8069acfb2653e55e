import type { Tabring } from '../../../index.ts';
import type { RowId } from '../../collections/index.ts';
import {
  isLongList,
  type Read,
  type RowPage,
  type Snapshot,
  type StoredRow,
} from '../../collections/remote/client-side.ts';
import { isTransient, PAGE_SIZE, rowKey } from '../../collections/remote/gateway-side.ts';
import type { QueryHead } from '../protocol/frames.ts';
import type { ScopedQuery } from './reads.ts';
import { RETRY_MS } from './source.ts';
import { WatchSource } from './watch-source.ts';

/** How often a list that was cut looks whether the other lists have left room. */
const REGROW_MS = 5_000;

/** The rows that the lists of all visitors, or of all admitted people, have at one gateway. */
export interface ListRows {
  count: number;
}

interface Room {
  readonly held: ListRows;
  readonly rowCountMax: number;
}

/**
 * The first rows of an observed query. See `QueryHead` for their order.
 *
 * All lists count towards the rows of their `Room`. A long list gets only what the others have left, but at least a page.
 * It then follows only those rows in the ring, until there is room for more.
 */
export class QuerySource extends WatchSource {
  readonly #ring: Tabring;
  readonly #query: ScopedQuery;
  readonly #size: number;
  readonly #room: Room;
  readonly #keys = new WeakMap<StoredRow, string>();
  #read: Read | null;
  /** Its part of `held`. */
  #heldCount = 0;
  #isStopped = false;
  #cancelRetry = (): void => {};

  constructor(ring: Tabring, query: ScopedQuery, size: number, room: Room) {
    super(ring);
    this.#ring = ring;
    this.#query = query;
    this.#size = size;
    this.#room = room;
    this.#read = query.readOf({ size: this.#allowedCount });
  }

  override stop(): void {
    super.stop();
    this.#isStopped = true;
    this.#hold(0);
    this.#cancelRetry();
  }

  /** How many rows it may have now. It keeps those that it has. */
  get #allowedCount(): number {
    if (!isLongList(this.#size)) return this.#size;
    const { held, rowCountMax } = this.#room;
    const freeCount = Math.max(0, rowCountMax - held.count);
    return Math.min(this.#size, Math.max(PAGE_SIZE, this.#heldCount + freeCount));
  }

  protected async show(take: (reads: readonly Read[]) => Promise<Snapshot>): Promise<void> {
    const read = this.#read;
    const outcome = read ? (await take([read])).get(read) : undefined;
    if (this.#isStopped) return;

    const page = isLongList(this.#size)
      ? this.#query.firstRowsOf(outcome, this.#allowedCount)
      : this.#query.pageOf(outcome);
    // It was limited to the room of an earlier moment, and has outgrown that.
    const isFull = read !== null && page.end !== null && page.rows.length === read.window.size;
    if (isFull && this.#allowedCount > read.window.size) {
      this.#read = this.#query.readOf({ size: this.#allowedCount });
      return this.show(take);
    }

    this.#hold(page.rows.length);
    this.#publish(page, read?.context.key ?? '');
    if (read && page.end !== null && page.rows.length < this.#size) this.#onCut(read);
  }

  protected onError(error: unknown): void {
    this.fail(error);
    this.#cancelRetry();
    if (!isTransient(error)) return;
    this.#cancelRetry = this.#ring.environment.after(RETRY_MS, () => void this.sync(null));
  }

  #publish({ rows, end }: RowPage, keyField: string): void {
    const found = new Map<string, StoredRow>();
    for (const row of rows) {
      const key = this.#keys.get(row) ?? rowKey(row[keyField] as RowId);
      this.#keys.set(row, key);
      found.set(key, row);
    }

    const changed = [...found].filter(([key, row]) => this.entries.get(key) !== row);
    const gone = [...this.entries.keys()].filter(key => !found.has(key));
    // An observed query has no cursor. Any end says that there are more rows.
    const head: QueryHead<string> = { keys: [...found.keys()], end: end === null ? null : '' };
    this.change([...changed, ...gone.map(key => [key, undefined] as const)], head);
  }

  #hold(count: number): void {
    this.#room.held.count += count - this.#heldCount;
    this.#heldCount = count;
  }

  /** Gives up the rows that it has read beyond its room, and waits for more room. */
  #onCut(read: Read): void {
    this.#cancelRetry();
    const size = this.#allowedCount;
    if (size < read.window.size) {
      this.#read = this.#query.readOf({ size });
      void this.sync([]);
    } else if (read.window.size < this.#size) this.#awaitRoom(read.window.size);
  }

  #awaitRoom(size: number): void {
    this.#cancelRetry = this.#ring.environment.after(REGROW_MS, () => {
      if (this.#allowedCount > size) void this.sync([]);
      else this.#awaitRoom(size);
    });
  }
}
