import type { Value } from '../../../../index.ts';
import {
  decodeValue,
  encodeValue,
  hasNewNumber,
  isDoubtful,
  isSameState,
  rewritesDeleted,
  VALUE_BYTES_MAX,
  type Due,
} from '../../../../kit/changes.ts';
import { outdatedPage } from '../../model/errors.ts';
import { versionOf } from '../../model/index-entry.ts';
import { visible } from '../../model/schema/row-validator.ts';
import { creationsOf, withCreations } from '../../model/values/creation.ts';
import { isSameValue } from '../../model/values/same-value.ts';
import type { StoredRow } from '../../model/values/stored-row.ts';
import { sizeOf } from '../../model/values/value-size.ts';
import type { OperationContext } from '../operation-context.ts';
import { askHook } from './ask-hook.ts';

type Row = StoredRow | undefined;

/** A row that has lost, and its fields that differ. Without fields it has lost as a whole. */
export interface Loss {
  readonly other: Row;
  readonly fields: readonly string[];
}

export interface MergedRow {
  readonly row: Row;
  /** Whether neither side has had this row, so that no validator or constraint has seen it. */
  readonly isCombined?: boolean;
  readonly loss?: Loss;
  /**
   * The row from which a continuation passes the change on, if that is not the stored row. The stored row may have a
   * field's new value only because it comes from an older copy, and the ordinary lineage then still needs the change.
   */
  readonly before?: StoredRow;
}

export const toState = (row: Row): Uint8Array | null => (row ? encodeValue(row) : null);
const toRow = (state: Uint8Array | null): Row =>
  state ? (decodeValue(state) as StoredRow) : undefined;

/** Applies one change to a row. Without `mayCombine`, a row that both sides have changed conflicts as a whole. */
export async function mergeRow(
  context: OperationContext,
  due: Due,
  stored: Row,
  mayCombine: boolean,
): Promise<MergedRow> {
  const { before, after, mayBeKnown } = due;
  if (rewritesDeleted(due, toState(stored)) || isDoubtful(due, toState(stored))) {
    return { row: stored, loss: { other: toRow(after), fields: [] } };
  }
  if (isSameState(before, after)) return { row: stored };
  if (isSameState(before, toState(stored))) return { row: toRow(after) };
  const hasBase = typeof before !== 'string';
  const [mine, theirs, base] = await Promise.all(
    [toRow(after), stored, hasBase ? toRow(before) : undefined].map(row => upgraded(context, row)),
  );
  // One side may only have upgraded the row, or filled in a default.
  const isRecreated = mine && base && !isSameValue(creationsOf(mine), creationsOf(base));
  if (hasBase && isSameRow(base, mine) && (theirs || !isRecreated)) return { row: stored };
  if (hasBase && isSameRow(base, theirs)) return { row: mine };
  if (!mine && !theirs) return { row: stored };
  const whole = { row: stored, loss: { other: mine, fields: [] } };
  if (!mine || !theirs || !mayCombine) return whole;
  const unite = (row: StoredRow): StoredRow =>
    withCreations(row, [...creationsOf(theirs), ...creationsOf(mine)]);
  const { row, fields, sums, shared } = byField(context.key, { mine, theirs, base });
  const doubts = mayBeKnown ? [] : sums;
  const passed = base &&
    !mayBeKnown &&
    shared[0] !== undefined && { before: withFields(theirs, base, shared) };
  if (fields.length + doubts.length > 0) {
    const decided = await askHook(context, 'onMerge', { mine, theirs, base });
    const fits = decided && sizeOf(unite(decided)) <= VALUE_BYTES_MAX;
    if (fits) return { row: unite(decided), isCombined: true, ...passed };
  }
  // Two equal new rows are most likely the same sample data.
  const lost = [...fields, ...(before === null ? [] : doubts)];
  if (!hasBase) return lost.length > 0 || !isSameRow(mine, theirs) ? whole : { row: stored };
  const other = withFields(row, mine, lost);
  if ([row, other].some(one => sizeOf(unite(one)) > VALUE_BYTES_MAX)) return whole;
  const loss = lost.length > 0 && { loss: { other: unite(other), fields: lost } };
  return { row: unite(row), isCombined: !isSameRow(row, theirs), ...loss, ...passed };
}

/** The row with these fields as `source` has them, or lacks them. */
function withFields(row: StoredRow, source: StoredRow, names: readonly string[]): StoredRow {
  return Object.fromEntries([
    ...Object.entries(row).filter(([name]) => !names.includes(name)),
    ...Object.entries(source).filter(([name]) => names.includes(name)),
  ]);
}

async function upgraded({ validator }: OperationContext, row: Row): Promise<Row> {
  if (!row || versionOf(row) <= validator.version) return row && validator.current(row);
  throw outdatedPage(`a merge has changed a row of version ${versionOf(row)}`);
}

function isSameRow(a: Row, b: Row): boolean {
  return isSameValue(a && visible(a), b && visible(b));
}

/**
 * `theirs` with the fields that only `mine` has changed. `fields`: those that both have changed differently. `sums`:
 * those in which both have the same new number, to which both may have added. `shared`: those in which both have any
 * other equal change.
 */
function byField(
  key: string,
  {
    mine,
    theirs,
    base = {},
  }: { readonly mine: StoredRow; readonly theirs: StoredRow; readonly base: Row },
): { readonly row: StoredRow } & Record<'fields' | 'sums' | 'shared', string[]> {
  const row = new Map<string, Value>(Object.entries(theirs));
  const [fields, sums, shared]: [string[], string[], string[]] = [[], [], []];
  for (const name of Object.keys(visible({ ...base, ...mine }))) {
    const [own, other, former] = [mine, theirs, base].map(one =>
      Object.hasOwn(one, name) ? one[name] : undefined,
    );
    if (name === key || isSameValue(own, former)) continue;
    if (!isSameValue(other, former)) {
      if (!isSameValue(own, other)) fields.push(name);
      else if (hasNewNumber(former, own)) sums.push(name);
      else shared.push(name);
    } else if (own === undefined) row.delete(name);
    else row.set(name, own);
  }
  return { row: Object.fromEntries(row), fields, sums, shared };
}
