/*
 * The model of the calls that write many rows, and of undo.
 */

import { Draft, faultsOf, newRow, select } from './model.ts';
import type { Change, Outcome, Rows, Terms } from './model.ts';
import type { Query, Row } from './program.ts';

/** `isStored`: the rows come from an export, so they are no inputs of the validator. */
export interface Batch {
  readonly rows: readonly Row[];
  readonly replace?: boolean;
  readonly isStored?: boolean;
  readonly origin: string;
}

const isSuccess = ({ code }: Outcome): boolean => code === undefined;

function write(rows: Rows, batch: Batch, terms: Terms): Outcome[] {
  const draft = new Draft(rows, terms, batch.origin);
  const put = (row: Row) =>
    draft.put(batch.isStored ? row : newRow(row, terms), { mustBeNew: !batch.replace });
  return draft.attempt(() => draft.checked(() => batch.rows.map(put).length));
}

/** Writes one row after the other. Returns the rows before each write, and the refusals of each. */
function inOrder(rows: Rows, batch: Batch, terms: Terms): { rows: Rows; codes: string[] }[] {
  let current = rows;
  return batch.rows.map(row => {
    const [before, outcomes] = [current, write(current, { ...batch, rows: [row] }, terms)];
    current = outcomes[0]!.rows;
    return { rows: before, codes: outcomes.flatMap(({ code }) => code ?? []) };
  });
}

/** A refusal may leave some leading rows stored. `excuses` are further codes with which any row may be refused. */
export function insertAll(
  rows: Rows,
  batch: Batch,
  terms: Terms,
  excuses: readonly string[],
): Outcome[] {
  const turns = inOrder(rows, batch, terms);
  const end = turns.findIndex(({ codes }) => codes.length > 0);
  const codes = [...excuses, ...turns.flatMap(turn => turn.codes)];
  const partial = turns.slice(0, end < 0 ? undefined : end + 1);
  return [
    ...write(rows, batch, terms).filter(isSuccess),
    ...partial.flatMap(turn => codes.map(code => ({ rows: turn.rows, code }))),
  ];
}

/** A refused import writes nothing. Its code here is the number of a row that is to blame, from 1. */
export function importRows(rows: Rows, batch: Batch, terms: Terms): Outcome[] {
  const { list: _list, parent: _parent, ...unordered } = terms;
  const { unique: _unique, noOverlap: _noOverlap, ...unruled } = unordered;
  const [turns, free] = [unordered, unruled].map(own => inOrder(rows, batch, own));
  const valid = batch.rows.filter((_, at) => free![at]!.codes.length === 0);
  const [{ rows: final }] = write(rows, { ...batch, rows: valid }, unruled) as [Outcome];
  const isRepeated = (row: Row) => batch.rows.some(one => one !== row && one.id === row.id);
  const isBlamed = (row: Row, at: number): boolean =>
    turns![at]!.codes.length > 0 ||
    isRepeated(row) ||
    faultsOf(final, final.get(row.id)!.row, terms).length > 0;
  return [
    ...(batch.rows.some(isRepeated) ? [] : write(rows, batch, terms).filter(isSuccess)),
    ...batch.rows.flatMap((row, at) => (isBlamed(row, at) ? { rows, code: `row ${at + 1}` } : [])),
  ];
}

/** The few rows of a program fit one transaction, so a refusal deletes nothing. */
export function deleteAll(rows: Rows, query: Query, terms: Terms): Outcome[] {
  const [draft, found] = [new Draft(rows, terms, ''), select(rows, query, terms)];
  return draft.attempt(() => draft.checked(() => found.map(({ id }) => draft.delete(id)).length));
}

export function inverse(changes: readonly Change[]): Change[] {
  return changes.toReversed().map(({ id, before, after }) => ({
    id,
    ...(after && { before: after }),
    ...(before && { after: before }),
  }));
}

/** An undo or a redo. It must succeed if its result keeps the rules, and may if the rows are as it would leave them. */
export function replay(rows: Rows, changes: readonly Change[], terms: Terms): Outcome[] {
  const attempt = (own: readonly Change[], isDeferred = true): Outcome[] => {
    const draft = new Draft(rows, terms, '');
    const each = (change: Change) =>
      isDeferred ? draft.replay(change) : draft.checked(() => draft.replay(change));
    return draft.attempt(() => draft.checked(() => own.map(each).length > 0));
  };
  const outcomes = attempt(changes);
  if (outcomes.every(isSuccess)) return outcomes;
  const isDone = attempt(inverse(changes)).every(({ code }) => code !== 'changed');
  return [...outcomes, ...attempt(changes, false), ...(isDone ? [{ rows, value: true }] : [])];
}
