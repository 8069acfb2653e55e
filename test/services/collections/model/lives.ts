import { isSameFor, show, type Judge } from './judge.ts';
import { visible } from './model-access.ts';
import type { Rows } from './model.ts';
import type { Id, Query } from './program.ts';
import { Difference, type Tab, type Tabs } from './tabs.ts';

/** A live function of a tab, which is that of `Page.live`, and the values that it has shown since the last check. */
export class LiveJoin {
  readonly query: Query;
  /** Whether it has had a value, in any page. */
  hasJoined = false;
  readonly #tab: Tab;
  readonly #judge: Judge;
  #state: unknown = null;
  #shown: unknown[] = [];
  /** The earliest committed state that it may show next; null while it may show others, such as pending edits. */
  #from: number | null = null;

  constructor(query: Query, tab: Tab, judge: Judge) {
    this.query = query;
    this.#tab = tab;
    this.#judge = judge;
    this.open();
  }

  get isChecked(): boolean {
    return this.#from !== null;
  }

  /** In the tab's present page. */
  open(): void {
    const { page } = this.#tab;
    [this.#state, this.#from] = [null, null];
    page.live(this.query, state => {
      if (page !== this.#tab.page) return;
      this.#state = state;
      this.hasJoined ||= Array.isArray(state);
      if (this.#from !== null && !(state instanceof Error)) this.#shown.push(state);
    });
  }

  /** Until the next `checkAtRest`, its values need not be those of committed states. */
  suspend(): void {
    this.checkShown();
    this.#from = null;
  }

  /** Each value is the result on a committed state, and on no earlier one than the value before. */
  checkShown(): void {
    const { history } = this.#judge;
    for (const value of this.#shown.splice(0)) {
      const at = history.findIndex(
        (rows, index) => index >= this.#from! && this.#fits(visible(rows, this.#tab.levels), value),
      );
      if (at < 0) {
        throw new Difference(
          'live has shown no committed state',
          `${this.#tab.mode}: ${show(value)}`,
        );
      }
      this.#from = at;
      this.#judge.count(this.#tab.levels ? 'live value of groups' : 'live value');
    }
  }

  /** `rows` are those that the tab shows. With `mayFail`, the function may wait for a connection instead. */
  async checkAtRest(rows: Rows, tabs: Tabs, { mayFail = false } = {}): Promise<void> {
    const [tab, { deployment, history }] = [this.#tab, this.#judge];
    const excuses = deployment.excuses({ type: 'all', query: this.query }, tab.page.release, rows);
    const isRight = (): boolean => {
      const state = this.#state as Error & { code: string };
      if (!(state instanceof Error)) return this.#fits(rows, state);
      if (mayFail && state.code === 'incomplete') return true;
      return state.code !== 'index-building' && excuses.includes(state.code);
    };
    if (!(await tabs.eventually(isRight))) {
      const details = `${tab.mode}: ${show(this.#state)}, expected ${show(this.#resultsOn(rows)[0])}`;
      throw new Difference('live stays wrong', details);
    }
    this.checkShown();
    this.#judge.count(mayFail && this.#state instanceof Error ? 'refused join' : 'live');
    // An upgrade rewrites rows one by one.
    this.#from = tab.isCut || deployment.hasBegun ? null : (this.#from ?? history.length - 1);
  }

  #fits(rows: Rows, value: unknown): boolean {
    return this.#resultsOn(rows).some(result => isSameFor(this.#tab, result, value));
  }

  #resultsOn(rows: Rows): unknown[] {
    const get = (id: unknown) => rows.get(id as Id)?.row ?? null;
    return this.#judge.deployment
      .resultsOf(rows, this.query)
      .map(found => [
        found.slice(0, 6).map(row => [row, get(row['parent'])]),
        [get(1), get(2), get('a')],
        found[0] ?? null,
        found.length,
      ]);
  }
}
