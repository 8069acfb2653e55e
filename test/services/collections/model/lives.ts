import type { Attempt, State } from './history.ts';
import { isSameFor, show, type Judge } from './judge.ts';
import { visible } from './model-access.ts';
import { commit, localTerms, previewed } from './model-edits.ts';
import { select, type Rows } from './model.ts';
import type { Page } from './page.ts';
import type { Id, Query } from './program.ts';
import { Difference, type Tab, type Tabs } from './tabs.ts';

/** What explains a value: the number of a committed state, and how many of the tab's attempts are drawn on it. */
type Place = readonly [state: number, attemptCount: number];

interface Shown {
  readonly value: unknown;
  readonly page: Page;
  readonly atMs: number;
  /** The number of a state that the tab had heard of before. */
  readonly from: number;
  /** How many attempts the tab had begun. */
  readonly attemptCount: number;
}

/** A live function of a tab, which is that of `Page.live`, and all values that it has shown. */
export class LiveJoin {
  readonly query: Query;
  /** Whether it has had a value, in any page. */
  hasJoined = false;
  /** Whether the tab has done more than read since the last `checkAtRest`. */
  isDue = true;
  readonly #tab: Tab;
  readonly #tabs: Tabs;
  readonly #judge: Judge;
  readonly #attempts: readonly Attempt[];
  readonly #shown: Shown[] = [];
  #state: unknown = null;
  #from = 0;

  /** `attempts` grows with each write of the tab. */
  constructor(
    query: Query,
    { tab, tabs, judge }: { tab: Tab; tabs: Tabs; judge: Judge },
    attempts: readonly Attempt[],
  ) {
    this.query = query;
    this.#tab = tab;
    this.#tabs = tabs;
    this.#judge = judge;
    this.#attempts = attempts;
  }

  /** In the tab's present page. It must show no state before `from`. */
  open(from: number): void {
    const { page } = this.#tab;
    [this.#state, this.#from, this.isDue] = [null, from, true];
    page.live(this.query, value => {
      if (page !== this.#tab.page) return;
      this.#state = value;
      if (value instanceof Error) return;
      this.hasJoined ||= Array.isArray(value);
      this.#shown.push({
        value,
        page,
        atMs: this.#tabs.sim.nowMs,
        from: this.#from,
        attemptCount: this.#attempts.length,
      });
    });
  }

  /**
   * Each value is the result on one committed state, with the tab's edits that this state lacks, in their order. Within a
   * page, no value has an earlier state or fewer edits than the one before. Called when all edits are decided.
   */
  checkShown(): void {
    let places: Place[] = [];
    for (const [at, shown] of this.#shown.entries()) {
      const former = this.#shown[at - 1];
      places = this.#placesOf(shown, former?.page === shown.page ? places : [[0, 0]]);
      if (places.length === 0) {
        const isPast = this.#placesOf({ ...shown, from: 0 }, [[0, 0]]).length > 0;
        throw new Difference(
          isPast ? 'live has gone back' : 'live has shown no state of the rows',
          `${this.#tab.mode}: ${show(shown.value)} after ${show(former?.value)}`,
        );
      }
      this.#judge.count(this.#tab.levels ? 'live value of groups' : 'live value');
    }
  }

  /** `rows` are those that the tab shows. With `mayFail`, the function may wait for a connection instead. */
  async checkAtRest(rows: Rows, { mayFail = false } = {}): Promise<void> {
    const [tab, { deployment, history }] = [this.#tab, this.#judge];
    const excuses = deployment.excuses({ type: 'all', query: this.query }, tab.page.release, rows);
    const isRight = (): boolean => {
      const state = this.#state as Error & { code: string };
      if (!(state instanceof Error)) return isSameFor(tab, this.#resultOn(rows), state);
      if (mayFail && state.code === 'incomplete') return true;
      return state.code !== 'index-building' && excuses.includes(state.code);
    };
    if (!(await this.#tabs.eventually(isRight))) {
      const details = `${tab.mode}: ${show(this.#state)}, expected ${show(this.#resultOn(rows))}`;
      throw new Difference('live stays wrong', details);
    }
    this.#judge.count(mayFail && this.#state instanceof Error ? 'refused join' : 'live');
    this.isDue = tab.isCut || deployment.hasBegun;
    if (!tab.isCut) this.#from = history.last;
  }

  /** The earliest places that explain a value, from one of the `former` places on. */
  #placesOf(shown: Shown, former: readonly Place[]): Place[] {
    const { states } = this.#judge.history;
    const places: Place[] = [];
    const fits = (rows: Rows): boolean => isSameFor(shown, this.#resultOn(rows), shown.value);
    for (let at = shown.from; at < states.length; at++) {
      const min = Math.min(...former.flatMap(([state, count]) => (state <= at ? count : [])));
      const end = places.at(-1)?.[1] ?? shown.attemptCount + 1;
      if (min >= end) continue;
      const state = states[at]!;
      let all = [visible(state.rows, state.levels.get(this.#tab)!)];
      for (let count = 0, tried: Rows[] = []; count < end; count++) {
        if (count > 0) all = this.#draw(all, this.#attempts[count - 1]!, state, shown);
        if (count < min || all === tried) continue;
        tried = all;
        if (!all.some(fits)) continue;
        places.push([at, count]);
        break;
      }
    }
    return places;
  }

  /** The rows that the tab may show with one more attempt. One that fails is shown only until the tab hears of that. */
  #draw(all: Rows[], attempt: Attempt, { decided }: State, { page, from, atMs }: Shown): Rows[] {
    const [{ edit, hasFailed }, { deployment, history }] = [attempt, this.#judge];
    if (attempt.isVoid) return all;
    if ((hasFailed ? history.states[from]!.decided : decided).has(attempt)) return all;
    const terms = localTerms(deployment.termsOf(page.release));
    const drawn = all.flatMap(rows => {
      if (!edit.run) return previewed(rows, edit.write, terms, this.#keysOn(rows));
      const blind = edit.isVague ? [localTerms(deployment.blindTermsOf(page.release))] : [];
      return [terms, ...blind]
        .flatMap(own => commit(rows, edit, own, { rejected: new Set() }))
        .map(outcome => outcome.rows);
    });
    // Only a patch or a deletion shows synchronously, so it may pass another write of the same task.
    const isEarly = !edit.run && atMs === attempt.atMs && !/update|delete/.test(edit.write.type);
    const found = hasFailed || isEarly ? [...all, ...drawn] : drawn;
    return [...new Map(found.map(rows => [JSON.stringify([...rows]), rows])).values()];
  }

  /** The keys of the rows that the query shows. */
  #keysOn(rows: Rows): Id[] {
    const found = select(rows, this.query, this.#judge.deployment.termsOf(1));
    return found.slice(0, 6).map(({ id }) => id);
  }

  #resultOn(rows: Rows): unknown {
    const get = (id: unknown) => rows.get(id as Id)?.row ?? null;
    const found = select(rows, this.query, this.#judge.deployment.termsOf(1));
    return [
      found.slice(0, 6).map(row => [row, get(row['parent'])]),
      [get(1), get(2), get('a')],
      found[0] ?? null,
      found.length,
    ];
  }
}
