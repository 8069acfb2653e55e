import { isSameValue } from '../../../../../kit/same-value.ts';
import { CollectionError } from '../../../model/errors.ts';
import { versionOf, type StoredRow } from '../../../model/index-entry.ts';
import type { EditLog } from '../../../support/edit-log.ts';
import { nameOf, type RowChange } from '../../../support/row-changes.ts';
import type { Expected, SeenValue } from '../disk/records.ts';
import type { OwnValues } from './own-values.ts';
import { fieldNames, fieldOf, hashOfField, hashOfRow, MISSING, placeOf } from './value-hashes.ts';

/*
 * A built-in write of an offline collection never replaces what its author has not seen. Suppose that Ann paints a white card
 * red on the train, and Bob paints it blue meanwhile. Her edit says "I saw white". Its commit finds blue, and is rejected.
 *
 * 1. A write fails with `changed` if it changes a field whose value its author has not seen. A deletion changes all fields.
 *    A `put` also fails if it would bring back a row that was deleted after its author saw it.
 * 2. A deletion also fails if it cascades to a row that its author has not seen in its present state.
 * 3. If the author has no copy of such a row, or may not read it, only a write since the last synchronization counts.
 * 4. What the author's own browser has stored counts as seen (`OwnValues`).
 *
 * The check follows the write, in its transaction, and uses only the rows that the write has read. So it takes no round trip.
 */

/** What the commit knows beside the action. */
export interface CommitState {
  readonly own: OwnValues;
  /** When the commit began, by the clock that dates this tab's writes. */
  readonly beganMs: number;
  /** Whether the author may read a row. */
  isVisible(change: RowChange, row: StoredRow): boolean;
}

/** Throws `changed` if the logged write breaks a rule above. */
export async function checkSeen(
  expected: Expected,
  log: EditLog,
  state: CommitState,
): Promise<void> {
  const [change] = log.written;
  if (!change) return;

  const seen = new SeenValues(expected, state.own);
  const row = `the row ${JSON.stringify(change.id)} of ${change.context.name}`;
  const refusal = (text: string): CollectionError =>
    new CollectionError('changed', text, { rows: { id: change.id } });

  if (!change.before) {
    if (!change.after || expected.version === null) return;
    throw refusal(`another browser has deleted ${row} since this edit's author saw it`);
  }

  if (await hasUnseenValue(change, change.before, seen)) {
    throw refusal(`another browser has changed ${row} since this edit's author saw it`);
  }

  for (const child of log.cascaded) {
    if (!(await isUnseenChild(child, log.writtenMs.get(nameOf(child)), seen, state))) continue;
    const other = `the row ${JSON.stringify(child.id)} of ${child.context.name}`;
    throw refusal(
      `the deletion of ${row} would also delete ${other}, which its author has not seen`,
    );
  }
}

/** What an author has seen, by fields and rows. */
class SeenValues {
  readonly expected: Expected;
  readonly #byPlace: ReadonlyMap<number, SeenValue>;
  readonly #own: OwnValues;

  constructor(expected: Expected, own: OwnValues) {
    this.expected = expected;
    const all = [...expected.values, ...(expected.children ?? [])];
    this.#byPlace = new Map(all.map(value => [value[0], value]));
    this.#own = own;
  }

  has(place: number): boolean {
    return this.#byPlace.has(place);
  }

  /** Whether the author knows this value of a field or a row. A place that is not listed was seen empty. */
  knows(place: number, hash: number): boolean {
    const [, shown, below] = this.#byPlace.get(place) ?? [place, MISSING, MISSING];
    if (hash === shown || below === null) return true;

    // Follow the browser's own writes back to a value that the author knows. If the last of them has left another value
    // than this one, another browser has written since, even if it has only put the former value back.
    let value = hash;
    for (const [, , after, before] of this.#own.since(this.expected.settled, place)) {
      if (after !== value) return false;
      if (before === null || before === shown) return true;
      value = before;
    }
    return value === below;
  }

  /** Whether the author has seen this value in any field. */
  hasAnywhere(hash: number): boolean {
    return this.expected.values.some(([, shown, below]) => hash === shown || hash === below);
  }
}

/** Rule 1. */
async function hasUnseenValue(
  change: RowChange,
  stored: StoredRow,
  seen: SeenValues,
): Promise<boolean> {
  const { expected } = seen;
  const storedHash = hashOfRow(stored);
  if (storedHash === expected.stored) return false;

  const { context, after } = change;
  const row = await context.validator.current(stored);
  if (seen.has(placeOf(change))) {
    const isKnown = [storedHash, hashOfRow(row)].some(hash => seen.knows(placeOf(change), hash));
    return !isKnown && hashOfRow(row) !== hashOfRow(after);
  }

  // The author's page has not converted its edit to this version, so the fields may have other names now.
  const isConverted = expected.version !== null && expected.version !== versionOf(row);

  for (const field of fieldNames(row, after)) {
    const place = placeOf(change, field);
    if (isSameValue(fieldOf(row, field), fieldOf(after, field))) continue;
    // A field that a patch does not name has changed only because the validator derives it.
    if (!expected.isWhole && !isConverted && !seen.has(place)) continue;

    const hash = hashOfField(row, field);
    if (seen.knows(place, hash)) continue;
    if (isConverted && !seen.has(place) && seen.hasAnywhere(hash)) continue;

    // The author's validator may lack a default that this one has filled in.
    const wasMissing = expected.version !== null && seen.knows(place, MISSING);
    if (!wasMissing || !(await hasDefault(change, row, field))) return true;
  }

  return !after && !isConverted && hasLostField(change, row, seen);
}

async function hasDefault({ context }: RowChange, row: StoredRow, field: string): Promise<boolean> {
  const { [field]: value, ...others } = row;
  return isSameValue(fieldOf(await context.validator.current(others), field), value);
}

/** Whether another browser has removed a field from a row that is to be deleted. */
function hasLostField(change: RowChange, row: StoredRow, seen: SeenValues): boolean {
  const present = new Set(fieldNames(row).map(field => placeOf(change, field)));
  return seen.expected.values.some(([place]) => !present.has(place) && !seen.knows(place, MISSING));
}

/** Rules 2 and 3. `writtenMs`: see `IndexEntry`. */
async function isUnseenChild(
  child: RowChange,
  writtenMs: number | undefined,
  seen: SeenValues,
  { beganMs, isVisible }: CommitState,
): Promise<boolean> {
  const { context, before: stored } = child;
  if (!stored) return false;

  const place = placeOf(child);
  if (seen.knows(place, hashOfRow(stored))) return false;

  const { copied = [], syncAgeMs } = seen.expected;
  const mayBeCopied = seen.has(place) || copied.includes(context.name);
  const row = mayBeCopied ? await context.validator.current(stored) : undefined;
  if (!row || !isVisible(child, row)) {
    return syncAgeMs !== undefined && writtenMs !== undefined && writtenMs > beganMs - syncAgeMs;
  }

  // An upgrade is no other person's change.
  const isOnlyUpgraded = seen.has(place) && writtenMs === 0;
  return !isOnlyUpgraded && !seen.knows(place, hashOfRow(row));
}
