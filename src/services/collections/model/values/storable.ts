import { whyUnstorable } from '../../../../kit/storable.ts';
import { sizeOf } from '../../../../kit/value-size.ts';
import { invalid } from '../errors.ts';
import type { StoredRow } from './stored-row.ts';

const ROW_BYTES_MAX = 2 ** 20;

/** Throws `invalid-argument` for a row that the ring would refuse, so that the call says so also if its commit comes later. */
export function checkStorable(row: object): void {
  const why = whyUnstorable(row);
  if (why !== null) throw invalid(why.text, why.limit);
  const byteCount = sizeOf(row as StoredRow);
  if (byteCount > ROW_BYTES_MAX) {
    throw invalid(`the row has ${byteCount} bytes; the limit is 1 MiB`, {
      name: 'value-bytes',
      max: ROW_BYTES_MAX,
    });
  }
}
