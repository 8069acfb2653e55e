import type { Tabring } from '../../../index.ts';
import type { RowId } from '../../collections/index.ts';
import type { Read, Snapshot } from '../../collections/remote/client-side.ts';
import { isTransient, rowKey } from '../../collections/remote/gateway-side.ts';
import type { QueryHead } from '../protocol/frames.ts';
import type { ScopedQuery } from './reads.ts';
import { RETRY_MS } from './source.ts';
import { WatchSource } from './watch-source.ts';

/** The first rows of an observed query. See `QueryHead` for their order. */
export class QuerySource extends WatchSource {
  readonly #ring: Tabring;
  readonly #query: ScopedQuery;
  readonly #read: Read | null;
  #cancelRetry = (): void => {};

  constructor(ring: Tabring, query: ScopedQuery, size: number) {
    super(ring);
    this.#ring = ring;
    this.#query = query;
    this.#read = query.readOf({ size });
  }

  override stop(): void {
    super.stop();
    this.#cancelRetry();
  }

  protected async show(take: (reads: readonly Read[]) => Promise<Snapshot>): Promise<void> {
    const read = this.#read;
    const { rows, end } = this.#query.pageOf(read ? (await take([read])).get(read) : undefined);
    const found = new Map(rows.map(row => [rowKey(row[read?.context.key ?? ''] as RowId), row]));
    const gone = [...this.entries.keys()].filter(key => !found.has(key));
    // An observed query has no cursor. Any end says that there are more rows.
    const head: QueryHead<string> = { keys: [...found.keys()], end: end === null ? null : '' };
    this.change([...found, ...gone.map(key => [key, undefined] as const)], head);
  }

  protected onError(error: unknown): void {
    this.fail(error);
    this.#cancelRetry();
    if (!isTransient(error)) return;
    this.#cancelRetry = this.#ring.environment.after(RETRY_MS, () => void this.sync(null));
  }
}
