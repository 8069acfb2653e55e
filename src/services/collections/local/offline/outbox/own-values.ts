import * as v from 'valibot';
import { isSameValue } from '../../../../../kit/same-value.ts';
import { referencesOf } from '../../../model/constraints/constraint.ts';
import type { StoredRow } from '../../../model/index-entry.ts';
import type { RowChange } from '../../../support/row-changes.ts';
import type { SavedAction } from '../disk/records.ts';
import { fieldNames, fieldOf, hashOfField, hashOfRow, placeOf } from './value-hashes.ts';

/** Each commit writes the whole receipt. Without its entry, an edit passes only if its author saw the very value. */
const ENTRY_COUNT_MAX = 256;

/** A field or a row, the position of the action that has written it, and its hashes after and before that. */
export const ownValueSchema = v.tuple([v.number(), v.number(), v.number(), v.nullable(v.number())]);

export type OwnValue = v.InferOutput<typeof ownValueSchema>;

type Writer = Pick<SavedAction, 'position'> & Partial<Pick<SavedAction, 'kind' | 'name' | 'args'>>;

/**
 * The values that the latest actions of one outbox have stored. Its receipt keeps them, so that no edit takes an earlier
 * edit of its own browser for another person's change.
 *
 * Usually the author has seen such a value, as a pending edit. That is not so if another tab has only just saved the edit,
 * if a gateway's validator has changed the value, or if an action has computed another one than in its local run.
 *
 * A built-in write replaces a field outright, so its entry has no former value. An action may have built on the value that
 * it found, as a counter does. Its result therefore counts as seen only if that value does.
 */
export class OwnValues {
  /** Whether `add` has noted anything. */
  hasNews = false;
  #entries: readonly OwnValue[];

  constructor(entries: readonly OwnValue[]) {
    this.#entries = entries;
  }

  /** Oldest first. */
  get entries(): readonly OwnValue[] {
    return this.#entries;
  }

  /** Notes what an action has written. */
  add(action: Writer, changes: readonly RowChange[]): void {
    const added = changes.slice(-ENTRY_COUNT_MAX).flatMap(change => entriesOf(action, change));
    if (added.length === 0) return;

    const replaced = new Set(
      added.flatMap(([place, , , before]) => (before === null ? place : [])),
    );
    const kept = this.#entries.filter(([place]) => !replaced.has(place));
    this.#entries = [...kept, ...added].slice(-ENTRY_COUNT_MAX);
    this.hasNews = true;
  }

  /** The values of the actions before this position. Only a copy of the browser's profile can have committed later ones. */
  before(position: number): OwnValues {
    return new OwnValues(this.#entries.filter(entry => entry[1] < position));
  }

  /** The entries of one field or row that were made after this position, newest first. */
  since(position: number, place: number): OwnValue[] {
    return this.#entries.filter(entry => entry[0] === place && entry[1] > position).reverse();
  }
}

function entriesOf({ position, kind, name, args }: Writer, change: RowChange): OwnValue[] {
  const { context, before, after } = change;
  if (!after) return [];

  // Only an author that has seen an insert edits its row. That author knows the values which were stored as given.
  const known = kind === 'row' && name === 'insert' ? (Object(args) as StoredRow) : before;
  const entries = fieldNames(before, after)
    .filter(field => !isSameValue(fieldOf(known, field), fieldOf(after, field)))
    .slice(0, ENTRY_COUNT_MAX)
    .map((field): OwnValue => {
      const former = kind === 'row' ? null : hashOfField(before, field);
      return [placeOf(change, field), position, hashOfField(after, field), former];
    });

  // A deletion compares the rows of its cascade as wholes.
  const isChild = referencesOf(context.indexes).some(({ onDelete }) => onDelete === 'cascade');
  if (isChild) entries.push([placeOf(change), position, hashOfRow(after), hashOfRow(before)]);
  return entries;
}
