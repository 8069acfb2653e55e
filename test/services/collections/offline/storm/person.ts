import { outbox } from '../../../../../src/services/collections/index.ts';
import type {
  Meta,
  SavedAction,
} from '../../../../../src/services/collections/local/offline/disk/records.ts';
import { Draft } from '../../../../../src/services/collections/support/row-steps.ts';
import type { Tabring, Transaction } from '../../../../../src/index.ts';
import type { Simulation } from '../../../../../src/simulation/index.ts';
import { type SimulatedBrowser } from '../simulated-browser.ts';
import { openApp, type App } from './app.ts';
import { Cards, type CardUser } from './cards.ts';
import { Desks, type DeskUser } from './desks.ts';

const SEAT_COUNT = 4;
const SLUG_COUNT = 4;
/** A commit and the write of its result take about this long. */
export const CRASH_MS_MAX = 120;

/** What all people of a run have done and seen. */
export class History {
  readonly violations: string[];
  /** The actions that have reached a disk, in its order. */
  readonly saved: { readonly who: string; readonly token: string; readonly name: string }[] = [];
  /** The tokens whose promises have said so. */
  readonly told = {
    saved: new Set<string>(),
    refused: new Set<string>(),
    committed: new Set<string>(),
  };
  /** The tokens that an outbox has listed as rejected. */
  readonly rejected = new Set<string>();
  /** The tokens that were lost with a disk that a backup has replaced. */
  readonly replaced = new Set<string>();
  readonly counts = {
    offlineActions: 0,
    crashes: 0,
    crashesInCommit: 0,
    fullDiskRefusals: 0,
    copies: 0,
    restores: 0,
  };
  readonly desks: Desks;
  readonly cards: Cards;
  tokenCount = 0;

  constructor(violations: string[]) {
    this.violations = violations;
    this.desks = new Desks(violations);
    this.cards = new Cards(violations);
  }
}

export interface Tab {
  ring: Tabring;
  /** Null while the page is closed or joining. */
  app: App | null;
  desks?: DeskUser;
  cards?: CardUser;
  isOpening: boolean;
  /** The last rows of its views, with pending actions. */
  readonly views: Record<string, readonly object[]>;
}

/** A browser with its tabs, which checks every drawing of its views. */
export class Person {
  readonly browser: SimulatedBrowser;
  /** The name of the browser, or of the one whose copy it is. */
  readonly profile: string;
  readonly tabs: Tab[] = [];
  isCutOff = false;
  /** The next tab that sends a commit crashes before it has stored the result, or just after. */
  crashesInCommit = false;
  readonly #sim: Simulation;
  readonly #history: History;
  /** The tabs that are running an action in a real transaction. */
  readonly #sending = new Set<Tabring>();

  constructor(
    sim: Simulation,
    history: History,
    browser: SimulatedBrowser,
    profile = browser.name,
  ) {
    this.profile = profile;
    this.#sim = sim;
    this.#history = history;
    this.browser = browser;
    browser.onWrite = (records, ring) => {
      const meta = records.get('meta') as Meta | undefined;
      if (this.crashesInCommit && meta && meta.tried > meta.settled) this.#crashSoon(ring);
      for (const [key, record] of records) {
        if (!key.startsWith('action/')) continue;
        const { group, name, args } = record as SavedAction;
        if (['desks', 'cards', 'comments'].includes(group)) continue;
        history.saved.push({ who: browser.name, token: tokenOf(args), name });
      }
    };
  }

  async open(tab?: Tab): Promise<void> {
    if (tab?.app || tab?.isOpening) return;
    if (tab) tab.isOpening = true;
    const ring = await this.browser.open(tab?.ring);
    const own = tab ?? { ring, app: null, isOpening: false, views: {} };
    if (!tab) this.tabs.push(own);
    // Some pages ask for the outbox long before they open their collections.
    if (tab && this.#sim.random.next() < 0.3) {
      outbox(ring);
      await this.#sim.sleep(this.#sim.random.next() * 300);
    }
    const app = openApp(ring, (tx, run) => this.#around(ring, tx, run));
    const desks = this.#history.desks.open(ring);
    const cards = this.#history.cards.open(ring, this.profile);
    Object.assign(own, { ring, app, desks, cards, isOpening: false });
    this.#watch(own, app);
  }

  end(tab: Tab, how: 'crash' | 'close'): void {
    if (!tab.app) return;
    if (how === 'crash') this.#history.counts.crashes += 1;
    tab.app = null;
    this.browser[how](tab.ring);
  }

  /** Calls one random action, and one each for the desks and the cards. */
  edit({ app, desks, cards }: Tab, random: () => number): void {
    if (!app) return;
    desks?.edit(random);
    cards?.edit(random);
    const { told, counts } = this.#history;
    const who = this.browser.name;
    const token = `${who}${++this.#history.tokenCount}`;
    const [kind, pick] = [random(), (count: number): number => Math.floor(random() * count)];
    if (app.outbox.state.status !== 'online') counts.offlineActions += 1;
    let saved: Promise<unknown>;
    if (kind < 0.65) {
      const call =
        kind < 0.45
          ? app.calls.append({ who, token })
          : app.calls.book({ who, token, seat: pick(SEAT_COUNT) });
      call.committed.then(() => told.committed.add(token), ignore);
      saved = call.saved;
    } else if (kind < 0.85) {
      saved = app.notes.insert({ id: token, slug: `slug ${pick(SLUG_COUNT)}` });
    } else saved = app.notes.update('shared', { [who]: token });
    saved.then(
      () => told.saved.add(token),
      (error: { code?: string }) => {
        told.refused.add(token);
        if (error.code === 'store-full') counts.fullDiskRefusals += 1;
        else if (!['duplicate', 'incomplete'].includes(error.code ?? '')) {
          this.#fail(`${token}: ${String(error)}`);
        }
      },
    );
  }

  #crashSoon(ring: Tabring): void {
    this.crashesInCommit = false;
    void this.#sim.sleep(this.#sim.random.next() * CRASH_MS_MAX).then(() => {
      const tab = this.tabs.find(each => each.ring === ring && each.app);
      if (!tab) return;
      this.#history.counts.crashesInCommit += 1;
      this.end(tab, 'crash');
    });
  }

  async #around(ring: Tabring, tx: Transaction, run: () => Promise<void>): Promise<void> {
    if (tx instanceof Draft) return run();
    const others = [...this.#sending].filter(other => other !== ring && this.#sim.isOpen(other));
    if (others.length > 0) this.#fail('two tabs send at the same time');
    this.#sending.add(ring);
    await run().finally(() => this.#sending.delete(ring));
  }

  #watch(tab: Tab, app: App): void {
    const { told, rejected, saved } = this.#history;
    // A browser that has no copy yet reports that it cannot read.
    const options = { optimistic: true, size: 1_000, onError: ignore };
    let shown: readonly string[] = [];
    app.ledgers.where({}).observe(rows => {
      tab.views['ledgers'] = rows;
      const all = rows.flatMap(({ entries }) => entries);
      if (new Set(all).size < all.length) this.#fail(`a view shows an action twice: ${all.join()}`);
      const isKept = (token: string): boolean =>
        told.saved.has(token) && saved.some(each => each.token === token && each.name === 'append');
      const gone = shown.filter(token => isKept(token) && !all.includes(token));
      if (gone.length > 0) this.#fail(`a view has lost ${gone.join()}`);
      shown = rows.find(({ id }) => id === this.browser.name)?.entries ?? [];
    }, options);
    app.seats.where({}).observe(rows => void (tab.views['seats'] = rows), options);
    app.notes.where({}).observe(rows => void (tab.views['notes'] = rows), options);
    app.outbox.listen(() => {
      for (const { args } of app.outbox.state.rejected) rejected.add(tokenOf(args));
    });
  }

  #fail(text: string): void {
    this.#history.violations.push(
      `${this.browser.name} at ${Math.round(this.#sim.nowMs)} ms: ${text}`,
    );
  }
}

function tokenOf(args: unknown): string {
  const { token, changes, id } = args as {
    token?: string;
    changes?: Record<string, string>;
    id: string;
  };
  return token ?? Object.values(changes ?? {})[0] ?? id;
}

const ignore = (): void => {};
