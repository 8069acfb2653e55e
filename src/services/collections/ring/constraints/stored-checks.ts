import { outdatedPage } from '../../model/errors.ts';
import { checksOf } from '../../support/declared-checks.ts';
import type { Layout, SchemaRecord } from '../layout.ts';

/* The names of a collection's checks are in its schema, so that a page without their code cannot write. */

/** A stored check that this page does not know; undefined if it knows all. */
export function missingCheck(layout: Layout, { checks }: SchemaRecord): string | undefined {
  return checks?.find(
    name => !checksOf({ store: layout.store, name: layout.collection }).has(name),
  );
}

/** Throws `outdated`, unless the check has been removed since this tab read the schema. */
export async function refuseMissingCheck(layout: Layout): Promise<void> {
  const name = missingCheck(layout, await layout.readSchema());
  if (name === undefined) return;

  throw outdatedPage(
    `this page lacks the check ${name} of ${layout.collection}`,
    'reload the page, or open that collection with its checks',
  );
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
