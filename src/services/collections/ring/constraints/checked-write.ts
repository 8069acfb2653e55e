import { codeOf } from '../../../../kit/errors.ts';
import { SerialQueue } from '../../../../kit/serial-queue.ts';
import { checkAttachments } from '../../model/attachment.ts';
import { constraintCount, type WriteMode } from '../../model/constraints/constraint.ts';
import { rowKey, type RowId, type StoredRow } from '../../model/index-entry.ts';
import { checkWritable } from '../../model/schema/versions.ts';
import type { StoreTransaction } from '../../support/store.ts';
import type { OperationContext } from '../operation-context.ts';
import {
  writeRow,
  type PlannedChange,
  type RowChange,
  type RowGate,
} from '../writes/row-writer.ts';
import { hearOfVersion } from '../schema/later-rows.ts';
import { DeferredChecks } from './deferred-checks.ts';
import { deleteDependents, planDeletion, referrersOf } from './deletion.ts';
import { checkParents, checkRow, needsUnbuilt } from './row-checks.ts';
import { childWriteTimes, editLogs } from '../../support/edit-log.ts';
import { isCascading } from '../writes/entry-writer.ts';

/** What the check of one constraint usually takes of a transaction's keys and ranges, when it was read ahead. */
export const KEYS_PER_CHECK = 4;

/** Writes that one transaction makes at the same time are checked one after the other, so that each sees the others. */
const turns = new WeakMap<StoreTransaction, SerialQueue>();

/** One attempt to write a row. `write` returns false if the row has to be read again. */
interface Attempt {
  readonly context: OperationContext;
  readonly tx: StoreTransaction;
  readonly planned: PlannedChange;
  readonly write: () => boolean;
  /** Null if the write is checked at once. */
  readonly deferred: DeferredChecks | null;
}

/**
 * Like `writeRow`, for a write of the application: it keeps the constraints of the stored schema. Upgrades, repairs and
 * merges only move rows that exist, and must not be refused.
 */
export async function writeChecked(
  context: OperationContext,
  tx: StoreTransaction,
  id: RowId,
  change: RowChange,
  { isDeferred = false, isReplay = false }: WriteMode = {},
): Promise<StoredRow | undefined> {
  const deferred = DeferredChecks.of(tx, { context, id }, isDeferred || isReplay);
  const gate: RowGate = async (planned, writeOnly) => {
    const write = (): boolean => {
      const isWritten = writeOnly();
      if (isWritten) noteWrite(context, tx, planned);
      return isWritten;
    };

    checkWritable(context, planned);
    if (needsUnbuilt(planned)) {
      await context.untilBuilt();
      return false;
    }
    if (!deferred && !hasChecks(context, planned)) return write();
    const attempt = { context, tx, planned, write, deferred };
    const own = turns.get(tx) ?? new SerialQueue();
    turns.set(tx, own);
    // Otherwise each of many parents would cost a round trip. The check in its turn decides.
    const ahead =
      own.isBusy && !deferred && Promise.allSettled([checkParents(context, tx, planned)]);
    return own.take(async () => {
      if (ahead) await ahead;
      const isWritten = await (planned.after ? put(attempt) : remove(attempt, !isReplay));
      if (isWritten && deferred) await deferred.handOver(context, tx, planned);
      return isWritten;
    });
  };
  const informed: RowChange = async before => {
    await hearOfVersion(context, before);
    const after = await change(before);
    checkAttachments(context.files, before, after);
    return after;
  };
  const checking = deferred ? 'later' : 'now';
  return writeRow(context.layout, tx, id, informed, { gate, checking, edit: { context } });
}

/** Tells the outbox of a write: one of the action that it is committing, or one that has passed it by. */
function noteWrite(context: OperationContext, tx: StoreTransaction, planned: PlannedChange): void {
  const { id, before, after, schema } = planned;
  const log = editLogs.get(tx);
  if (log) log.written.push({ context, id, before, after });
  else if (after && schema.indexes.some(isCascading)) {
    childWriteTimes.set(context.layout.store, context.layout.environment.wallMs());
  }
}

function hasChecks(context: OperationContext, { schema, before, after }: PlannedChange): boolean {
  if (!after) return before !== undefined && referrersOf(context, schema).length > 0;
  return constraintCount(schema.indexes) > 0 || schema.indexes.some(({ span }) => span);
}

async function put({ context, tx, planned, write, deferred }: Attempt): Promise<boolean> {
  try {
    if (!deferred) await checkRow(context, tx, planned);
  } catch (error) {
    // The check has found a newer schema, in which the constraint is dropped or has another index.
    const isNewer = (await context.layout.schema(1)).number !== planned.schema.number;
    if (isNewer && codeOf(error) === 'no-index') return false;
    throw error;
  }
  if (!write()) return false;
  deferred?.add(context, planned);
  return true;
}

async function remove(attempt: Attempt, cascades: boolean): Promise<boolean> {
  const { context, tx, planned, write, deferred } = attempt;
  if (!planned.before) return write();
  const roots = { context, schema: planned.schema, ids: [planned.id] };
  const dependents = cascades
    ? await planDeletion(tx, roots, { cascades, restricts: !deferred })
    : [];
  if (!write()) return false;
  for (const rows of [roots, ...dependents]) deferred?.addDeleted(rows);
  await deleteDependents(tx, roots, dependents);
  return true;
}

/** Reads what the checks of many new rows will read, for all of them at once. */
export async function prepareChecks(
  context: OperationContext,
  tx: StoreTransaction,
  rows: readonly { readonly id: RowId; readonly row: StoredRow }[],
): Promise<void> {
  const { layout } = context;
  const schema = await layout.schema(1);
  if (constraintCount(schema.indexes) === 0) return;
  const checks = rows.map(async ({ id, row: after }) => {
    const before = (await layout.rows.locate(tx, rowKey(id))).value as StoredRow | undefined;
    await checkRow(context, tx, { schema, id, before, after });
  });
  await Promise.allSettled(checks); // The checks of the writes themselves decide.
}
