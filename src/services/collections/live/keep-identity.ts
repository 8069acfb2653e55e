import { isSameValue } from '../../../kit/same-value.ts';
import { shareParts } from './share-parts.ts';

/** What each given row was returned as. An observer gets an unchanged row again, which then needs no sharing. */
const returnedAs = /* @__PURE__ */ new WeakMap<object, unknown>();

/** Returns `rows`, reusing the object from `former` for each unchanged row, so that views can compare by identity. */
export function keepIdentity<Row>(
  former: readonly Row[],
  rows: readonly Row[],
  key: string,
): readonly Row[] {
  const idOf = (row: Row): unknown => (row as Record<string, unknown>)[key];
  const byId = new Map(former.map(row => [idOf(row), row]));

  const shared = rows.map((row, at) => {
    const before = idOf(row) === undefined ? former[at] : byId.get(idOf(row));
    // The application may have changed the returned row in place.
    if (before && returnedAs.get(row as object) === before && isSameValue(before, row)) {
      return before;
    }

    const result = shareParts(before, row, [key]);
    returnedAs.set(row as object, result);
    return result;
  });

  const isUnchanged =
    shared.length === former.length && shared.every((row, at) => row === former[at]);
  return isUnchanged ? former : shared;
}
