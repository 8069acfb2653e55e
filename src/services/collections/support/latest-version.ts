import type { QuerySpec } from '../model/queries/query-plan.ts';
import type { LatestVersion } from '../model/schema-record.ts';
import { checkReadable, fieldsOfQuery, withLatest } from '../model/schema/versions.ts';
import type { RowContext } from './backend.ts';
import { perStore, type PartitionStore } from './store.ts';

/* A tab hears of a collection's latest version wherever it gets rows: from the ring, from a gateway, or from its disk. */

const heard = /* @__PURE__ */ perStore<{ latest?: LatestVersion | undefined }>();

/** Adds a record to what this tab knows, and returns that. */
export function latestVersion(
  store: PartitionStore,
  name: string,
  news?: LatestVersion,
): LatestVersion | undefined {
  const known = heard(store, name, () => ({}));
  known.latest = withLatest(known.latest, news);
  return known.latest;
}

/** Throws `outdated` if upgraded rows have lost one of these fields. Call it after the rows are read. */
export function checkFields(context: RowContext, fields: readonly string[]): void {
  checkReadable(context, latestVersion(context.store, context.name), fields);
}

/** The same for the fields of a query. Returns its result. */
export function unlessOutdated<T>(context: RowContext, query: QuerySpec, result: T): T {
  checkFields(context, fieldsOfQuery(query));
  return result;
}
