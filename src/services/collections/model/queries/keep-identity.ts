import { isSameValue } from '../values/same-value.ts';

/** Returns `rows`, reusing the object from `former` for each unchanged row, so that views can compare by identity. */
export function keepIdentity<Row>(
  former: readonly Row[],
  rows: readonly Row[],
  key: string,
): readonly Row[] {
  const idOf = (row: Row): unknown => (row as Record<string, unknown>)[key];
  const known = new Map(former.map(row => [idOf(row), row]));
  const kept = rows.map(row => {
    const old = known.get(idOf(row));
    return old !== undefined && isSameValue(old, row) ? old : row;
  });
  const isSame = kept.length === former.length && kept.every((row, at) => row === former[at]);
  return isSame ? former : kept;
}
