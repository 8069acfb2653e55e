import { outdatedPage } from '../../model/errors.ts';
import type { StoredCheck } from '../../model/schema-record.ts';
import { isRemovedBy, type CheckWish } from '../../model/schema-revision.ts';
import { checksOf } from '../../support/declared-checks.ts';
import type { Layout, SchemaRecord } from '../layout.ts';

/* The names of a collection's checks are in its schema, so that a page without their code cannot write. */

/** A stored check that this page neither has nor removes; undefined if there is none. */
export function missingCheck(layout: Layout, { checks }: SchemaRecord): StoredCheck | undefined {
  return checks?.find(stored => {
    const own = ownCheck(layout, stored);
    return !own?.run && !isRemovedBy(own, stored);
  });
}

/** Throws `outdated`, unless the check has been removed since this tab read the schema. */
export async function refuseMissingCheck(layout: Layout): Promise<void> {
  const missing = missingCheck(layout, await layout.readSchema());
  if (!missing) return;

  const remedy = ownCheck(layout, missing)
    ? `give that collection a version above ${missing.version} to remove the check`
    : 'open that collection with its checks';
  throw outdatedPage(
    `this page lacks the check ${missing.name} of ${layout.collection}`,
    `reload the page, or ${remedy}`,
  );
}

function ownCheck({ store, collection }: Layout, { name }: StoredCheck): CheckWish | undefined {
  return checksOf({ store, name: collection }).get(name);
}

/** Writes do not read the schema, so new checks hold for other tabs only when the bounds of all rows name it. */
export async function enforceNewChecks(layout: Layout): Promise<void> {
  for (let known = await layout.schema(1); known.hasNewChecks; known = await layout.schema(1)) {
    const { number } = known;
    await layout.require(number);
    await layout.update(({ hasNewChecks: _done, ...schema }) =>
      schema.number === number ? schema : undefined,
    );
  }
}
