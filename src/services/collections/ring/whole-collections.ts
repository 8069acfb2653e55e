import type { StoredRow } from '../model/values/stored-row.ts';
import type { RowContext } from '../support/backend.ts';
import { readWhere } from '../support/query-steps.ts';
import type { StoreCallOptions } from '../support/store.ts';
import { RingQuery } from './queries/ring-query.ts';
import { ringOf } from './ring-backend.ts';

/** All rows of a peer's collections, as they were at one moment. */
export function readCollections(
  contexts: readonly RowContext[],
  options: StoreCallOptions,
): Promise<(readonly StoredRow[])[]> {
  const all = readWhere({}, false);
  return RingQuery.whole(
    contexts.map(context => new RingQuery(ringOf(context).context, all)),
    options,
  );
}
