import * as v from 'valibot';
import { decode, encode, LARGE_BYTES_MAX } from '../../core/kernel/codec.ts';
import { TabringError } from '../../core/kernel/errors.ts';
import { count, parserOf, peerId, quantity } from '../../core/kernel/schema.ts';
import type { Value } from '../../core/kernel/value.ts';
import { CONTENT_BYTES_MAX, NO_TAG } from './record-cipher.ts';

/*
 * A log is a sequence of writes. A write is a list of entries, each with its length, cut into the contents of one or
 * more records. An entry sets or deletes one key of a table. Beside the tables of the peer's store, `log` has the head,
 * and `runs` has the number of the first record of each recent run.
 */

/** Flags in the first byte of a record's content. */
export const BEGINS_WRITE = 1;
export const ENDS_WRITE = 2;

export const LOG_FORMAT = 1;

const LENGTH_BYTES = 4;

const head = v.object({
  format: v.literal(LOG_FORMAT),
  /** Higher than that of the log which this one has replaced. */
  generation: count,
  peer: peerId,
  incarnation: count,
  /** The records from this number on contain all entries. */
  completeFrom: count,
  /** Above `completeFrom` during a compaction, which writes all older entries again. */
  compactsFrom: count,
  /** The time of the first deletion since `compactsFrom`. */
  deletedMs: v.nullable(quantity),
  isEnd: v.boolean(),
});

export type Head = v.InferOutput<typeof head>;

export const parseHead = parserOf(head);

const parseEntry = parserOf(v.tupleWithRest([v.string(), v.string()], v.any()));

export type Entry = {
  readonly table: string;
  readonly key: string;
  readonly isDeletion: boolean;
  readonly bytes: Uint8Array;
};

/** Without a value the entry is a deletion. */
export function entryOf(table: string, key: string, value?: Value): Entry {
  const isDeletion = value === undefined;
  return { table, key, isDeletion, bytes: encode(isDeletion ? [table, key] : [table, key, value]) };
}

export function valueOf({ bytes }: Entry): Value {
  return (decode(bytes, LARGE_BYTES_MAX) as { value: Value[] }).value[2] as Value;
}

/** The contents of the records of one write. */
export function contentsOf(entries: readonly Entry[]): Uint8Array[] {
  const write = new Uint8Array(sizeOf(entries));
  const view = new DataView(write.buffer);
  let at = 0;
  for (const { bytes } of entries) {
    view.setUint32(at, bytes.length);
    write.set(bytes, at + LENGTH_BYTES);
    at += LENGTH_BYTES + bytes.length;
  }
  const step = CONTENT_BYTES_MAX - 1;
  const length = Math.ceil(write.length / step);
  return Array.from({ length }, (_, i) => {
    const piece = write.subarray(i * step, (i + 1) * step);
    const content = new Uint8Array(1 + piece.length);
    content[0] = (i === 0 ? BEGINS_WRITE : 0) | (i === length - 1 ? ENDS_WRITE : 0);
    content.set(piece, 1);
    return content;
  });
}

/** The entries of a write; null if it is malformed. */
export function entriesIn(write: Uint8Array): Entry[] | null {
  const view = new DataView(write.buffer, write.byteOffset, write.length);
  const entries: Entry[] = [];
  for (let at = 0; at < write.length;) {
    const start = at + LENGTH_BYTES;
    at = start > write.length ? Infinity : start + view.getUint32(at);
    if (at > write.length) return null;
    const bytes = write.slice(start, at);
    const entry = parseEntry(decode(bytes, LARGE_BYTES_MAX)?.value);
    if (!entry) return null;
    entries.push({ table: entry[0], key: entry[1], isDeletion: entry.length === 2, bytes });
  }
  return entries;
}

export function sizeOf(entries: readonly Entry[]): number {
  return entries.reduce((sum, { bytes }) => sum + LENGTH_BYTES + bytes.length, 0);
}

/** The error for a log that must not be served. */
export function unusable(cause: string): TabringError {
  const text = `the vault is unusable: ${cause}. Put its latest folder back on the server, or continue for good in a browser that has the data`;
  return new TabringError('vault-unusable', text);
}

/** What a log says up to its last record. */
export class LogContent {
  last = 0;
  lastTag = NO_TAG;
  /** The size of the entries that still count. */
  dataBytes = 0;
  /** The size of each record, the last one last. */
  readonly #sizes: number[] = [];
  #logBytes = 0;
  /** In the order in which they were written. */
  readonly #entries = new Map<string, Entry & { readonly number: number }>();

  get first(): number {
    return this.last + 1 - this.#sizes.length;
  }

  get logBytes(): number {
    return this.#logBytes;
  }

  get(table: string, key: string): Value | undefined {
    const entry = this.#entries.get(`${table} ${key}`);
    return entry && valueOf(entry);
  }

  entriesOf(table: string): Entry[] {
    return [...this.#entries.values()].filter(entry => entry.table === table);
  }

  /** The recent runs, the oldest first. */
  runs(): { readonly id: string; readonly first: number }[] {
    const runs = this.entriesOf('runs').map(run => ({ id: run.key, first: Number(valueOf(run)) }));
    return runs.sort((a, b) => a.first - b.first);
  }

  /** The oldest entries that were written before this record, up to about this size. */
  entriesBefore(number: number, bytesMax: number): Entry[] {
    const found: Entry[] = [];
    let bytes = 0;
    for (const entry of this.#entries.values()) {
      if (entry.number >= number || bytes >= bytesMax) break;
      found.push(entry);
      bytes += entry.bytes.length;
    }
    return found;
  }

  addRecord(size: number, tag: Uint8Array): void {
    this.last += 1;
    this.lastTag = tag;
    this.#sizes.push(size);
    this.#logBytes += size;
  }

  /** Applies the write that the last record has ended. */
  apply(entries: readonly Entry[]): void {
    for (const entry of entries) {
      const name = `${entry.table} ${entry.key}`;
      this.dataBytes -= this.#entries.get(name)?.bytes.length ?? 0;
      this.#entries.delete(name);
      if (entry.isDeletion) continue;
      this.#entries.set(name, { ...entry, number: this.last });
      this.dataBytes += entry.bytes.length;
    }
  }

  trim(first: number): void {
    for (const size of this.#sizes.splice(0, first - this.first)) this.#logBytes -= size;
  }
}
