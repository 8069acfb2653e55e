import { isRecord } from '../../../kit/checks.ts';
import { stepOf } from '../local/offline/catalog.ts';
import type { Intent } from '../local/offline/records.ts';
import { PendingWrites } from '../local/pending-writes.ts';
import { CollectionError, invalid } from '../model/errors.ts';
import { rowKey, VERSION, type StoredRow } from '../model/index-entry.ts';
import { visible } from '../model/schema/row-validator.ts';
import { Query } from '../query.ts';
import type { OperationContext } from '../ring/operation-context.ts';
import { prepareRow } from '../ring/writes/row-writer.ts';
import type { RowStep } from '../support/backend.ts';
import type { QueryOptions } from '../support/query-types.ts';
import { insertStep, putStep } from '../support/row-steps.ts';
import type { StoreTransaction } from '../support/store.ts';

/** A query that reads the ring, also if the collection has an offline copy. It cannot delete. */
export function ringQuery(context: OperationContext, query: QueryOptions): Query<StoredRow> {
  const deleteRows = (): never => {
    throw invalid('this query only reads');
  };
  const pending = new PendingWrites(context);
  return new Query({ context, pending, use: context.use, deleteRows }, query);
}

/** The step for a write that another participant has sent. Unlike a peer's own, its row is an input of the validator. */
export async function untrustedStep(context: OperationContext, intent: Intent): Promise<RowStep> {
  const { name, version, args } = intent;
  const { validator } = context;
  if (version > validator.version) {
    throw new CollectionError(
      'outdated',
      `this page knows no version ${version} of ${context.name}`,
    );
  }
  if (!isRecord(args) || (name === 'update' && !isRecord(args['changes']))) {
    throw invalid('the argument of a write must be an object');
  }
  if (name !== 'insert' && name !== 'put') return stepOf(context, intent);
  const row = visible(args as StoredRow);
  const input =
    version < validator.version ? await validator.read({ ...row, [VERSION]: version }) : row;
  return (name === 'insert' ? insertStep : putStep)(context, input);
}

/** Reads what the step will read, so that this takes no round trip of its own. It writes nothing. */
export async function readAhead(
  context: OperationContext,
  tx: StoreTransaction,
  { id, row }: RowStep,
): Promise<void> {
  await context.open();
  await (row
    ? prepareRow(context.layout, tx, { id, row })
    : context.layout.rows.locate(tx, rowKey(id)));
}
