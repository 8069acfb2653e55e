import type { StoredRow } from '../../../model/values/stored-row.ts';
import type { RowContext } from '../../../support/backend.ts';
import type { RowChanges, TableNews } from '../disk/disk-tables.ts';
import { RingCopy } from './ring-copy.ts';

/** The committed rows of one collection in memory, between the ring and the disk. */
export abstract class Copy {
  readonly name: string;
  abstract readonly ring: RingCopy;
  /** The revision on disk that the rows are from; -1 before they are read. */
  revision = -1;
  lineage: string | null = null;
  /** Whether the committed rows are complete, however old they are. */
  hasCopy = false;
  /** Why the ring refuses this collection, such as another key field. */
  failure: unknown = null;
  /** The number of this tab's reading of the ring that the rows are from; null if they are from disk. */
  reading: number | null = null;
  /** The committed rows as the ring stores them. */
  readonly stored = new Map<string, StoredRow>();
  /** Rows from the ring that are not on disk yet. */
  readonly unsaved = new Map<string, StoredRow | undefined>();

  constructor(name: string) {
    this.name = name;
  }

  /** Takes over what is on disk. Another tab may have written it, so this tab's reading of the ring may be older. */
  async load({ revision, lineage, isWhole, rows }: TableNews): Promise<void> {
    const gone = isWhole ? [...this.stored.keys()].filter(key => !rows.has(key)) : [];
    await this.apply(new Map(gone.map(key => [key, undefined])));
    await this.apply(rows);
    if (isWhole) this.unsaved.clear();
    for (const key of rows.keys()) this.unsaved.delete(key);
    this.ring.suspect(isWhole ? undefined : [...rows.keys()]);
    this.revision = revision;
    this.lineage = lineage;
    this.hasCopy = lineage !== null;
    this.reading = null;
  }

  /** Forgets all committed rows. */
  async drop(): Promise<void> {
    await this.apply(new Map(Array.from(this.stored.keys(), key => [key, undefined])));
    this.unsaved.clear();
    this.hasCopy = false;
    this.ring.suspect();
  }

  /** Changes committed rows. */
  abstract apply(rows: RowChanges): Promise<void>;

  protected store(key: string, row: StoredRow | undefined): void {
    if (row) this.stored.set(key, row);
    else this.stored.delete(key);
  }
}

/** A copy that this page has not opened. It advances with an open one, because a live function has joined the two. */
export class Companion extends Copy {
  readonly ring: RingCopy;

  /** `open` is any collection of the same store. */
  constructor(name: string, open: RowContext, onStale: () => void) {
    super(name);
    const ports = { onStale, kept: () => this.stored };
    this.ring = new RingCopy(open, backend => backend.otherSource(name, ports));
  }

  async apply(rows: RowChanges): Promise<void> {
    for (const [key, row] of rows) this.store(key, row);
  }
}
