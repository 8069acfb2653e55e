/*
 * The model of an outbox: an edit is a write together with what its author saw.
 */

import { differingFields, outcomesOf, parentsOf } from './model.ts';
import type { Outcome, Rows, Terms } from './model.ts';
import type { Id, Release, Write } from './program.ts';

export interface Edit {
  /** The origin of the rows that it creates. */
  readonly name: string;
  readonly write: Write;
  readonly release: Release;
  /** The local rows before it. Empty without a local copy. */
  readonly saw: Rows;
  /** The keys of the rows that it has written on `saw`, and of the rows to which it has added a reference. */
  readonly written: readonly Id[];
  readonly referred: readonly Id[];
  /** Whether its local run was complete, and had no query and no cascade. Otherwise the outbox may or may not check what it saw. */
  readonly isPlain: boolean;
  /** Whether the real local rows may have differed from `saw`. */
  readonly isVague?: boolean;
}

export function localTerms(terms: Terms): Terms {
  return { ...terms, isLocal: true };
}

export function editOf(
  given: Pick<Edit, 'name' | 'write' | 'release'>,
  saw: Rows | null,
  terms: Terms,
): Edit {
  if (!saw) return { ...given, saw: new Map(), written: [], referred: [], isPlain: true };
  const { write, name } = given;
  const [{ changes = [], code }] = outcomesOf(saw, write, localTerms(terms), name) as [Outcome];
  const referred = changes.flatMap(({ before, after }) => {
    const former = before ? parentsOf(before.row, terms) : [];
    return after ? parentsOf(after.row, terms).filter(id => !former.includes(id)) : [];
  });
  const operations = 'operations' in write ? write.operations : [write];
  const named = new Set(operations.map(one => ('row' in one ? one.row.id : 'id' in one && one.id)));
  const reads =
    operations.some(({ type }) => type === 'tally') || changes.some(({ id }) => !named.has(id));
  const written = changes.map(({ id }) => id);
  return { ...given, saw, written, referred, isPlain: code === undefined && !reads };
}

/** The edits whose rows this one needs. */
export function needs({ saw, written, referred }: Edit): string[] {
  return [...written, ...referred].flatMap(id => saw.get(id)?.origins[0] ?? []);
}

/** The permitted outcomes of an edit in its turn. `rejected` has the names of the outbox's rejected edits. */
export function commit(
  rows: Rows,
  edit: Edit,
  terms: Terms,
  rejected: ReadonlySet<string>,
): Outcome[] {
  const { name, saw, written, isPlain } = edit;
  const outcomes = outcomesOf(rows, edit.write, terms, name).map(outcome => {
    // An edit that saw no row, but changes one, counts as an origin of that row.
    const next = new Map(outcome.rows);
    for (const id of outcome.code === undefined ? written : []) {
      const entry = next.get(id);
      if (entry && !saw.has(id)) next.set(id, { ...entry, origins: [...entry.origins, name] });
    }
    return { ...outcome, rows: next };
  });
  const isReplaced = (id: Id): boolean => {
    const [seen, found] = [saw.get(id)?.origins[0], rows.get(id)?.origins];
    return seen !== undefined && found !== undefined && !found.includes(seen);
  };
  const isOrphan = (id: Id): boolean => rejected.has(saw.get(id)?.origins[0] ?? '');
  const refusal = { rows, code: 'depends-on-rejected' };
  if (isPlain && (written.some(isReplaced) || needs(edit).some(one => rejected.has(one)))) {
    return [refusal, ...outcomes.filter(({ code }) => code !== undefined)];
  }
  const touched = isPlain ? written : [...saw.keys()];
  const parents = touched.flatMap(id => {
    const entry = outcomes[0]?.rows.get(id) ?? saw.get(id);
    return entry ? parentsOf(entry.row, terms) : [];
  });
  const mayDepend = [...touched, ...parents, ...edit.referred].some(
    id => isReplaced(id) || isOrphan(id),
  );
  // A rejected edit may have been meant to move a row out of this one's cascade.
  const operations = 'operations' in edit.write ? edit.write.operations : [edit.write];
  const cascades = Boolean(terms.list?.cascades ?? terms.parent?.cascades);
  const mayLose =
    cascades &&
    !terms.isLocal &&
    rejected.size > 0 &&
    saw.size > 0 &&
    operations.some(({ type }) => type === 'delete');
  return mayDepend || mayLose || edit.isVague ? [refusal, ...outcomes] : outcomes;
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
export function withPending(
  copy: Rows,
  pending: readonly Edit[],
  terms: Terms,
  rejected: ReadonlySet<string>,
): Rows {
  const run = (rows: Rows, edit: Edit): Rows =>
    commit(rows, edit, localTerms(terms), rejected).at(-1)?.rows ?? rows;
  return pending.reduce(run, copy);
}
