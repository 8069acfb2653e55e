import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import type { Locator } from 'playwright-core';
import { ROOT } from '../../../support/runner/files.ts';
import { long } from '../../../support/scale.ts';
import { assertAccessible } from '../accessible.ts';
import { NO_GRACE, withBrowser, withLab, type Lab, type Tab, type TabBrowser } from '../harness.ts';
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

/** Submits all titles before the first card is saved. */
async function addCardsAtOnce({ page }: Tab, list: keyof Lists, titles: string[]): Promise<void> {
  const field = page.getByRole('region', { name: list }).getByLabel('New card');
  await field.evaluate((input: HTMLInputElement, all) => {
    for (const title of all) {
      input.value = title;
      input.form!.requestSubmit();
    }
  }, titles);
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
  // `api/conflicts.test.ts` combines the fields of a row, and resolves its conflict.
  long(it)('both see the combined card when they meet, and one resolves the conflict', () =>
    withLab(NO_GRACE, async lab => {
      const [ann, bob] = [new Person(lab), new Person(lab)];

      const first = await ann.arrive();
      await addCardsAtOnce(first, 'To do', ['Paint', 'Sweep', 'Cook']);
      await card(first, 'Cook').waitFor();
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
    }),
  );
});

async function rename(tab: Tab, title: string, next: string): Promise<void> {
  await card(tab, title).getByRole('button', { name: 'Edit' }).click();
  await enter(card(tab, title).getByLabel('Title'), next);
  await card(tab, next).waitFor();
}

async function attach(tab: Tab, title: string, buffer: Buffer): Promise<void> {
  const file = { name: 'picture.png', mimeType: 'image/png', buffer };
  await card(tab, title).getByLabel('Picture').setInputFiles(file);
  await card(tab, title).locator('img').waitFor();
}

async function deleteCard(tab: Tab, title: string): Promise<void> {
  await card(tab, title).getByRole('button', { name: 'Delete' }).press('Enter');
  await card(tab, title).waitFor({ state: 'detached' });
}

describe('a shared task board', () => {
  it('rejects offline changes of what their author has not seen, and has a read link that any member withdraws', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      // The first page links to this fragment.
      const ann = await browser.openTab(
        `/demo/tasks/index.html?signaling=${lab.signaling.url}#new`,
      );
      const titles = ['Paint', 'Sweep', 'Cook', 'Shop', 'Wash', 'Mend'];
      for (const title of titles) await addCard(ann, 'To do', title);
      await untilBoard(ann, { 'To do': titles, Doing: [], Done: [] });
      const address = ann.page.url();

      // Ann is offline. Her changes of "Wash" and "Mend" build on each other, and meet none of Bob's.
      await lab.stopSignaling();
      await move(ann, 'Paint', 'Doing');
      await attach(ann, 'Sweep', await ann.page.screenshot());
      await deleteCard(ann, 'Cook');
      await rename(ann, 'Shop', 'Shop for two');
      await move(ann, 'Wash', 'Doing');
      await move(ann, 'Wash', 'Done');
      await enter(card(ann, 'Mend').getByLabel('Comment'), 'No need');
      await card(ann, 'Mend').getByText('No need').waitFor();
      await deleteCard(ann, 'Mend');
      await ann.page.getByText('8 changes waiting').waitFor();
      await ann.page.goto('about:blank');
      await lab.startSignaling();

      const bob = await browser.openTab(address, await browser.newContext());
      await move(bob, 'Paint', 'Doing');
      await move(bob, 'Paint', 'Done');
      await attach(bob, 'Sweep', await readFile(join(ROOT, 'demo/ring-of-nine-tabs.png')));
      await enter(card(bob, 'Cook').getByLabel('Comment'), 'For six');
      await card(bob, 'Cook').getByText('For six').waitFor();
      await rename(bob, 'Shop', 'Shop for six');
      await rename(bob, 'Wash', 'Wash up');
      const kept = ['Sweep', 'Cook', 'Shop for six'];
      await untilBoard(bob, { 'To do': [...kept, 'Wash up', 'Mend'], Doing: [], Done: ['Paint'] });

      await ann.page.goto(address);
      for (const told of [
        /Move “Paint”\s+Somebody has moved it to “Done”/,
        /Attach a picture to “Sweep”\s+Somebody has changed its picture/,
        /Delete “Cook”\s+Somebody has added the comment “For six”/,
        /“Shop for two”\s+Somebody has changed its title to “Shop for six”/,
      ]) {
        await ann.page.locator('[part=rejected]', { hasText: told }).waitFor();
      }
      // Both have put a card into the empty list "Done", so the two have one place, and their random ids decide.
      await bob.page.getByRole('region', { name: 'Done' }).getByLabel('Wash up').waitFor();
      await deleteCard(bob, 'Wash up');
      for (const tab of [ann, bob]) {
        await untilBoard(tab, { 'To do': kept, Doing: [], Done: ['Paint'] });
      }
      assert.equal(await ann.page.locator('[part=rejected]').count(), 4);
      await assertAccessible(ann.page, 'the task board with rejected changes');

      for (const { page } of [ann, bob]) {
        await page.getByRole('button', { name: 'Copy a read-only link' }).click();
        await page.getByLabel('Read-only link').waitFor();
      }
      const link = await ann.page.getByLabel('Read-only link').inputValue();
      const { page: reader } = await browser.openTab(link, await browser.newContext());
      await reader.getByText('For six', { exact: true }).waitFor();
      await addCard(ann, 'To do', 'Buy paint');
      await reader.getByText('Buy paint').waitFor();
      assert.equal(await reader.locator('main :is(button, input, [draggable])').count(), 0);
      assert.equal(await reader.getByRole('button', { name: 'Invite' }).count(), 0);

      await bob.page.getByRole('button', { name: 'Withdraw it' }).click();
      await reader.getByText('This link has been withdrawn.').waitFor();
      assert.equal(await reader.getByText('Buy paint').count(), 0);
      for (const { page } of [ann, bob]) {
        await page.getByLabel('Read-only link').waitFor({ state: 'detached' });
      }
    }));
});
