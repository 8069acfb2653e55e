import { isSameValue } from '../../model/values/same-value.ts';
import { nameOf, type RowChange } from '../../support/row-changes.ts';
import type { DraftRun } from './draft.ts';

/** Each takes a further run of a new action. */
const TRIAL_COUNT_MAX = 8;

/** The names of rows that an action has read, found missing, and created. */
export interface Creations {
  /** With such a row in place, it has the same result and writes the same other rows. Later edits accept any row. */
  readonly ensures: string[];
  /** With such a row in place, it has another result. Later edits accept only the row that it has created. */
  readonly claims: string[];
}

/** Finds out what the action would do if another person had created these rows. `runWith` runs it with them in place. */
export async function judgeCreations(
  run: DraftRun,
  runWith: (rows: readonly RowChange[]) => Promise<DraftRun>,
): Promise<Creations> {
  const found: Creations = { ensures: [], claims: [] };
  const created = run.written.filter(
    ({ context, id, before }) => !before && run.hasGot(context, id),
  );
  if (run.failure || created.length === 0) return found;
  const judge = async (rows: readonly RowChange[]): Promise<keyof Creations | null> => {
    const { failure, result, written } = await runWith(rows);
    if (failure || !isSameValue(result, run.result)) return 'claims';
    const names = new Set(rows.map(nameOf));
    const others = run.written.map(nameOf).filter(name => !names.has(name));
    // An action that writes nothing else may be a claim without a result.
    return others.length > 0 && isSameValue(written.map(nameOf), others) ? 'ensures' : null;
  };
  const ofAll = await judge(created);
  for (const [at, row] of created.entries()) {
    const isSettled = ofAll === 'ensures' || created.length === 1 || at >= TRIAL_COUNT_MAX;
    const kind = isSettled ? ofAll : await judge([row]);
    if (kind) found[kind].push(nameOf(row));
  }
  return found;
}
