/*
 * The steps of `history`. The model knows what a recorded write has changed from its own rows, and not from the entry.
 */

import { isDeepStrictEqual } from 'node:util';
import type {
  HistoryChange,
  HistoryEntry,
} from '../../../../src/services/collections/history/index.ts';
import { direct } from './bulk.ts';
import { allRowsOf, endOf, isSameFor, show } from './judge.ts';
import { inverse, replay } from './model-bulk.ts';
import { compare, isItem, type Change, type Rows } from './model.ts';
import type { Id, Row, StepOf } from './program.ts';
import { Difference } from './tabs.ts';
import type { User } from './user.ts';
import { write } from './writes.ts';

export class Chronicle {
  /** False after a merge, whose rows have no entries. */
  isComplete = true;
  readonly #host: User;
  readonly #recorded: { readonly id: string; readonly changes: readonly Change[] }[] = [];

  constructor(host: User) {
    this.#host = host;
  }

  /** A write that changes rows has exactly one entry, which names those rows. Any other write has none. */
  async record(user: User, step: StepOf<'recorded'>): Promise<void> {
    const { tab, judge } = user;
    if (tab.isCut) return write(user, step.write, step.style);
    await user.settle();
    const [before, known] = [judge.rows, await this.#entries()];
    await write(user, step.write, step.style);
    await user.settle();
    const changes = changesBetween(before, judge.rows);
    const added = (await this.#entries()).filter(({ id }) => !known.some(one => one.id === id));
    const got = added.map(entry =>
      entry.changes.map(({ id }) => this.#shown({ id }).id).sort(compare),
    );
    const expected = changes[0] ? [changes.map(({ id }) => id).sort(compare)] : [];
    if (!isDeepStrictEqual(got, expected)) {
      throw new Difference('a write has wrong entries', `${show(got)}, expected ${show(expected)}`);
    }
    if (added[0]) this.#recorded.push({ id: added[0].id, changes });
  }

  /** Takes back one of the last recorded writes, of any tab. */
  async revert(user: User, { at = 0 }: StepOf<'revert'>): Promise<void> {
    const [{ tab, judge }, entry] = [user, this.#recorded.at(-1 - at)];
    if (!entry || tab.isCut || tab.device) return;
    await user.settle();
    const { rows } = judge;
    const start = () => tab.page.history.revert(entry.id).then(() => true);
    const isOvertaken = overtakes(await this.#entries(), entry.id);
    const { code } = await direct(user, { type: 'revert' }, start, terms =>
      replay(rows, inverse(entry.changes), terms).map(outcome =>
        isOvertaken && !outcome.code && outcome.rows !== rows ? { rows, code: 'changed' } : outcome,
      ),
    );
    if (code) judge.count('revert refused');
  }

  /** Replaying all entries gives the current rows, and reverting them gives none. It ends the program. */
  async unwind(hasLateRules: boolean): Promise<void> {
    const { tab, judge } = this.#host;
    if (!this.isComplete) return;
    const [entries, rows] = [await this.#entries(), new Map<Id, Record<string, unknown>>()];
    for (const { id, type, before, after } of entries.toReversed().flatMap(one => one.changes)) {
      const kept = Object.entries(rows.get(id) ?? {}).filter(([field]) => !(field in before));
      if (type === 'delete') rows.delete(id);
      else rows.set(id, { ...Object.fromEntries(kept), ...after });
    }
    const got = [...rows.values()]
      .map(row => this.#shown(row))
      .sort((a, b) => +isItem(a.id) - +isItem(b.id) || compare(a.id, b.id));
    if (!isSameFor(tab, allRowsOf(judge.rows), got)) {
      const details = `${show(got)}, expected ${show(allRowsOf(judge.rows))}`;
      throw new Difference('the history gives wrong rows', details);
    }
    judge.count('replay');
    if (hasLateRules) return; // Former rows need not keep the rules of a new release.
    for (const { id } of entries) {
      const end = await endOf(() => tab.page.history.revert(id));
      if (end.value !== true) throw new Difference('an entry cannot be unwound', show(end));
    }
    await judge.audit([{ rows: new Map() }]);
    judge.count('unwind');
  }

  async #entries(): Promise<readonly HistoryEntry[]> {
    return (await this.#host.tab.page.history.page({ size: 1_000 })).entries;
  }

  #shown(row: Record<string, unknown>): Row {
    return this.#host.tab.page.shown(row);
  }
}

/** Whether an edit of the same field or the same whole row follows this entry, and has not been taken back. */
function overtakes(newestFirst: readonly HistoryEntry[], id: string): boolean {
  const standing: HistoryEntry[] = [];
  const later = newestFirst.filter(entry => entry.id > id);
  const isReverted = (one: HistoryEntry): boolean =>
    later.some(other => other.reverts === one.id && !isReverted(other));
  for (const entry of later) {
    if (!isReverted(entry) && !later.some(one => one.id === entry.reverts)) standing.push(entry);
  }
  const own = newestFirst.find(entry => entry.id === id)!.changes;
  const fieldsOf = ({ before, after }: HistoryChange) => Object.keys({ ...before, ...after });
  const overlap = (a: HistoryChange, b: HistoryChange): boolean =>
    a.id === b.id &&
    (a.type !== 'update' || b.type !== 'update' || fieldsOf(a).some(f => fieldsOf(b).includes(f)));
  return standing.some(({ changes }) => changes.some(a => own.some(b => overlap(a, b))));
}

function changesBetween(old: Rows, rows: Rows): Change[] {
  return [...new Set([...old.keys(), ...rows.keys()])].flatMap(id => {
    const [before, after] = [old.get(id), rows.get(id)];
    if (isDeepStrictEqual(before?.row, after?.row)) return [];
    return { id, ...(before && { before }), ...(after && { after }) };
  });
}
