import { isRecord } from '../../../kit/checks.ts';
import { stepOf } from '../local/offline/outbox/catalog.ts';
import { notUpgraded, renamed } from '../local/offline/outbox/older-edits.ts';
import { keepingUndeclared } from '../local/offline/outbox/partial-put.ts';
import type { Intent } from '../local/offline/disk/records.ts';
import { invalid, outdatedPage } from '../model/errors.ts';
import { rowKey, VERSION, type StoredRow } from '../model/index-entry.ts';
import { ignoredBy } from '../model/schema/ignored-fields.ts';
import { inputFor } from '../model/schema/older-patches.ts';
import { visible } from '../model/schema/row-validator.ts';
import type { Fields } from '../model/schema/update-fields.ts';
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
  // The gateway applies its rules to these rows, and no action gets them.
  const guard = <T>(read: () => Promise<T>): Promise<T> => read();
  return new Query({ context, isOffline: false, use: context.use, guard, deleteRows }, query);
}

/** A write as a client sends it. */
export interface UntrustedIntent extends Omit<Intent, 'input' | 'base'> {
  /** The paths of its input that the client's validator leaves out; undefined if it cannot tell. */
  readonly ignored?: readonly string[];
  /** Of a new row: the stored values that differ from its input. */
  readonly stored?: unknown;
}

/**
 * The step for a write that another participant has sent. Unlike a peer's own, its row is an input of the validator.
 * `onDropped` gets the path of a value that only the writer's validator keeps, and may throw.
 */
export async function untrustedStep(
  context: OperationContext,
  intent: UntrustedIntent,
  onDropped: (path: string) => void,
): Promise<RowStep> {
  const { name, version, args, ignored = [] } = intent;
  const { validator, rowSchema } = context;
  if (version > validator.version) {
    throw outdatedPage(`this page knows no version ${version} of ${context.name}`);
  }
  if (!isRecord(args) || (name === 'update' && !isRecord(args['changes']))) {
    throw invalid('the argument of a write must be an object');
  }
  const checkKept = async (input: Fields, row?: Fields): Promise<void> => {
    const path = (await ignoredBy(rowSchema, input, row))?.find(one => !ignored.includes(one));
    if (path !== undefined) onDropped(path);
  };
  if (name === 'insert' || name === 'put') {
    const given = visible(args as StoredRow);
    const input = version < validator.version ? await upgradedInput(context, intent, given) : given;
    const step = await (name === 'insert' ? insertStep : putStep)(context, input);
    await checkKept(input);
    return keepingUndeclared(context, { ...intent, args: storedRowOf(intent) }, step);
  }
  const step = await stepOf(context, { ...intent, version: validator.version });
  if (name !== 'update') return step;
  const change: RowStep['change'] = async before => {
    if (!before) return step.change(before);
    const row = await validator.read(before);
    const patch =
      version === validator.version
        ? (args['changes'] as Fields)
        : await renamed(context, intent, row).catch(() => {
            throw outdatedPage(`only a new page can upgrade this patch of version ${version}`);
          });
    const after = await validator.update(before, patch);
    await checkKept(patch, row);
    return after;
  };
  return { id: step.id, change };
}

/** The new row as its author's page would store it. */
function storedRowOf({ args, stored }: UntrustedIntent): StoredRow {
  return visible({ ...(args as Fields), ...(isRecord(stored) && stored) } as StoredRow);
}

/** `upgrade` converts stored values, so the input is chosen that gives its result. */
async function upgradedInput(
  context: OperationContext,
  intent: UntrustedIntent,
  given: Fields,
): Promise<Fields> {
  const { validator } = context;
  const { version } = intent;
  const wanted = await validator.read({ ...storedRowOf(intent), [VERSION]: version });
  const guess = await validator.upgrade(given, version).catch(() => null); // It may expect stored values.
  const outputOf = async (input: Fields): Promise<Fields> => (await validator.validate(input)).row;
  const input = await inputFor(
    validator,
    { wanted, guess: isRecord(guess) ? guess : {} },
    outputOf,
  );
  if (input) return input;
  await validator.validate(wanted); // Says so if the row is not valid at all.
  throw notUpgraded(context, intent, 'a new row');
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
