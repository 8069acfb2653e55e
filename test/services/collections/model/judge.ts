import { inspect, isDeepStrictEqual } from 'node:util';
import { Deployment } from './deployment.ts';
import { History } from './history.ts';
import { compare, isItem, select, type Outcome, type Rows } from './model.ts';
import type { Program, Row } from './program.ts';
import { Difference, type Tab, type Tabs } from './tabs.ts';

/** How a call has ended. A success without `value` has a result that is unknown, or not compared. */
export interface End {
  readonly value?: unknown;
  readonly code?: string;
  readonly message?: string;
}

export function endOf(call: () => Promise<unknown>): Promise<End> {
  return new Promise(resolve => resolve(call())).then(
    value => ({ value }),
    (error: Error & { code?: string }) => ({
      // A gateway reports a passing failure as `unreachable`, and names the cause.
      code: error.message.endsWith('(index-building)')
        ? 'index-building'
        : (error.code ?? error.name),
      message: error.message,
    }),
  );
}

export function show(value: unknown): string {
  return inspect(value, { depth: 5, breakLength: Infinity, compact: true, maxArrayLength: 8 });
}

/** A page of release 0 has no `color`. */
export function isSameFor({ page }: Pick<Tab, 'page'>, expected: unknown, got: unknown): boolean {
  const own = (value: unknown): unknown => {
    if (Array.isArray(value)) return value.map(own);
    if (page.release === 1 || typeof value !== 'object' || value === null) return value;
    const { color: _color, ...row } = value as Row;
    return row;
  };
  return isDeepStrictEqual(own(expected), got);
}

export function allRowsOf(rows: Rows): Row[] {
  const lists = [...rows.keys()]
    .filter(id => !isItem(id))
    .sort(compare)
    .map(id => rows.get(id)!.row);
  return [...lists, ...select(rows, { by: 'id' }, {})];
}

/** Holds the model's committed rows, and compares what the tabs get with what the model permits. */
export class Judge {
  readonly deployment: Deployment;
  /** How often each call has ended in each way, and each event has happened. */
  readonly counts: Record<string, number> = {};
  /** The tabs that may not have heard of the last commit. */
  readonly behind = new Set<Tab>();
  rows: Rows = new Map();
  readonly history: History;
  readonly readsAll: boolean;
  readonly #tabs: Tabs;
  #nameCount = 0;

  constructor({ schema }: Program, tabs: Tabs) {
    this.deployment = new Deployment(schema);
    this.readsAll = schema.readsAll ?? false;
    this.history = new History(tabs.all);
    this.#tabs = tabs;
  }

  count(what: string): void {
    this.counts[what] = (this.counts[what] ?? 0) + 1;
  }

  /** The permitted outcomes that end as the call has. */
  matching(tab: Tab, permitted: readonly Outcome[], end: End): Outcome[] {
    return permitted.filter(
      ({ code, value }) =>
        code === end.code && (!('value' in end) || isSameFor(tab, value, end.value)),
    );
  }

  /** The same, but throws if there is none. */
  check(what: string, tab: Tab, permitted: readonly Outcome[], end: End): Outcome[] {
    const found = this.matching(tab, permitted, end);
    this.count(
      end.code === undefined ? what : `code ${end.code.replace(/^row \d+/, 'invalid-file')}`,
    );
    if (found.length > 0) return found;
    const codes = [...new Set(permitted.map(({ code }) => code ?? 'success'))].join(' or ');
    const isValue = end.code === undefined && codes.includes('success');
    const values = permitted.flatMap(({ code, value }) => (code ? [] : show(value)));
    throw isValue
      ? new Difference(
          `${what} gave a wrong result`,
          `${tab.mode}: ${show(end.value)}, expected ${values[0]}`,
        )
      : new Difference(
          `${what} ended with ${end.code ?? 'success'}`.replace(/row \d+/, 'a line'),
          `${tab.mode}: ${end.message ?? show(end.value)}, expected ${codes}`,
        );
  }

  /** Continues with one of the outcomes. If their rows differ, those in the ring decide. */
  async adopt(
    outcomes: readonly Outcome[],
    author: Tab | null,
    { isInParts = false } = {},
  ): Promise<Outcome> {
    const first = outcomes[0]!;
    const isClear = outcomes.every(
      ({ rows }) =>
        rows === first.rows || isDeepStrictEqual(allRowsOf(rows), allRowsOf(first.rows)),
    );
    const outcome = isClear ? first : await this.audit(outcomes);
    if (outcome.rows !== this.rows) {
      for (const tab of this.#tabs.all) if (tab !== author) this.behind.add(tab);
    }
    if (isInParts) this.history.addParts(this.rows, outcome.rows);
    this.rows = outcome.rows;
    this.history.add(this.rows);
    this.deployment.note(this.rows);
    return outcome;
  }

  /** Returns the outcome that has the rows of the ring. */
  async audit(outcomes: readonly Outcome[] = [{ rows: this.rows }]): Promise<Outcome> {
    const { all, host } = this.#tabs;
    const tab = all.find(one => one.page.release === 1 && !one.isCut && !one.levels) ?? host;
    const { lists, items } = tab.page;
    const read = (table: typeof lists) => table.where({}).all({ consistency: 'linearizable' });
    const stored = [...(await read(lists)), ...(await read(items))];
    const got = stored.map(row => tab.page.shown(row));
    const found = outcomes.find(({ rows }) => isSameFor(tab, allRowsOf(rows), got));
    if (found) return found;
    const expected = allRowsOf(outcomes[0]!.rows);
    const without = (rows: readonly Row[], others: readonly Row[]) =>
      show(rows.filter(row => !others.some(other => isDeepStrictEqual(row, other))));
    const details = `${without(got, expected)}, expected ${without(expected, got)}`;
    throw new Difference('the ring has wrong rows', details);
  }

  /** Compares the result of an action when it arrives. It does not if the action fails, or its page ends. */
  expectResult(committed: Promise<unknown> | undefined, permitted: readonly Outcome[]): void {
    const check = (got: unknown): void => {
      this.count('result');
      if (permitted.some(({ result }) => isDeepStrictEqual(result, got))) return;
      const details = `${show(got)}, expected ${show(permitted[0]?.result)}`;
      this.#tabs.differences.push(new Difference('an action has a wrong result', details));
    };
    committed?.then(check, () => {});
  }

  /** A name for a call that creates rows. */
  newName(): string {
    return `call ${++this.#nameCount}`;
  }
}
