/*
 * The model of an outbox: an edit is a write together with what its author saw. It states "Dependent edits" of
 * docs/build/offline.md: an edit reaches the rows that its author saw, or is rejected. It also states "Conflicts": a write
 * of one row replaces nothing that its author has not seen. An edit is rejected for no other reason.
 */

import { isDeepStrictEqual } from 'node:util';
import { differingFields, isItem, outcomesOf, parentsOf, seenUnder } from './model.ts';
import type { Change, Outcome, Rows, Terms } from './model.ts';
import type { Id, Release, Write } from './program.ts';

export interface Edit {
  /** The origin of the rows that it creates. */
  readonly name: string;
  readonly write: Write;
  readonly release: Release;
  /** The local rows before it. Empty without a local copy. */
  readonly saw: Rows;
  /** Its run on these rows. */
  readonly run: Outcome | null;
  /** The keys of the rows of `saw` that it is meant for. */
  readonly targets: readonly Id[];
  /** The keys of the rows that it writes or bases a write on, and that only the local run of a pending action has created. */
  readonly promised: readonly Id[];
  /** The keys of the rows that only such a run has created, and that it updates, but would create if they were missing. */
  readonly shared: readonly Id[];
  /** The action that has first promised each row. The row counts as its own if this edit creates it. */
  readonly standsIn: ReadonlyMap<Id, string>;
  /** The names of the pending edits that have created its rows, or moved a row out of its cascade. */
  readonly needs: readonly string[];
  /** Whether the real local rows may have differed from `saw`. */
  readonly isVague?: boolean;
  /** The committed rows below `saw`, if its tab was disconnected. */
  readonly copy?: Rows;
  /** Set for the retry of a write that was rejected with `changed`. */
  readonly isForced?: boolean;
}

/** The rows that a tab shows, and what its pending edits have done to them. */
export interface Local {
  readonly rows: Rows;
  readonly creators?: ReadonlyMap<Id, Edit>;
  readonly moves?: readonly { readonly from: unknown; readonly by: string }[];
}

/** Among the origins of a row: that edit has found it, and has lost no claim. */
const shareOf = (name: string): string => `share of ${name}`;

const REFUSED = 'depends-on-rejected';

export function localTerms(terms: Terms): Terms {
  return { ...terms, isLocal: true };
}

/** The changes that a run has made itself, until its end or its failure. */
function ownChanges({ changes = [], doneCount }: Outcome): Change[] {
  return changes.slice(0, doneCount).filter(({ by }) => by !== 'cascade');
}

/** The first of them for each row. */
function firstChanges(run: Outcome): Change[] {
  return ownChanges(run).filter(({ id }, at, all) => all.findIndex(one => one.id === id) === at);
}

function createdBy(run: Outcome): Id[] {
  return firstChanges(run).flatMap(({ id, before }) => (before ? [] : id));
}

function newParentsOf(run: Outcome, terms: Terms): Id[] {
  return ownChanges(run).flatMap(({ before, after }) => {
    const row = Object.entries(after?.row ?? {}).filter(([field, id]) => before?.row[field] !== id);
    return parentsOf({ id: '', ...Object.fromEntries(row) }, terms);
  });
}

/** A page has two actions: one for a room, and one without. */
function isOtherAction(creator: Write | undefined, write: Write): boolean {
  return creator?.type === 'action' && write.type === 'action' && !creator.room !== !write.room;
}

export function editOf(
  given: Pick<Edit, 'name' | 'write' | 'release'>,
  local: Local | null,
  terms: Terms,
): Edit {
  if (!local) {
    return {
      ...given,
      saw: new Map(),
      run: null,
      targets: [],
      promised: [],
      shared: [],
      standsIn: new Map(),
      needs: [],
    };
  }
  const { rows: saw, creators, moves = [] } = local;
  const runOn = (rows: Rows) => outcomesOf(rows, given.write, localTerms(terms), given.name)[0]!;
  const run = runOn(saw);
  const written = firstChanges(run);
  const bases = [...newParentsOf(run, terms), ...(written[0] ? run.got! : [])].filter(
    id => saw.has(id) && creators?.has(id) && !written.some(one => one.id === id),
  );
  // An action that reads a row, and creates it if it is missing, is meant for any row under that key but that of a lost claim.
  const kept = [
    ...written.flatMap(({ id, before, after }) => (before && after ? id : [])),
    ...bases,
  ];
  // Whoever inserts a row without looking for it has said that no other row will do.
  const isShared = (id: Id): boolean => {
    const creator = creators?.get(id);
    if (creator?.write.type !== 'action') return creator?.write.type !== 'insert';
    const ways = isItem(id) ? [id, null] : [id];
    return ways.some(way => run.sought!.has(way) && creator.run!.sought!.has(way));
  };
  const read = new Set(kept.filter(id => run.read?.has(id) && isShared(id)));
  const without = ownChanges(runOn(new Map([...saw].filter(([id]) => !read.has(id)))));
  const isBound = (id: Id) => !read.has(id) || !without.some(one => one.id === id && !one.before);
  const targets = written.flatMap(({ id, before }) => (before && isBound(id) ? id : []));
  const used = [...targets, ...bases.filter(isBound)];
  const deleted = (run.changes ?? []).slice(0, run.doneCount).filter(({ after }) => !after);
  return {
    ...{ ...given, saw, run, targets },
    promised: used.filter(id => creators?.get(id)?.write.type === 'action'),
    shared: written.flatMap(({ id, before }) =>
      before && !isBound(id) && isOtherAction(creators?.get(id)?.write, given.write) ? id : [],
    ),
    standsIn: new Map(
      written
        .filter(
          ({ id, before }) => before && !isBound(id) && creators?.get(id)?.write.type === 'action',
        )
        .map(({ id }) => [id, creators!.get(id)!.standsIn.get(id) ?? saw.get(id)!.origins[0]!]),
    ),
    needs: [
      ...used.flatMap(id => creators?.get(id)?.name ?? []),
      ...moves.flatMap(({ from, by }) => (deleted.some(({ id }) => id === from) ? by : [])),
    ],
  };
}

export interface Turn {
  /** The names of the outbox's rejected edits. */
  readonly rejected: ReadonlySet<string>;
  /** Whether another release may have given the rows another form since the edit was made. */
  readonly isUpgraded?: boolean;
  /** The committed rows before the outbox began to send. */
  readonly start?: Rows | undefined;
  /** Whether the author may read only some rows. Of the others, only new ones keep a deletion from cascading. */
  readonly hasHiddenRows?: boolean;
}

/** The permitted outcomes of an edit in its turn. */
export function commit(rows: Rows, edit: Edit, terms: Terms, turn: Turn): Outcome[] {
  const outcomes = commitOnSeenRows(rows, edit, terms, turn);
  if (terms.isLocal || !(isChecked(edit) || edit.isForced)) return outcomes;

  return outcomes.flatMap(outcome => {
    if (outcome.code !== undefined) return outcome;

    // It keeps the changes, because a gateway asks its rule about them first.
    const conflict = { rows, code: 'changed', changes: outcome.changes ?? [] };

    // A retry has seen the rows of its own time, which the model does not keep.
    if (turn.isUpgraded || edit.isVague || edit.isForced) return [outcome, conflict];

    const unseen = (outcome.changes ?? []).filter(change => replacesUnseen(change, edit, edit.saw));
    if (unseen.length === 0) return outcome;

    // Another value than the author saw may also be the result of its own earlier edits, or one that they have hidden.
    const isForeign = (change: Change): boolean =>
      edit.copy !== undefined &&
      isDeepStrictEqual(turn.start?.get(change.id), change.before) &&
      (edit.copy.has(change.id) || change.by !== 'cascade' || !turn.hasHiddenRows) &&
      replacesUnseen(change, edit, edit.saw, edit.copy);
    return unseen.some(isForeign) ? conflict : [outcome, conflict];
  });
}

function isChecked({ write, run, isForced }: Edit): boolean {
  return run !== null && !isForced && ['update', 'put', 'delete'].includes(write.type);
}

/** Whether a change replaces a value that is in none of these states. */
function replacesUnseen(
  { id, before, after }: Change,
  { write }: Edit,
  ...states: Rows[]
): boolean {
  if (!before) return write.type === 'put' && states.every(rows => rows.has(id));
  if (!after) return states.every(rows => !isDeepStrictEqual(rows.get(id)?.row, before.row));

  const known = states.map(rows => rows.get(id)?.row ?? { id });
  return differingFields(before.row, after.row)
    .filter(field => write.type !== 'update' || field in write.row)
    .some(field => known.every(row => !isDeepStrictEqual(row[field], before.row[field])));
}

/** A rejected write with the values of a later one, which was made on top of it. Null if they have no field in common. */
export function joined(first: Edit, later: Edit): Edit | null {
  const [a, b] = [first.write, later.write];
  if (!isChecked(later) || !('row' in a && 'row' in b) || a.row.id !== b.row.id) return null;
  if (b.type === 'put') return { ...first, write: b, release: later.release };

  const isCommon = (field: string): boolean => field !== 'id' && field in a.row;
  if (a.type === 'update' && !Object.keys(b.row).some(isCommon)) return null;
  return { ...first, write: { ...a, row: { ...a.row, ...b.row } } };
}

function commitOnSeenRows(rows: Rows, edit: Edit, terms: Terms, turn: Turn): Outcome[] {
  const { saw, targets, promised, shared } = edit;
  const outcomes = outcomesOf(rows, edit.write, terms, edit.name);
  const [run, refusal] = [outcomes[0]!, { rows, code: REFUSED }];
  const isSeen = (id: Id, now = rows.get(id)): boolean =>
    now?.origins.includes(saw.get(id)!.origins[0]!) ?? false;
  const isOfPromise = (id: Id, origin: string): boolean =>
    [edit.standsIn.get(id), shareOf(edit.standsIn.get(id)!)].includes(origin);
  const isWrong = ({ id, before }: Change): boolean =>
    shared.includes(id)
      ? !!before && !before.origins.some(origin => isOfPromise(id, origin))
      : targets.includes(id) && (before ? !isSeen(id, before) : promised.includes(id));
  const isLostParent = (id: Id): boolean =>
    promised.includes(id) && !targets.includes(id) && !isSeen(id);
  if (run.code !== undefined) {
    // Nothing is written. If the edit has also lost a row, either reason may be given.
    const seen = seenUnder(terms, rows);
    const hasLost =
      [...targets, ...shared].some(id =>
        isWrong({ id, ...(seen.has(id) && { before: seen.get(id)! }) }),
      ) || promised.some(isLostParent);
    return hasLost || edit.isVague ? [refusal, ...outcomes] : outcomes;
  }
  const written = firstChanges(run);
  const isMisread = (id: Id): boolean =>
    run.read!.has(id) && run.rows.has(id) && !written.some(one => one.id === id) && !isSeen(id);
  const mustFail =
    written.some(isWrong) ||
    (written.length > 0 && promised.some(isMisread)) ||
    newParentsOf(run, terms).some(isLostParent);
  if (mustFail && !edit.isVague) return [refusal];
  const verdicts = turn.isUpgraded || edit.isVague ? [false, true] : [isAsSeen(edit, run)];
  const ends = verdicts.map(isSame => withOrigins(edit, run, isSame));
  return edit.isVague ? [refusal, ...ends] : ends;
}

/** The outcomes of an edit that needs a rejected one; null if it does not. */
export function orphaned(rows: Rows, { needs, isVague }: Edit, { rejected }: Turn): Outcome | null {
  const isOrphan = isVague ? rejected.size > 0 : needs.some(name => rejected.has(name));
  return isOrphan ? { rows, code: REFUSED } : null;
}

/** The rows that the author saw the edit create, and that it has found in their place. */
function foundBy({ run: seen }: Edit, run: Outcome): Id[] {
  const isFound = (id: Id): boolean => {
    const first = firstChanges(run).find(one => one.id === id);
    return first ? first.before !== undefined : run.read!.has(id);
  };
  return seen && !seen.code ? createdBy(seen).filter(isFound) : [];
}

/** Whether a run has the result that its author saw, and has written the same apart from the rows that it has found. */
function isAsSeen(edit: Edit, run: Outcome): boolean {
  const found = foundBy(edit, run);
  const effectsOf = (one: Outcome): string[] =>
    ownChanges(one)
      .filter(({ id }) => !found.includes(id))
      .map(({ id, by, before, after }) => {
        const fields =
          by === 'update'
            ? differingFields(before!.row, after!.row)
            : Object.keys(after?.row ?? {});
        return JSON.stringify([
          id,
          by === 'update',
          fields.sort().map(field => [field, after!.row[field]]),
        ]);
      })
      .sort();
  const isItsOwn = (id: Id): boolean =>
    isDeepStrictEqual(
      ownChanges(edit.run!).flatMap(one => (one.id === id ? [one.after?.row] : [])),
      [run.rows.get(id)?.row],
    );
  return (
    found.length > 0 &&
    // An action that finds another row than its own, and does nothing, may have lost a claim.
    (ownChanges(run).length > 0 || found.every(isItsOwn)) &&
    isDeepStrictEqual([run.result, effectsOf(run)], [edit.run!.result, effectsOf(edit.run!)])
  );
}

/** A row that an edit has found in place of creating it counts as its own if it has replaced it, or has done the same. */
function withOrigins(edit: Edit, run: Outcome, isSame: boolean): Outcome {
  const rows = new Map(run.rows);
  for (const id of foundBy(edit, run)) {
    const [entry, first] = [rows.get(id), firstChanges(run).find(one => one.id === id)];
    const isOwn = isSame || first?.by === 'blind put';
    const isAnsweredAlike = isDeepStrictEqual(run.result, edit.run!.result);
    if (!entry || !(isOwn || first || isAnsweredAlike)) continue;
    rows.set(id, { ...entry, origins: [...entry.origins, isOwn ? edit.name : shareOf(edit.name)] });
  }
  for (const id of createdBy(run).filter(one => edit.standsIn.has(one))) {
    const [entry, creator] = [rows.get(id), edit.standsIn.get(id)!];
    if (entry) rows.set(id, { ...entry, origins: [...entry.origins, shareOf(creator)] });
  }
  return { ...run, rows };
}

/** A patch that is upgraded has only the fields that differ from the row that its author saw. */
export function upgraded(edit: Edit, terms: Terms): Edit {
  const { write, saw, name } = edit;
  const before = write.type === 'update' && saw.get(write.row.id)?.row;
  if (!before) return edit;
  const [outcome] = outcomesOf(saw, write, localTerms(terms), name) as [Outcome];
  const kept = new Set(differingFields(before, outcome.rows.get(before.id)?.row ?? before));
  const fields = Object.entries(write.row).filter(([field]) => kept.has(field));
  return { ...edit, write: { ...write, row: { ...Object.fromEntries(fields), id: before.id } } };
}

/** The local rows with the pending edits on top. An edit that fails there shows nothing. */
export function withPending(copy: Rows, pending: readonly Edit[], terms: Terms, turn: Turn): Local {
  const [creators, moves] = [new Map<Id, Edit>(), [] as { from: unknown; by: string }[]];
  const rejected = new Set(turn.rejected);
  let rows = copy;
  for (const edit of pending) {
    const run = commit(rows, edit, localTerms(terms), turn).at(-1)!;
    if (!edit.isVague && orphaned(rows, edit, { rejected })) rejected.add(edit.name);
    if (run.code !== undefined || rejected.has(edit.name)) continue;
    rows = run.rows;
    for (const { id, before, after } of ownChanges(run)) {
      if (!before) creators.set(id, { ...edit, run });
      for (const field of before && after ? (['list', 'parent'] as const) : []) {
        const from = before!.row[field];
        if (terms[field]?.cascades && from !== after!.row[field]) {
          moves.push({ from, by: edit.name });
        }
      }
    }
  }
  return { rows, creators, moves };
}

/** "Pending writes" of docs/build/frameworks.md: without a copy, a write of one row shows before it is checked. */
export function previewed(rows: Rows, write: Write, terms: Terms, shown: readonly Id[]): Rows[] {
  if ('operations' in write) return [rows];
  // A view that lacks the row with this key cannot know that an insert will be refused.
  const isBlind = write.type === 'insert' && !shown.includes(write.row.id);
  const forms: Write[] = isBlind ? [write, { ...write, type: 'put' }] : [write];
  return forms.map(form => outcomesOf(rows, form, { ...terms, isPreview: true }, '')[0]!.rows);
}
