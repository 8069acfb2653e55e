import { shareParts } from './share-parts.ts';

/** Returns `rows`, reusing the object from `former` for each unchanged row, so that views can compare by identity. */
export function keepIdentity<Row>(
  former: readonly Row[],
  rows: readonly Row[],
  key: string,
): readonly Row[] {
  return shareParts(former, rows, [key]);
}
