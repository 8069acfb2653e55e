/*
 * The model of a gateway's rules: the `room` of an item is its group, and clients have a quota for files.
 */

import { isItem, itemsOf, type Change, type Outcome, type Rows } from './model.ts';
import type { Id, Level, Row, Rules, Write } from './program.ts';

/** A client's level in each of its rooms; null for a tab that groups do not restrict. */
export type Levels = Readonly<Record<string, Level | undefined>> | null;

type Attempt = (rows: Rows) => Outcome[];

const levelIn = (levels: Levels, row: { room?: unknown } | Row) => levels![row.room as string];
const sidesOf = ({ id, before, after }: Change): Row[] =>
  isItem(id) ? [before?.row ?? [], after?.row ?? []].flat() : [];

export function visible(rows: Rows, levels: Levels): Rows {
  if (!levels) return rows;
  return new Map([...rows].filter(([id, { row }]) => !isItem(id) || levelIn(levels, row)));
}

/** The rooms that an action with `reads: 'groups'` sees; null for any other write. */
export function roomsFor(write: Write, levels: Levels): string[] | null {
  if (!levels || !('operations' in write) || !write.room) return null;
  return Object.keys(levels).filter(room => levels[room]);
}

/** The permitted outcomes of a client's write. `attempt` gives those that it would have without groups. */
export function underGroups(
  rows: Rows,
  write: Write,
  { levels, rules }: { readonly levels: Levels; readonly rules: Rules },
  attempt: Attempt,
): Outcome[] {
  if (!levels) return attempt(rows);
  const isGroup = 'operations' in write;
  const isCallable = !isGroup || !write.room || levelIn(levels, write) === 'writer';
  if (!isCallable) return [{ rows, code: 'denied' }];
  const outcomes = isGroup
    ? attempt(rows)
    : ofRow(rows, 'row' in write ? write.row.id : write.id, levels, attempt);
  return outcomes.flatMap<Outcome>(outcome => {
    if (outcome.code) return outcome;
    const held = (outcome.changes ?? []).flatMap(sidesOf).map(row => levelIn(levels, row));
    const codes = [
      ...(!isGroup && held.includes(undefined) ? ['referenced'] : []),
      ...(isGroup && write.room && held.some(level => level !== 'writer') ? ['denied'] : []),
      ...(rules.parent ? crossings(rows, outcome.rows) : []),
    ];
    return codes.length > 0 ? codes.map(code => ({ rows, code })) : outcome;
  });
}

/** A hidden row looks missing, but keeps its key. The rule is asked before the constraints, which would reveal rows. */
function ofRow(rows: Rows, id: Id, levels: Levels, attempt: Attempt): Outcome[] {
  if (!isItem(id)) return attempt(rows);
  const isHidden = rows.has(id) && !visible(rows, levels).has(id);
  const outcomes = attempt(isHidden ? new Map([...rows].filter(([key]) => key !== id)) : rows);
  const own = outcomes.flatMap(({ changes = [] }) => changes)[0];
  const isDenied = own && sidesOf(own).some(row => levelIn(levels, row) !== 'writer');
  const code = isDenied ? 'denied' : own && isHidden && 'duplicate';
  const kept = outcomes.filter(one => !code || /^invalid|^depends/.test(one.code ?? ''));
  return [
    ...(code ? [{ rows, code }] : []),
    ...kept.map(one => (isHidden ? { ...one, rows } : one)),
    // Without any room to write in, the gateway need not look at the row.
    ...(Object.values(levels!).includes('writer') ? [] : [{ rows, code: 'denied' }]),
  ];
}

/** The codes for the references between rooms that a write has brought about. */
function crossings(before: Rows, after: Rows): string[] {
  const hasNew = (row: Row, field: string) => before.get(row.id)?.row[field] !== row[field];
  return itemsOf(after).flatMap(child => {
    const parent = after.get(child['parent'] as Id)?.row;
    if (!parent || parent['room'] === child['room']) return [];
    return [
      ...(hasNew(child, 'room') || hasNew(child, 'parent') ? ['not-found'] : []),
      ...(before.has(parent.id) && hasNew(parent, 'room') ? ['referenced'] : []),
    ];
  });
}

/** The file `huge` exceeds the quota by itself, and all others fit together. Its upload comes before the write. */
export function underQuota(rows: Rows, write: Write, outcomes: Outcome[]): Outcome[] {
  if (!JSON.stringify(write).includes('"huge"')) return outcomes;
  const gains = ({ before, after }: Change): boolean =>
    after?.row['file'] === 'huge' && before?.row['file'] !== 'huge';
  const others = outcomes.filter(({ code, changes }) => code ?? !changes?.some(gains));
  return [{ rows, code: 'over-quota' }, ...others];
}
