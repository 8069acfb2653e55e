import { withFolded } from '../../model/folded.ts';
import { indexKey, type IndexEntry, type StoredRow } from '../../model/index-entry.ts';
import {
  pageOf,
  planOf,
  scan,
  scanPage,
  type Found,
  type FoundPage,
} from '../../support/query-steps.ts';
import type { QueryOptions } from '../../support/query-types.ts';
import type { IndexDeclaration } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { observedEntries } from '../runs/observed-runs.ts';
import { WHOLE, type MapEntry } from '../runs/sorted-map.ts';
import type { Derived } from './live-rows.ts';

/** Computes the first page of a query from the entries that the observations of its runs have reported. */
export class PageDeriver {
  readonly #context: OperationContext;
  readonly #query: QueryOptions;
  readonly #readRow: (entry: MapEntry) => Promise<Found | undefined>;
  /** The rows of the entries seen so far. Each change of a row replaces its entry, also if that has only its key. */
  readonly #found = new WeakMap<IndexEntry, Found>();

  /** `readRow` reads the row of an index entry; undefined if it has moved since. */
  constructor(
    context: OperationContext,
    query: QueryOptions,
    readRow: (entry: MapEntry) => Promise<Found | undefined>,
  ) {
    this.#context = context;
    this.#query = query;
    this.#readRow = readRow;
  }

  /** Null if the page has to be read. The rows are copies, which the application may change. */
  async page(runs: ReadonlySet<string>, size: number): Promise<Derived<FoundPage> | null> {
    const [plan, reverse] = [planOf(this.#context, this.#query), this.#query.isReversed];
    const range = plan ? { ...plan, reverse, limit: size + 1 } : { ...WHOLE, limit: Infinity };
    const observed = observedEntries(this.#context.layout.store, runs, range);
    if (!observed) return null;
    const { entries, runCount } = observed;
    if (!plan) {
      const all = await scan(this.#context, this.#query, [entries]);
      return { rows: structuredClone(scanPage(all, { size }, reverse)), runCount };
    }
    const { index } = plan;
    const found = index
      ? await Promise.all(entries.map(entry => this.#rowOf(index, entry)))
      : entries.map(([key, row]) => ({ key, row: row as StoredRow }));
    if (!found.every(each => each !== undefined)) return null;
    return { rows: structuredClone(pageOf(found, size, reverse)), runCount };
  }

  async #rowOf(index: IndexDeclaration, [key, value]: MapEntry): Promise<Found | undefined> {
    const entry = value as IndexEntry;
    const known = this.#found.get(entry);
    if (known) return known;
    const found = await this.#readRow([key, value]);
    if (!found) return undefined;
    // An older page may have put the row in the wrong place. A reading first moves it: see backlog.ts.
    const current = withFolded([index], await this.#context.validator.current(found.row));
    if (indexKey(index, current, entry.id) !== key) return undefined;
    this.#found.set(entry, found);
    return found;
  }
}
