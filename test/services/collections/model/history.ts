/*
 * The states that the committed rows have had, for the check of each value that a live function shows.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Levels } from './model-access.ts';
import type { Edit } from './model-edits.ts';
import type { Rows } from './model.ts';
import type { Id } from './program.ts';
import type { Tab } from './tabs.ts';

/** One attempt to commit an edit. A retry is another one. */
export interface Attempt {
  readonly edit: Edit;
  readonly atMs: number;
  /** Whether it was refused, rejected or cancelled. */
  hasFailed?: boolean;
  /** Whether a retry has left this edit out. */
  isVoid?: boolean;
}

export interface State {
  readonly rows: Rows;
  /** The attempts whose outcomes these rows include. */
  readonly decided: ReadonlySet<Attempt>;
  readonly levels: ReadonlyMap<Tab, Levels>;
}

/** The effect of one attempt. */
interface Commit {
  readonly attempt: Attempt;
  readonly before: Rows;
  readonly after: Rows;
}

export class History {
  /** In their order. Where the order of commits is open, it has the states of each. */
  readonly states: State[] = [];
  readonly #tabs: readonly Tab[];
  #decided: readonly Attempt[] = [];
  /** The commits of an outbox from one with an upload on, until that outbox is empty. */
  #late: Commit[] = [];
  /** The first state that has one of them. */
  #lateFrom = 0;

  constructor(tabs: readonly Tab[]) {
    this.#tabs = tabs;
  }

  get last(): number {
    return this.states.length - 1;
  }

  /** `also` are the attempts that this state includes, but the next need not. */
  add(rows: Rows, ...also: Attempt[]): void {
    this.states.push(this.#stateOf(rows, [...this.#decided, ...also]));
  }

  /** All later states include the attempt. */
  decide(attempt: Attempt, hasFailed: boolean): void {
    attempt.hasFailed ||= hasFailed;
    this.#decided = [...this.#decided, attempt];
  }

  /** Adds the states of work that commits its rows one by one, in any order. */
  addParts(before: Rows, after: Rows): void {
    for (const ids of subsetsOf(changedIds(before, after))) {
      this.add(withRowsOf(after, ids, before));
    }
  }

  /** Notes a client's commit, which later edits of other rows may pass if it waits for an upload. */
  noteSent(commit: Commit): void {
    if (this.#late.length === 0) this.#lateFrom = this.states.length;
    if (this.#late.length > 0 || hasUpload(commit)) this.#late.push(commit);
  }

  /** The outbox is empty. Puts the states of each permitted order in place of those of the order of the calls. */
  endSending(): void {
    const late = this.#late.splice(0);
    if (late.length < 2) return;
    const earlier = this.#decided.filter(one => !late.some(({ attempt }) => attempt === one));
    const idsOf = ({ before, after }: Commit): Id[] => changedIds(before, after);
    let orders = [{ rows: late[0]!.before, done: earlier, waiting: [] as Commit[] }];
    for (const one of late) {
      orders = orders.flatMap(({ rows, done, waiting }) => {
        const isHeld = waiting.flatMap(idsOf).some(id => idsOf(one).includes(id));
        const next = withRowsOf(one.after, idsOf(one), rows);
        return [
          ...(isHeld ? [] : [{ rows: next, done: [...done, one.attempt], waiting }]),
          ...(waiting[0] || hasUpload(one) ? [{ rows, done, waiting: [...waiting, one] }] : []),
        ];
      });
    }
    const states = [
      ...orders.map(({ rows, done }) => this.#stateOf(rows, done)),
      ...this.states.splice(this.#lateFrom),
    ];
    this.states.push(...states.sort((a, b) => a.decided.size - b.decided.size));
  }

  #stateOf(rows: Rows, decided: readonly Attempt[]): State {
    const levels = new Map(this.#tabs.map(tab => [tab, tab.levels]));
    return { rows, decided: new Set(decided), levels };
  }
}

function hasUpload({ attempt }: Commit): boolean {
  return JSON.stringify(attempt.edit.write).includes('"file":');
}

function changedIds(before: Rows, after: Rows): Id[] {
  const ids = new Set([...before.keys(), ...after.keys()]);
  return [...ids].filter(id => !isDeepStrictEqual(before.get(id), after.get(id)));
}

function withRowsOf(source: Rows, ids: readonly Id[], others: Rows): Rows {
  return new Map([
    ...[...others].filter(([id]) => !ids.includes(id)),
    ...[...source].filter(([id]) => ids.includes(id)),
  ]);
}

/** Each subset comes after its own subsets. */
function subsetsOf<T>(all: readonly T[]): T[][] {
  return Array.from({ length: 2 ** all.length }, (_, bits) =>
    all.filter((_one, at) => bits & (1 << at)),
  );
}
