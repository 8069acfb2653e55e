import * as v from 'valibot';
import * as Y from 'yjs';
import type { Environment } from '../../index.ts';
import { randomHex } from '../../kit/bytes.ts';

/** A row holds at most 1 MiB, and smaller ones delay other traffic less. */
const PART_BYTES = 256 * 1_024;

/** About what a row and its index entry take beside their `bytes`. */
const ROW_BYTES = 200;

/** A Yjs update or a part of one, as it is stored. A row never changes. */
export interface DocumentRow {
  /** The random id of the update, a slash, and the number of the part. */
  readonly id: string;
  /** The name of the document. */
  readonly document: string;
  /** The number of rows that the update has. */
  readonly partCount: number;
  /** This part of the update. */
  readonly bytes: Uint8Array;
  /** Estimates how many bytes a compaction would free because of this update. */
  readonly waste: number;
  /** Set if the writer's `Y.Doc` has `gc: false`. Compactions then keep deleted content. */
  readonly keepsDeleted?: true;
  /** Set in the row that marks the document as deleted. */
  readonly isDeleted?: true;
}

const count = (min: number) => v.pipe(v.number(), v.safeInteger(), v.minValue(min));

export const ROW: v.GenericSchema<DocumentRow> = v.object({
  id: v.pipe(v.string(), v.regex(/^[0-9a-f]{24}\/\d{1,6}$/)),
  document: v.string(),
  partCount: count(1),
  bytes: v.instance(Uint8Array),
  waste: count(0),
  keepsDeleted: v.exactOptional(v.literal(true)),
  isDeleted: v.exactOptional(v.literal(true)),
});

/** An update of which all parts are present. */
export class StoredUpdate {
  readonly id: string;
  readonly rows: readonly DocumentRow[];
  readonly size: number;
  readonly waste: number;

  constructor(id: string, rows: readonly DocumentRow[]) {
    this.id = id;
    this.rows = rows;
    this.size = sum(rows, row => row.bytes.length + ROW_BYTES);
    this.waste = rows[0]?.waste ?? 0;
  }

  bytes(): Uint8Array {
    const bytes = new Uint8Array(sum(this.rows, row => row.bytes.length));
    let at = 0;
    for (const row of this.rows) {
      bytes.set(row.bytes, at);
      at += row.bytes.length;
    }
    return bytes;
  }
}

/** The rows of one document. It is a class, so that `live` does not compare the bytes of two results. */
export class StoredDocument {
  readonly isDeleted: boolean;
  /** Lacks the updates whose other parts are still on their way. */
  readonly updates: StoredUpdate[] = [];

  constructor(rows: readonly DocumentRow[]) {
    this.isDeleted = rows.some(row => row.isDeleted);
    for (const [id, parts] of groupBy(rows, row => row.id.slice(0, 24))) {
      parts.sort((a, b) => Number(a.id.slice(25)) - Number(b.id.slice(25)));
      if (parts.length === parts[0]?.partCount) this.updates.push(new StoredUpdate(id, parts));
    }
  }
}

/** Cuts an update into new rows. An empty one gets one row. */
export function rowsOf(
  environment: Environment,
  update: Uint8Array,
  fields: Omit<DocumentRow, 'id' | 'partCount' | 'bytes'>,
): DocumentRow[] {
  const id = randomHex(environment, 12);
  const partCount = Math.max(1, Math.ceil(update.length / PART_BYTES));
  return Array.from({ length: partCount }, (_, part) => {
    const bytes = update.slice(part * PART_BYTES, (part + 1) * PART_BYTES);
    return { ...fields, id: `${id}/${part}`, partCount, bytes };
  });
}

/** The `waste` of a new update: all of it may be overhead, and what it deletes is still in other rows. */
export function wasteOf(update: Uint8Array): number {
  const deletions = [...Y.decodeUpdate(update).ds.clients.values()].flat();
  return ROW_BYTES + update.length + sum(deletions, ({ len }) => len);
}

export function sum<T>(items: readonly T[], of: (item: T) => number): number {
  return items.reduce((total, item) => total + of(item), 0);
}

export function groupBy<T>(items: readonly T[], keyOf: (item: T) => string): Map<string, T[]> {
  const groups = new Map<string, T[]>();
  for (const item of items) {
    const group = groups.get(keyOf(item)) ?? [];
    group.push(item);
    groups.set(keyOf(item), group);
  }
  return groups;
}
