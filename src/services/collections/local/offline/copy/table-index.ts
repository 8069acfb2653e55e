import { countLeading } from '../../../../../kit/sorted.ts';
import { CollectionError } from '../../../model/errors.ts';
import { withFolded } from '../../../model/folded.ts';
import { indexKey, type RowId, type StoredRow } from '../../../model/index-entry.ts';
import type { Span } from '../../../model/queries/merged-spans.ts';
import type { IndexDeclaration } from '../../../model/schema-record.ts';
import { compareKeys } from '../../../model/sort-key.ts';

/** Up to this many changes are made in place. With more, sorting all entries again is faster. */
const FEW_COUNT = 256;

/** A row's sort key in the index, and its own key. Rows from before a unique index may share a place. */
export type IndexEntry = { readonly place: string; readonly key: string };

export interface IndexChange {
  readonly key: string;
  readonly before?: StoredRow | undefined;
  readonly after: StoredRow | undefined;
}

/** The committed rows of a local copy in the order of one index, in memory. */
export class TableIndex {
  /** The keys of the rows that the index cannot have. A query that only borrows its order still finds them. */
  readonly misfits = new Set<string>();
  /** Null for the order of the rows' keys. */
  readonly #index: IndexDeclaration | null;
  readonly #keyField: string;
  #entries: IndexEntry[] = [];

  constructor(index: IndexDeclaration | null, keyField: string) {
    this.#index = index;
    this.#keyField = keyField;
  }

  /** Takes at most one change for each row. */
  apply(changes: readonly IndexChange[]): void {
    for (const { key } of changes) this.misfits.delete(key);
    if (changes.length > FEW_COUNT) {
      const keys = new Set(changes.map(({ key }) => key));
      this.#entries = this.#entries
        .filter(({ key }) => !keys.has(key))
        .concat(changes.flatMap(({ key, after }) => this.#newEntry(key, after) ?? []))
        .sort(compareEntries);
      return;
    }
    for (const { key, before, after } of changes) {
      const former = this.#entryOf(key, before);
      const next = this.#newEntry(key, after);
      if (former?.place === next?.place) continue;
      if (former) this.#entries.splice(this.#positionOf(former), 1);
      if (next) this.#entries.splice(this.#positionOf(next), 0, next);
    }
  }

  /**
   * The entries of a span, without the leading ones that a cursor has passed. A cursor may stand between rows that share
   * a place, so the last place that it has passed is included.
   */
  *walk(
    span: Span,
    isReversed: boolean,
    isPassed: (entry: IndexEntry) => boolean,
  ): Generator<IndexEntry> {
    const low = this.#positionOf({ place: span.from, key: '' });
    const high = this.#positionOf({ place: span.to, key: '' });
    const entryAt = (at: number): IndexEntry =>
      this.#entries[isReversed ? high - 1 - at : low + at] as IndexEntry;
    const passedCount = countLeading({ length: high - low }, (_, at) => isPassed(entryAt(at)));
    let at = passedCount;
    while (at > 0 && entryAt(at - 1).place === entryAt(passedCount - 1).place) at -= 1;
    for (; at < high - low; at++) yield entryAt(at);
  }

  #positionOf(entry: IndexEntry): number {
    return countLeading(this.#entries, other => compareEntries(other, entry) < 0);
  }

  #newEntry(key: string, row: StoredRow | undefined): IndexEntry | undefined {
    const entry = this.#entryOf(key, row);
    if (row && !entry) this.misfits.add(key);
    return entry;
  }

  #entryOf(key: string, row: StoredRow | undefined): IndexEntry | undefined {
    const index = this.#index;
    if (!row || !index) return row && { place: key, key };
    try {
      return {
        place: indexKey(index, withFolded([index], row), row[this.#keyField] as RowId),
        key,
      };
    } catch (error) {
      // A row from before the index may not fit into it. `ready` reports such a row.
      if (error instanceof CollectionError) return undefined;
      throw error;
    }
  }
}

function compareEntries(a: IndexEntry, b: IndexEntry): number {
  return compareKeys(a.place, b.place) || compareKeys(a.key, b.key);
}
