import * as v from 'valibot';
import type { Context } from './port.ts';

/** Files up to this size also lie in the ring's store, unless they are guarded. They can be read while no keeper is present. */
export const INLINE_BYTES = 2048;

export const fileIdSchema = v.pipe(v.string(), v.regex(/^[0-9a-f]{64}$/));
export const diskIdSchema = v.pipe(v.string(), v.regex(/^[0-9a-f]{1,64}$/));
export const amountSchema = v.pipe(v.number(), v.minValue(0));

const recordSchema = v.object({
  size: v.pipe(amountSchema, v.safeInteger()),
  copies: v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(64)),
  holders: v.record(diskIdSchema, v.picklist(['keeper', 'spare', 'partial'])),
  /** The disk that added the file; null if a keeper has entered the file anew. */
  adder: v.nullable(diskIdSchema),
  /** The adder's disk must not be a keeper. */
  elsewhere: v.boolean(),
  /** When a collection first found no pin. */
  releasedAt: v.nullable(amountSchema),
  /** When the file was dropped. From then on its holders delete it. */
  droppedAt: v.nullable(amountSchema),
  /** The disk that has begun a period of this file while no second clock agreed with its own. */
  unconfirmedBy: v.exactOptional(diskIdSchema),
  /** The hold of the file's only `add`, and the disk that made that `add`; see `holds.ts`. */
  soleHold: v.exactOptional(v.object({ name: v.string(), disk: diskIdSchema })),
  /** A small file that a tab with `authorize` has added. Every peer can read the ring, so its bytes stay out of it. */
  isGuarded: v.exactOptional(v.literal(true)),
});

/** What the ring stores about a file. */
export type FileRecord = Readonly<v.InferOutput<typeof recordSchema>>;

/**
 * What a disk is to a file. Only a `keeper` counts as a copy. A `spare` has the whole file until it can hand it over.
 * A `partial` holder lacks pieces, and is listed because its other pieces may heal another copy.
 */
export type Role = FileRecord['holders'][string];

/** Null for a missing or malformed record. Holders enter such a file anew. */
export function parseRecord(value: unknown): FileRecord | null {
  const result = v.safeParse(recordSchema, value, { abortEarly: true });
  return result.success ? result.output : null;
}

/** The record of a file that no disk holds yet. */
export function newRecord(size: number, copies: number): FileRecord {
  const unowned = { holders: {}, adder: null, elsewhere: false };
  return { size, copies, ...unowned, releasedAt: null, droppedAt: null };
}

/** The record of a file that is known to have a pin. */
export function revived(record: FileRecord): FileRecord {
  return { ...record, releasedAt: null, droppedAt: null };
}

/** The record after a period has begun at the present time. */
export function stamped(
  record: FileRecord,
  { port, disk }: Pick<Context, 'port' | 'disk'>,
): FileRecord {
  return port.time.isConfirmed ? record : { ...record, unconfirmedBy: disk.id };
}

export function withoutSoleHold(record: FileRecord): FileRecord {
  const { soleHold: _, ...rest } = record;
  return rest;
}

export function isInline({ size, isGuarded }: Pick<FileRecord, 'size' | 'isGuarded'>): boolean {
  return size <= INLINE_BYTES && !isGuarded;
}

/** The most keepers that a record lists, not counting lost disks. */
export function keeperCountMax({ copies }: FileRecord): number {
  return 2 * copies;
}

export function keepersOf({ holders }: FileRecord): string[] {
  return Object.keys(holders).filter(disk => holders[disk] === 'keeper');
}

/** The disks that have the whole file. */
export function wholeHoldersOf({ holders }: FileRecord): string[] {
  return Object.keys(holders).filter(disk => holders[disk] !== 'partial');
}

export function mayKeep({ adder, elsewhere }: FileRecord, disk: string): boolean {
  return !elsewhere || adder !== disk;
}

export function withoutHolders(record: FileRecord, disks: readonly string[]): FileRecord {
  const others = Object.entries(record.holders).filter(([disk]) => !disks.includes(disk));
  return { ...record, holders: Object.fromEntries(others) };
}

export function withHolder(record: FileRecord, disk: string, role: Role): FileRecord {
  return { ...record, holders: { ...record.holders, [disk]: role } };
}

/** The present time for a row. Rows have no negative times, although a wrong clock may be before 1970. */
export function stampOf(time: { now(): number }): number {
  return Math.max(0, time.now());
}
