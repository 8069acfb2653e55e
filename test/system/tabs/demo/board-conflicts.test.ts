import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Locator } from 'playwright-core';
import { NO_GRACE, withLab, type Lab, type Tab, type TabBrowser } from '../harness.ts';
import { withServer } from '../rings.ts';

type Lists = Readonly<Record<'To do' | 'Doing' | 'Done', readonly string[]>>;

/** A person with a profile on disk, whose browser runs only during a visit. */
class Person {
  readonly #lab: Lab;
  #browser: TabBrowser | undefined;

  constructor(lab: Lab) {
    this.#lab = lab;
  }

  async arrive(): Promise<Tab> {
    this.#browser = await this.#lab.launch({ profile: this.#browser?.profile ?? true });
    const query = new URLSearchParams({ ...withServer(this.#lab), empty: '' });
    return this.#browser.openTab(`/demo/tasks/?${query}`);
  }

  async leave(): Promise<void> {
    await this.#browser?.close();
  }
}

function card({ page }: Tab, title: string): Locator {
  return page.getByRole('listitem', { name: title, exact: true });
}

async function enter(field: Locator, text: string): Promise<void> {
  await field.fill(text);
  await field.press('Enter');
}

async function addCard(tab: Tab, list: keyof Lists, title: string): Promise<void> {
  await enter(tab.page.getByRole('region', { name: list }).getByLabel('New card'), title);
  await card(tab, title).waitFor();
}

async function move(tab: Tab, title: string, list: keyof Lists): Promise<void> {
  await card(tab, title).getByLabel(`Move to ${list}`).click();
  await tab.page.getByRole('region', { name: list }).getByLabel(title).waitFor();
}

/** Waits until the board has these cards in this order, and all their changes are committed. */
async function untilBoard(tab: Tab, lists: Lists): Promise<void> {
  await tab.waitFor(
    wanted =>
      Object.entries(wanted).every(([list, titles]) => {
        const cards = document.querySelectorAll(`section[aria-label="${list}"] .card`);
        return [...cards].map(one => one.ariaLabel).join() === titles.join();
      }) && document.querySelector('.card.pending') === null,
    {
      arg: lists,
      what: `${tab.name} shows ${JSON.stringify(lists)}`,
      timeoutMs: 30_000,
      state: () => [
        document.querySelector<HTMLElement>('#board')?.innerText,
        document.querySelector('ring-status')?.shadowRoot?.textContent?.replace(/\s+/g, ' '),
      ],
    },
  );
}

async function continueAlone({ page }: Tab): Promise<void> {
  await page.locator('[part=waiting] > details > summary').click();
  await page.getByRole('button', { name: 'Continue without them' }).click();
  await page.getByText('Continuing without the others').waitFor();
}

describe('two people who edit the task board on different days', () => {
  it('both see the combined card when they meet, and one resolves the conflict', () =>
    withLab(NO_GRACE, async lab => {
      const [ann, bob] = [new Person(lab), new Person(lab)];

      const first = await ann.arrive();
      for (const title of ['Paint', 'Sweep', 'Cook']) await addCard(first, 'To do', title);
      const together = [first, await bob.arrive()];
      for (const tab of together) {
        await untilBoard(tab, { 'To do': ['Paint', 'Sweep', 'Cook'], Doing: [], Done: [] });
        // A browser can only work alone once it has its half of the replicas.
        await tab.waitFor(() => {
          const { replicas } = document.querySelector('ring-status')!.ring!.snapshot();
          return replicas.activeCells === 512 * replicas.degree && replicas.learningCells === 0;
        });
      }
      await bob.leave();
      await ann.leave();

      // Ann changes only the list of "Paint": it is the first card before and after.
      const monday = await ann.arrive();
      await continueAlone(monday);
      await move(monday, 'Paint', 'Doing');
      await addCard(monday, 'Doing', 'Shop');
      await move(monday, 'Sweep', 'Doing');
      await untilBoard(monday, { 'To do': ['Cook'], Doing: ['Paint', 'Shop', 'Sweep'], Done: [] });
      await ann.leave();

      // Bob changes only the place of "Paint", and comments on it. His list for "Sweep" contradicts Ann's.
      const tuesday = await bob.arrive();
      await continueAlone(tuesday);
      await move(tuesday, 'Sweep', 'Doing');
      await move(tuesday, 'Sweep', 'Done');
      await card(tuesday, 'Paint').press('Shift+ArrowDown');
      await enter(card(tuesday, 'Paint').getByLabel('Comment'), 'In green');
      await card(tuesday, 'Paint').getByText('In green').waitFor();
      await untilBoard(tuesday, { 'To do': ['Cook', 'Paint'], Doing: [], Done: ['Sweep'] });
      await bob.leave();

      const meeting = [await ann.arrive(), await bob.arrive()] as const;
      for (const { page } of meeting) {
        await page.getByText('1 item was changed in two places.').waitFor();
      }
      const status = meeting[1].page.locator('ring-status');
      await status.getByText('Compare the versions').click();
      await status.getByText('The card “Sweep”').waitFor();
      assert.match(await status.locator('[part=conflict-base]').innerText(), /list: To do/);
      const values = await status.locator('[part=conflict-value]').allInnerTexts();
      const lists = values.map(text => /^list: (\w+).*title: Sweep/s.exec(text)?.[1]);
      assert.deepEqual(new Set(lists), new Set(['Doing', 'Done']));

      // Both have continued, so either side's value may have stayed. "Paint" has Ann's list and Bob's place.
      const [kept, other] = lists.map((list): Lists =>
        list === 'Doing'
          ? { 'To do': ['Cook'], Doing: ['Shop', 'Sweep', 'Paint'], Done: [] }
          : { 'To do': ['Cook'], Doing: ['Shop', 'Paint'], Done: ['Sweep'] },
      );
      for (const tab of meeting) {
        await untilBoard(tab, kept!);
        await card(tab, 'Paint').getByText('In green').waitFor();
      }

      await status.getByRole('button', { name: 'Use the other' }).click();
      for (const tab of meeting) {
        await untilBoard(tab, other!);
        await tab.page.locator('ring-status [part=conflicts]').waitFor({ state: 'detached' });
      }
    }));
});
