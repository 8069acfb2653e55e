import { isRecord } from '../../../kit/checks.ts';
import type { FoundRows, StoredRow } from '../../collections/remote/view-side.ts';
import type { Body } from '../view-body.ts';

/** A **path** names a collection, or a field in it: the names from the collection down, with this between them. */
const SEPARATOR = '\n';

/** Deeper values count as a whole. */
const DEPTH_MAX = 4;

/** What one result of a function has made of the stored fields. A field may be in both sets, for different rows. */
export interface ShownFields {
  /** The paths of all collections in the result, and of the fields that have a value there. */
  readonly shown: Set<string>;
  /** The paths of the fields that a row has in its collection, but not in the result. */
  readonly omitted: Set<string>;
}

export function namesIn(path: string): string[] {
  return path.split(SEPARATOR);
}

/** `found` has the rows that the function has read. */
export function fieldsOf(tables: Body['tables'], found: readonly FoundRows[]): ShownFields {
  const fields: ShownFields = { shown: new Set(), omitted: new Set() };
  for (const [table, rows] of Object.entries(tables)) {
    fields.shown.add(table);

    // Rows may be published under another name than that of their collection.
    const own = found.filter(({ name }) => name === table);
    const storedOf = lookUpIn(own.length > 0 ? own : found);
    const place: Place = { path: table, depth: 1, inner: new Map() };
    for (const row of rows) compare(row, storedOf(row), place, fields);
  }
  return fields;
}

/** Returns a function that finds the stored row with the key of a published one. */
function lookUpIn(found: readonly FoundRows[]): (row: StoredRow) => StoredRow | undefined {
  const byKeyField = new Map<string, Map<unknown, StoredRow>>();
  for (const { key, rows } of found) {
    const byKey = byKeyField.get(key) ?? new Map<unknown, StoredRow>();
    byKeyField.set(key, byKey);
    for (const row of rows) byKey.set(row[key], row);
  }

  return row => {
    for (const [key, byKey] of byKeyField) {
      if (byKey.has(row[key])) return byKey.get(row[key]);
    }
    return undefined;
  };
}

/** `inner` has the places of its fields by their names, so that all rows share each path. */
type Place = { readonly path: string; readonly depth: number; readonly inner: Map<string, Place> };

function placeIn({ path, depth, inner }: Place, name: string): Place {
  const known = inner.get(name);
  if (known) return known;

  const place: Place = { path: path + SEPARATOR + name, depth: depth + 1, inner: new Map() };
  inner.set(name, place);
  return place;
}

function compare(shown: unknown, stored: unknown, place: Place, fields: ShownFields): void {
  if (Array.isArray(shown)) {
    const members: unknown[] =
      Array.isArray(stored) && stored.length === shown.length ? stored : [];
    shown.forEach((member: unknown, at) => {
      if (typeof member === 'object') compare(member, members[at], place, fields);
    });
    return;
  }
  if (!hasFields(shown) || place.depth > DEPTH_MAX) return;

  const original = hasFields(stored) ? stored : {};
  for (const name of Object.keys(shown)) {
    const value = shown[name];
    if (isEmpty(value)) continue;

    const inner = placeIn(place, name);
    fields.shown.add(inner.path);
    if (typeof value === 'object') compare(value, original[name], inner, fields);
  }

  for (const name of Object.keys(original)) {
    const isGone = !Object.hasOwn(shown, name) || isEmpty(shown[name]);
    if (isGone && !isEmpty(original[name])) fields.omitted.add(placeIn(place, name).path);
  }
}

/** A function may hide a field by making it empty, and may drop an empty value of a field that it shows. */
function isEmpty(value: unknown): boolean {
  return value === null || value === undefined || value === '';
}

function hasFields(value: unknown): value is Record<string, unknown> {
  return isRecord(value) && !ArrayBuffer.isView(value);
}
