import { codeOf, retryReasonOf } from '../../../../kit/errors.ts';
import type { RowPage, RowWindow } from '../../model/queries/row-order.ts';
import { planOf, readWhere, rowOrderOf } from '../../support/query-steps.ts';
import type { QueryOptions } from '../../support/query-types.ts';
import type { StoreReadOptions } from '../../support/store.ts';
import { findIndex, Layout } from '../layout.ts';
import type { OperationContext } from '../operation-context.ts';
import { RingQuery } from './ring-query.ts';

const LOCAL: StoreReadOptions = { consistency: 'local' };

/**
 * Reads a page from this browser's replica or standby copy, without opening the collection, which takes a majority.
 * Null if no copy has the collection.
 */
export async function readLastKnown(
  context: OperationContext,
  query: QueryOptions,
  window: RowWindow,
): Promise<RowPage | null> {
  // The copy's schema may be outdated, so it must not reach the layout that writes and confirmed reads use.
  const layout = new Layout(context.store, context.name);
  const unopened: OperationContext = { ...context, layout, open: async () => {} };
  try {
    const schema = await layout.readSchema(LOCAL);
    if (schema.number === 0) return null;
    const index = planOf(context, query)?.index;
    if (!index || findIndex(schema, index)?.isReady) {
      return await new RingQuery(unopened, query).read(window, LOCAL);
    }
    // This page declares an index that the copy lacks. Building it takes a majority, so the rows are sorted here.
    const all = await new RingQuery(unopened, readWhere({}, false)).read({ size: Infinity }, LOCAL);
    return rowOrderOf(context, query, window.after).page(all.rows, window);
  } catch (error) {
    if (retryReasonOf(codeOf(error)) === undefined) throw error;
    return null; // No reachable copy has the rows. The confirmed reading reports why.
  }
}
