import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import { long } from '../../../support/scale.ts';
import { assertAccessible } from '../accessible.ts';
import { NO_GRACE, withBrowser, withLab, type Lab, type Tab, type TabBrowser } from '../harness.ts';
import type {} from '../pages/offline.ts';

const PATIENCE = { timeout: 30_000 };

async function openHousehold(
  browser: TabBrowser,
  query: Record<string, string>,
  context?: BrowserContext,
): Promise<Tab> {
  const tab = await browser.openTab(
    `/test/system/tabs/pages/offline.html?${new URLSearchParams(query)}`,
    context,
  );
  await tab.waitFor(() => 'household' in window && !window.household.source.state.isLoading, {
    what: `${tab.name} shows its rows`,
    timeoutMs: PATIENCE.timeout,
    state: () => window.household?.outbox.state,
  });
  return tab;
}

const shownIn = (tab: Tab): Promise<string[]> =>
  tab.page.locator('body > ul > li').allTextContents();

const add = (tab: Tab, id: string): Promise<unknown> =>
  tab.evaluate(given => window.household.expenses.insert({ id: given }), id);

async function untilSynchronised(tab: Tab, rows: readonly string[]): Promise<void> {
  await tab.waitFor(
    wanted => {
      const { source, outbox } = window.household;
      const shown = source.state.rows.map(({ id }) => id).join();
      return (
        outbox.state.status === 'online' && outbox.state.pending.length === 0 && shown === wanted
      );
    },
    {
      arg: rows.toSorted().join(),
      what: `${tab.name} is online and shows ${rows.join()}`,
      timeoutMs: 60_000,
      state: () => [
        window.household.outbox.state,
        window.household.source.state,
        window.household.ring.missing,
      ],
    },
  );
}

/** A person with a profile on disk, whose browser runs only during a visit. */
class Person {
  readonly name: string;
  readonly #lab: Lab;
  readonly #signaling: string;
  #browser: TabBrowser | undefined;
  #seen: readonly string[] = [];

  constructor(lab: Lab, name: string) {
    this.name = name;
    this.#lab = lab;
    this.#signaling = lab.signaling.url;
  }

  async arrive(): Promise<Tab> {
    this.#browser = await this.#lab.launch({ profile: this.#browser?.profile ?? true });
    const tab = await openHousehold(this.#browser, { signaling: this.#signaling });
    const shown = await shownIn(tab);
    const lost = this.#seen.filter(row => !shown.includes(row));
    assert.deepEqual(lost, [], `${this.name} no longer sees these rows`);
    return tab;
  }

  async leave(tab: Tab): Promise<void> {
    this.#seen = await shownIn(tab);
    await tab.close();
    await this.#browser?.close();
  }
}

async function week(lab: Lab, { hasAlwaysOn }: { readonly hasAlwaysOn: boolean }): Promise<void> {
  if (hasAlwaysOn) {
    await openHousehold(await lab.launch(), { signaling: lab.signaling.url, role: 'always-on' });
  }
  const people = ['ann', 'bob', 'cy'].map(name => new Person(lab, name));
  const [ann, bob, cy] = people as [Person, Person, Person];
  const rows = ['sunday'];
  const meet = async (): Promise<Tab[]> => {
    const tabs: Tab[] = [];
    for (const person of people) tabs.push(await person.arrive());
    return tabs;
  };
  const visit = async (
    person: Person,
    day: string,
    more?: (tab: Tab) => Promise<unknown>,
  ): Promise<void> => {
    const tab = await person.arrive();
    await add(tab, day);
    rows.push(day);
    assert.ok((await shownIn(tab)).includes(day));
    await more?.(tab);
    await person.leave(tab);
  };
  const book = (name: string) => (tab: Tab) =>
    tab.evaluate(async given => {
      await window.household.budget.book({ seat: 7, name: given }).saved;
      const seat = await window.household.seats.get(7, { optimistic: true });
      if (seat?.name !== given) throw new Error(`${given} does not see the booking`);
    }, name);

  const sunday = await meet();
  await add(sunday[0]!, 'sunday');
  for (const tab of sunday) await untilSynchronised(tab, rows);
  for (const [at, person] of people.entries()) await person.leave(sunday[at]!);

  // An always-on peer passes on what people write on different days.
  const exchange = hasAlwaysOn ? (tab: Tab) => untilSynchronised(tab, rows) : undefined;
  await visit(cy, 'monday', exchange);
  await visit(ann, 'tuesday', exchange);
  await lab.stopSignaling();
  await visit(ann, 'wednesday', book('ann'));
  await visit(bob, 'thursday', book('bob'));
  await lab.startSignaling();

  const saturday = await meet();
  for (const tab of saturday) await untilSynchronised(tab, rows);
  const winner = (await saturday[2]!.evaluate(() => window.household.seats.get(7)))?.name;
  assert.ok(winner === 'ann' || winner === 'bob', `the seat is ${winner}'s`);
  const told = await Promise.all(
    saturday.map(tab =>
      tab.evaluate(() => window.household.outbox.state.rejected.map(({ error }) => error.message)),
    ),
  );
  assert.deepEqual(told, winner === 'ann' ? [[], ['taken'], []] : [['taken'], [], []]);
  await saturday[winner === 'ann' ? 1 : 0]!.page.getByRole('alert')
    .getByText('taken')
    .waitFor(PATIENCE);
}

describe('a household that is seldom online together', () => {
  long(it)('gets through a week with an always-on peer', () =>
    withLab(NO_GRACE, lab => week(lab, { hasAlwaysOn: true })),
  );
  long(it)('gets through a week without one', () =>
    withLab(NO_GRACE, lab => week(lab, { hasAlwaysOn: false })),
  );
});

describe('a browser without a server or a peer', () => {
  it('opens as a guest, shares its outbox among its tabs, and is forgotten only by force', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const query = { signaling: lab.signaling.url, role: 'guest' };
      const host = await openHousehold(
        browser,
        { ...query, role: 'always-on' },
        await browser.newContext(),
      );
      await add(host, 'old');
      const first = await openHousehold(browser, query);
      await untilSynchronised(first, ['old']);
      await lab.stopSignaling();
      await first.close();

      const [one, two] = [await openHousehold(browser, query), await openHousehold(browser, query)];
      assert.deepEqual(await one.evaluate(() => window.household.expenses.where({}).page()), {
        rows: [{ id: 'old' }],
        end: null,
        isLocal: true,
      });
      await add(one, 'new');
      await one.kill();
      await two.page.getByText('1 change waiting').waitFor(PATIENCE);
      assert.deepEqual(await shownIn(two), ['new', 'old']);
      const forget = (force: boolean): Promise<unknown> =>
        two.evaluate(
          given =>
            window.Tabring.forget({ network: 'household', force: given }).catch(
              (error: { code: string }) => error.code,
            ),
          force,
        );
      assert.equal(await forget(false), 'busy');

      await lab.startSignaling();
      for (const tab of [two, host]) await untilSynchronised(tab, ['new', 'old']);
      await host.kill();
      await add(two, 'discarded');
      assert.equal(await forget(true), undefined);
      assert.deepEqual(
        await two.evaluate(async () => [await indexedDB.databases(), Object.keys(localStorage)]),
        [[], []],
      );
    }));
});

describe('the demos without a server or a peer', () => {
  long(it)('open, take edits, show them as waiting, and tell what was rejected', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const query = new URLSearchParams({ network: 'demos', signaling: lab.signaling.url });
      const elsewhere = await browser.newContext();
      await openHousehold(browser, { ...Object.fromEntries(query), role: 'always-on' }, elsewhere);
      const tab = await browser.openTab(`/demo/tasks/?${query}`);
      const { page } = tab;
      const addCard = async (title: string): Promise<void> => {
        await page.getByLabel('New card').first().fill(title, PATIENCE);
        await page.keyboard.press('Enter');
        await page.getByRole('listitem', { name: title }).waitFor(PATIENCE);
      };
      const edit = async (of: Tab, text: string): Promise<void> => {
        await of.page.getByRole('link', { name: 'Edit', exact: true }).click(PATIENCE);
        await of.page.getByLabel('Text', { exact: true }).fill(text);
        await of.page.keyboard.press('Control+Enter');
        await of.page.locator('.prose').getByText(text).waitFor(PATIENCE);
      };
      // A slow tab queues its save, and shows the text before it is committed.
      const commitEdit = async (of: Tab, text: string): Promise<void> => {
        await edit(of, text);
        await of.page.getByText('All changes saved').waitFor(PATIENCE);
      };
      await addCard('Water');
      await page.getByText('All changes saved').waitFor(PATIENCE);
      await page.goto(`${lab.url}demo/wiki/?${query}`);
      await commitEdit(tab, 'The first text.');
      await lab.stopSignaling();

      await page.goto(`${lab.url}demo/tasks/?${query}`);
      await page.getByRole('listitem', { name: 'Water' }).waitFor(PATIENCE);
      await addCard('Feed');
      await page.getByText('1 change waiting').waitFor(PATIENCE);
      assert.equal(
        await page
          .locator('.card.pending')
          .innerText()
          .then(text => text.split('\n')[0]),
        'Feed',
      );
      await page.getByText('Waiting changes').click();
      await assertAccessible(page, 'the task board with a waiting change');
      await page.goto(`${lab.url}demo/wiki/?${query}`);
      await edit(tab, 'My text.');
      await page.getByText('2 changes waiting').waitFor(PATIENCE);
      await commitEdit(await browser.openTab(`/demo/wiki/?${query}`, elsewhere), 'Their text.');

      await lab.startSignaling();
      await page.getByText('This page cannot send this change').waitFor(PATIENCE);
      await browser.openTab(`/demo/tasks/?${query}`);
      await page.getByRole('alert').getByText('has changed the same place').waitFor(PATIENCE);
      await page.locator('.prose').getByText('Their text.').waitFor(PATIENCE);
      await assertAccessible(page, 'the wiki with a rejected save');
      await page.getByRole('button', { name: 'Open in the editor' }).click();
      assert.match(
        await page.getByLabel('Text', { exact: true }).inputValue(),
        /Their text[^]*My text/,
      );
    }),
  );
});
