import { sha256 } from '@noble/hashes/sha2.js';
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js';
import * as v from 'valibot';
import { problemOf } from './names.ts';
import type { Entry, TrashEntry } from './types.ts';

/** The parents that have no row: of the top folder's entries, of removed ones, and of those being deleted. */
export const ROOT = 'root';
export const TRASH = 'trash';
export const PURGE = 'purge';

/** An index entry has room for 768 bytes, and a character may take three. */
const PLACE_LENGTH_MAX = 200;

const Time = v.pipe(v.number(), v.minValue(-8.64e15), v.maxValue(8.64e15));

export const Row = v.object({
  id: v.string(),
  parent: v.string(),
  name: v.pipe(
    v.string(),
    v.check(name => problemOf(name) === null),
  ),
  /**
   * Parent and name in one unique field. When merged networks have the same place twice, one row loses this field and
   * still has its parent and name.
   */
  place: v.optional(v.string()),
  /** Newest first. A folder has none. */
  versions: v.array(
    v.object({ version: v.string(), file: v.string(), size: v.number(), modifiedAt: Time }),
  ),
  /** Set in the trash. */
  removed: v.optional(
    v.object({
      at: Time,
      /** The names of the folder that the row was in. */
      from: v.array(v.string()),
      /** The id of that folder, which may have another path by now. Stored: missing up to 0.9.0. */
      folder: v.optional(v.string()),
      /** The start of its 30 days. It is later than `at` if that came from a single clock, which may be wrong. */
      since: v.optional(Time),
      /** The disk that has set `since` while no second clock agreed with its own. */
      unconfirmedBy: v.optional(v.string()),
    }),
  ),
});
export type Row = v.InferOutput<typeof Row>;

export const ROOT_ROW: Row = { id: ROOT, parent: '', name: '', versions: [] };

/** Collections do not validate what they read, and any member can write a row. */
export function isRow(row: unknown): row is Row {
  return v.is(Row, row);
}

export function isTime(value: unknown): boolean {
  return v.is(Time, value);
}

export function isFolder(row: Row): boolean {
  return row.versions.length === 0;
}

export function placeOf(parent: string, name: string): string {
  if (name.length <= PLACE_LENGTH_MAX) return `${parent}/${name}`;
  const start = name.slice(0, PLACE_LENGTH_MAX).toWellFormed();
  return `${parent}/${start}/${bytesToHex(sha256(utf8ToBytes(name)))}`;
}

/** The row under another parent or name. */
export function placed({ id, versions }: Row, parent: string, name: string): Row {
  return { id, parent, name, place: placeOf(parent, name), versions };
}

/** One row for an entry that two lineages have changed. It has the versions of both, except those that one has dropped. */
export function mergeRows({
  mine,
  theirs,
  base,
}: {
  mine: Row;
  theirs: Row;
  base: Row | undefined;
}): Row {
  const has = (row: Row | undefined, version: string): boolean =>
    row?.versions.some(one => one.version === version) ?? false;
  const united = [
    ...theirs.versions,
    ...mine.versions.filter(({ version }) => !has(theirs, version)),
  ];
  const isDropped = (version: string): boolean =>
    has(base, version) && !(has(mine, version) && has(theirs, version));
  const kept = united.filter(({ version }) => !isDropped(version));
  const versions = (kept.length > 0 ? kept : theirs.versions).toSorted(
    (a, b) => b.modifiedAt - a.modifiedAt,
  );
  const moved = theirs.parent === base?.parent ? mine : theirs;
  if (moved.removed ?? moved.parent === PURGE) return { ...moved, versions };
  const { name } = theirs.name === base?.name ? mine : theirs;
  // The row may have lost this place to another one. If it claimed the place again, the whole change would be refused.
  if (moved.parent === theirs.parent && name === theirs.name) return { ...theirs, versions };
  return placed({ ...theirs, versions }, moved.parent, name);
}

export function toEntry({ id, name, versions: [current] }: Row, folder: readonly string[]): Entry {
  const named = { id, name, path: [...folder, name].join('/') };
  return current ? { kind: 'file', ...named, ...current } : { kind: 'folder', ...named };
}

export function toTrashEntry(row: Row): TrashEntry {
  return { ...toEntry(row, row.removed?.from ?? []), removedAt: row.removed?.at ?? 0 };
}
