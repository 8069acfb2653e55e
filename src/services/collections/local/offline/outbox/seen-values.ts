import { rowKey, VERSION, versionOf, type StoredRow } from '../../../model/index-entry.ts';
import { visible } from '../../../model/schema/row-validator.ts';
import { sizeOf } from '../../../model/values/value-size.ts';
import type { RowContext } from '../../../support/backend.ts';
import { declaredChildren } from '../../../support/opened-collections.ts';
import type { RowChange } from '../../../support/row-changes.ts';
import type { DraftRun } from '../copy/draft.ts';
import type { Table } from '../copy/table.ts';
import type { Action, Expected, SavedAction, SeenValue } from '../disk/records.ts';
import { BASE_BYTES_MAX, type Patch } from './older-edits.ts';
import {
  fieldNames,
  fieldOf,
  hashOfField,
  hashOfRow,
  MISSING,
  placeOf,
  type Row,
} from './value-hashes.ts';
import { changedFields } from '../../../model/schema/update-fields.ts';
import { creationsOf } from '../../../model/values/creation.ts';
import type { CallMoment } from './call-moments.ts';

/* What the author of a built-in write has seen. Its commit compares that with the rows: see `unseen-changes.ts`. */

/** A row with more fields is compared as a whole, so that its edit still fits a frame. */
const FIELD_COUNT_MAX = 1_000;

/** No transaction deletes more rows. */
const CASCADE_COUNT_MAX = 8_000;

/** A tab notices a break only after about this time, and believes until then that it is up to date. */
const BREAK_NOTICE_MS = 10_000;

/** What the tab has when an edit is made. */
export interface LocalState {
  readonly tables: ReadonlyMap<string, Table>;
  /** The earlier edits that are pending, in their order. */
  pending(): Iterable<Action>;
  /** See `Meta`. */
  readonly settled: number;
  readonly moment: CallMoment;
}

/** A row as the author saw it, and the committed one below that. */
interface Sight {
  readonly shown: StoredRow | undefined;
  readonly committed: StoredRow | undefined;
  /** That row as it is stored. It is unknown, and given as it is read, if the copy has changed since the call. */
  readonly stored: StoredRow | undefined;
}

/** What an author has seen of the row that a write names. */
interface View {
  readonly row: Row;
  readonly sight: Sight;
  /** What the pending edits of the row have expected. Null if the committed row was shown. */
  readonly earlier: readonly Expected[] | null;
  /** The rows of a deletion's cascade. */
  readonly children: SeenValue[];
}

/** What a write saves of its first run. Nothing without a copy: its author then has no state from which a row could differ. */
export function expectedOf(run: DraftRun, action: Action, local: LocalState): Expected | undefined {
  const [change] = run.written;
  const table = local.tables.get(action.group);
  if (!change || !table?.hasCopy) return undefined;

  const isPending = table.isPending(rowKey(change.id));
  return toExpected(action, local, {
    row: change,
    sight: sightOf(change, action, local),
    earlier: isPending ? editsOfRow(change, local.pending()) : null,
    children: cascadeOf(run).map(row => seenRow(row, sightOf(row, action, local))),
  });
}

/**
 * What the retry of a conflict saves: the committed rows at its call, because `conflicts` has shown their values. A pending
 * edit does not count as seen. It is newer than the retried one, which must not replace it without a word.
 */
export function expectedOfRetry(
  run: DraftRun,
  action: Action,
  local: LocalState,
): Expected | undefined {
  const table = local.tables.get(action.group);
  if (!action.expected || !table?.hasCopy) return undefined;

  const row = { context: table.context, id: action.expected.id };
  return toExpected(action, local, {
    row,
    sight: committedSightOf(row, local),
    earlier: null,
    children: cascadeOf(run).map(child => seenRow(child, committedSightOf(child, local))),
  });
}

function toExpected(action: Action, local: LocalState, view: View): Expected {
  const { row, sight, earlier, children } = view;
  const { shown, committed, stored } = sight;

  const isWhole = action.name !== 'update';
  const fields = isWhole ? fieldNames(shown, committed) : namedFields(action);

  // The retry of another version's edit may name fields that have other names now.
  const isOfOtherVersion = action.version !== row.context.validator.version;
  const values =
    fields.length > FIELD_COUNT_MAX || isOfOtherVersion
      ? [seenRow(row, sight)]
      : fields.map(field => seenField(placeOf(row, field), field, sight, earlier ?? []));

  // A patch has this row as its `base`.
  const isKept = isWhole && shown && sizeOf(shown) <= BASE_BYTES_MAX;
  return {
    id: row.id,
    settled: local.moment.settled ?? local.settled,
    isWhole,
    version: shown ? versionOf(shown) : null,
    values,
    ...(!earlier && { stored: hashOfRow(stored) }),
    ...(action.name === 'delete' && {
      children,
      copied: copiedChildren(row.context, local.tables),
    }),
    ...(isKept && { row: { ...visible(shown), [VERSION]: versionOf(shown) } }),
  };
}

function cascadeOf({ deleted }: DraftRun): readonly RowChange[] {
  return deleted.slice(1, CASCADE_COUNT_MAX + 1);
}

/** A row as it was at the call, without pending edits. */
function committedSightOf({ context, id }: Row, local: LocalState): Sight {
  const table = local.tables.get(context.name) as Table;
  const key = rowKey(id);

  const replaced = local.moment.former.get(table);
  const committed = replaced?.has(key) ? replaced.get(key) : table.committed(key);
  const stored = replaced?.has(key) ? committed : table.stored.get(key);
  return { shown: committed, committed, stored };
}

/** The row of a change as it was at the call: the first run's, without what has reached the copy since. */
function sightOf({ context, id, before }: RowChange, action: Action, local: LocalState): Sight {
  const table = local.tables.get(context.name) as Table;
  const key = rowKey(id);
  const now = { shown: before, committed: table.row(key, false), stored: table.stored.get(key) };

  const replaced = local.moment.former.get(table);
  if (!replaced?.has(key)) return now;

  // A row that has arrived is no news if this tab has inserted it. A patch of it has waited for the row, and claims no value.
  const former = replaced.get(key);
  const isOwn = before && creationsOf(before).some(one => one.startsWith(`${action.writer}-`));
  if (!former && (isOwn || action.name === 'update')) return now;

  const fromPending = before && now.committed ? changedFields(visible(before), now.committed) : [];
  const fields = Object.entries({
    ...former,
    ...Object.fromEntries(fromPending.map(field => [field, fieldOf(before, field)])),
  }).filter(([, value]) => value !== undefined);
  const shown =
    table.isPending(key) && !now.committed
      ? before
      : former && (Object.fromEntries(fields) as StoredRow);
  return { shown, committed: former, stored: former };
}

export function namedFields({ args }: Pick<Action, 'args'>): string[] {
  return Object.keys((args as Patch).changes);
}

/** What these edits of the row have expected, in their order. */
function editsOfRow({ context, id }: RowChange, actions: Iterable<Action>): Expected[] {
  const found: Expected[] = [];
  for (const { group, expected } of actions) {
    if (expected?.id === id && group === context.name) found.push(expected);
  }
  return found;
}

/**
 * The author sees pending edits, which may yet be cancelled or rejected. So the committed value below them counts as seen
 * too. The exception is a value that has arrived while a pending edit was hiding it.
 */
function seenField(
  place: number,
  field: string,
  sight: Sight,
  earlier: readonly Expected[],
): SeenValue {
  const shown = hashOfField(sight.shown, field);
  const below = hashOfField(sight.committed, field);

  for (const { values, isWhole } of earlier) {
    const first = values.find(value => value[0] === place);
    if (!first && !isWhole) continue;

    const [, firstShown, firstBelow] = first ?? [place, MISSING, MISSING];
    return [place, shown, below === firstShown ? below : firstBelow];
  }
  return [place, shown, below];
}

function seenRow(row: Row, { shown, stored }: Sight): SeenValue {
  return [placeOf(row), hashOfRow(shown), hashOfRow(stored)];
}

/** The collections in which the local run has followed the whole cascade: it does not get past one without a copy. */
function copiedChildren(root: RowContext, tables: LocalState['tables']): string[] {
  const hasCopy = ({ name }: RowContext): boolean => tables.get(name)?.hasCopy === true;
  const all = descendantsOf([root]);
  const uncopied = all.filter(context => !hasCopy(context));
  const unknown = new Set([...uncopied, ...descendantsOf(uncopied)].map(({ name }) => name));
  return all.map(({ name }) => name).filter(name => !unknown.has(name));
}

function descendantsOf(parents: readonly RowContext[]): RowContext[] {
  const found = new Map<string, RowContext>();
  const visit = (parent: RowContext): void => {
    for (const { context, isCascade } of declaredChildren(parent)) {
      if (!isCascade || found.has(context.name)) continue;
      found.set(context.name, context);
      visit(context);
    }
  };
  parents.forEach(visit);
  return [...found.values()];
}

/** The action as its commit needs it: for this page's version of the rows, and with an age in place of this clock's times. */
export async function forCommit(context: RowContext, action: SavedAction): Promise<SavedAction> {
  if (!action.expected) return action;
  const { row = action.base?.row, ...expected } = action.expected;

  // A retry has seen a later row than the `base` of its patch.
  const isOlder = row && (expected.version ?? versionOf(row)) < context.validator.version;
  const upgraded = isOlder ? await upgradedValues(context, row, expected) : {};
  const age = action.contact && {
    syncAgeMs: syncAge(action.contact, context.environment.wallMs()),
  };
  return { ...action, expected: { ...expected, ...upgraded, ...age } };
}

/** A deletion that is sent promptly was made without a break. Any other may have been made during one that was unnoticed. */
function syncAge({ lastMs, certainMs }: NonNullable<Action['contact']>, nowMs: number): number {
  const isPrompt = nowMs - lastMs < BREAK_NOTICE_MS;
  const syncedMs = isPrompt ? lastMs : Math.max(certainMs, lastMs - BREAK_NOTICE_MS);
  return Math.max(0, nowMs - syncedMs);
}

/** It is unknown which new fields a patch will write, so all are named. Only those that change are compared. */
async function upgradedValues(
  context: RowContext,
  seen: StoredRow,
  { id, values }: Expected,
): Promise<Partial<Expected>> {
  // The commit reports a row that cannot be upgraded.
  const upgrade = () => context.validator.current(seen).catch(() => undefined);
  const row = await upgrade();
  const again = await upgrade();
  if (!row) return {};

  const converted = fieldNames(row).map((field): SeenValue => {
    const place = placeOf({ context, id }, field);
    const shown = hashOfField(row, field);
    // `upgrade` may generate a value, such as a time. It then differs in each run, and any value will do.
    if (shown !== hashOfField(again, field)) return [place, shown, null];

    const kept = values.find(value => value[0] === place && value[1] === shown);
    return kept ?? [place, shown, shown];
  });
  return { version: versionOf(row), isWhole: true, values: converted };
}
