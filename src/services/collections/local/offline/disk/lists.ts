import type { DiskTransaction } from './device.ts';
import { actionSchema, parseRecord, rejectionSchema, resultSchema } from './records.ts';
import type { Meta, Rejection, SavedAction } from './records.ts';
import type { Result } from './results.ts';

/* The pending actions, the rejections and the results on disk, each under its position. */

const padded = (position: number): string => String(position).padStart(16, '0');
export const actionKey = (position: number): string => `action/${padded(position)}`;
export const rejectedKey = (position: number): string => `rejected/${padded(position)}`;
export const resultKey = (position: number): string => `result/${padded(position)}`;

/** All pending actions from a position on. */
export interface LastActions {
  readonly from: number;
  readonly actions: readonly SavedAction[];
}

/** Reads only the new actions, unless one of them has replaced earlier ones. */
export async function readActions(
  tx: DiskTransaction,
  { last }: Meta,
  before: Meta | null,
): Promise<LastActions> {
  const list = async (from: number): Promise<LastActions> => {
    const records = from > last ? [] : await tx.list(actionKey(from), 'action0');
    return { from, actions: records.map(record => parseRecord(actionSchema, record)) };
  };
  const added = await list((before?.last ?? 0) + 1);
  const from = Math.min(...added.actions.flatMap(({ since }) => since ?? []));
  return from < added.from ? list(from) : added;
}

/** Reads only the new rejections unless another one has changed, so that a long series of them takes linear time. */
export async function readRejected(
  tx: DiskTransaction,
  { rejectedRevision }: Meta,
  { meta: before, rejected }: { meta: Meta | null; rejected: readonly Rejection[] },
): Promise<readonly Rejection[]> {
  if (!before) return listRejected(tx, 0);
  const changeCount = rejectedRevision - before.rejectedRevision;
  if (changeCount === 0) return rejected;
  // A reviser may list an action before its turn.
  if ((rejected.at(-1)?.action.position ?? 0) > before.settled) return listRejected(tx, 0);
  const added = await listRejected(tx, before.settled + 1);
  return added.length === changeCount ? [...rejected, ...added] : listRejected(tx, 0);
}

export async function listRejected(tx: DiskTransaction, from: number): Promise<Rejection[]> {
  const records = await tx.list(rejectedKey(from), 'rejected0');
  return records.map(record => parseRecord(rejectionSchema, record));
}

export async function listResults(
  tx: DiskTransaction,
  from: number,
  to: number,
): Promise<Result[]> {
  const records = await tx.list(resultKey(from), resultKey(to));
  return records.map(record => parseRecord(resultSchema, record));
}
