import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import type { Locator, Page } from 'playwright-core';
import { encode } from 'uqr';
import { adviceFor, invitationLink } from '../../../../demo/frame/invitation-advice.ts';
import { PAGES } from '../../../../demo/frame/pages.ts';
import { blocksOf } from '../../../project/documentation/pages.ts';
import { assertAccessible, LAPTOP } from '../accessible.ts';
import { Lab, type Tab, type TabBrowser } from '../harness.ts';

async function assertOnFirstScreen(part: Locator): Promise<void> {
  await part.waitFor();
  const bottom = await part.evaluate(element => element.getBoundingClientRect().bottom + scrollY);
  assert.ok(bottom <= LAPTOP.height, `${String(part)} ends at ${bottom} px`);
}

/** A double click whose second half comes when the page has reacted to the first, as a person's does. */
async function doubleClick(control: Locator, reaction: () => Promise<void>): Promise<void> {
  const { mouse } = control.page();
  await control.click();
  await reaction();
  await mouse.down({ clickCount: 2 });
  await mouse.up({ clickCount: 2 });
}

/** Brings each page into its typical states, and checks each of them. */
const VISITS: Readonly<Record<string, (page: Page, open: () => Promise<Tab>) => Promise<void>>> = {
  async 'Live ring'(page, open) {
    await page.getByText('Only this tab so far').first().waitFor({ state: 'attached' });
    await open();
    await page.bringToFront();
    await page.locator('ring-view .count').waitFor();
    for (const part of ['#second-setup', '#seats', 'pre', 'ring-view svg.ring']) {
      await assertOnFirstScreen(page.locator(part));
    }
    await page.getByRole('button', { name: 'Store', exact: true }).click();
    await page.getByText('Stored “greeting”.').waitFor();
    assert.equal(`${await page.locator('pre').textContent()}\n`, blocksOf('README.md')[0]);
    await page.getByRole('button', { name: 'Seat 7, free' }).click();
    await page.getByRole('button', { name: 'Seat 7, booked' }).waitFor();
    await page.locator('ring-store [part=key]', { hasText: 'hello' }).click();
    await page.locator('ring-view').getByText('Technical details').click();
    await page.getByText('Event log').click();
    await assertAccessible(page, 'two tabs');
    await checkInvitation(page);
    await page.locator('#second-setup a').click();
    await page.getByRole('button', { name: 'New shared board' }).waitFor();
  },

  /** Without a signaling server. `rooms.test.ts` has guests in other browsers. */
  async Rooms(page) {
    await assertOnFirstScreen(page.getByText('Choir practice'));
    const [guest] = await Promise.all([
      page.waitForEvent('popup'),
      page.getByRole('button', { name: 'Open a guest’s window' }).click(),
    ]);
    await guest.getByText('You are invited').waitFor();
    await assertAccessible(guest, 'invited');
    await guest.getByRole('button', { name: 'Accept the invitation' }).click();
    await guest.getByText('Choir practice').waitFor();
    await page.getByRole('button', { name: 'Invite', exact: true }).click();
    await page.getByText('The link works once').waitFor();
    await page.getByRole('button', { name: /^Remove/ }).click();
    await page.getByText('Level', { exact: true }).click();
    await page.getByRole('switch').check();
    await page.getByText('Refused by the gateway').nth(4).waitFor();
    await assertAccessible(page, 'with a guest');
    await page.getByRole('button', { name: 'Remove from the group' }).click();
    await guest.getByText('You are in no club').waitFor();
    await guest.close();
  },

  async Bank(page) {
    await page.getByRole('button', { name: 'Transfer' }).click();
    await page.getByText(', committed.').first().waitFor();
    await page.locator('ring-transaction .outcome').waitFor();
    await assertOnFirstScreen(page.locator('ring-transaction svg.ring'));
    const [outcome, decision] = await page
      .locator('ring-transaction')
      .locator('.outcome, .phase.decision .at')
      .allInnerTexts();
    assert.ok(outcome!.endsWith(`in ${decision}`), `${outcome}, but decided at ${decision}`);
    await assertAccessible(page, 'after a transfer');
  },

  async Wiki(page) {
    await page.locator('.prose').waitFor();
    await assertAccessible(page, 'a page');
    for (const [link, shown] of [
      ['Edit', 'textarea'],
      ['Recent changes', '.changes li'],
      ['Import and export', '.import'],
    ] as const) {
      await page.getByRole('link', { name: link, exact: true }).click();
      await page.locator(shown).first().waitFor();
      await assertAccessible(page, link);
    }
  },

  async 'Task board'(page) {
    await page.getByText('Drag this card').waitFor();
    await page.getByText('Stored data').click();
    await page.getByLabel('SQL').fill("SELECT count(*) || ' cards' AS n FROM cards");
    await page.getByRole('button', { name: 'Run' }).click();
    await page.getByRole('cell', { name: '4 cards' }).waitFor();
    await page.getByLabel('New card').first().fill('Water the plants');
    await page.keyboard.press('Enter');
    await page
      .getByRole('listitem', { name: 'Water the plants' })
      .getByRole('button', { name: 'Move to Doing' })
      .click();
    await page.getByRole('region', { name: 'Doing' }).getByText('Water the plants').waitFor();
    await page.getByText('All changes saved').first().waitFor();
    await page.getByRole('button', { name: 'Refresh' }).click();
    await page.locator('ring-data td', { hasText: 'Water the plants' }).waitFor();
    await page.getByText('History', { exact: true }).click();
    const move = page.locator('ring-history li', { hasText: 'Moved “Water the plants” to Doing' });
    await move.getByRole('button', { name: 'Take back' }).click();
    await page.getByRole('region', { name: 'To do' }).getByText('Water the plants').waitFor();
    await assertAccessible(page, 'with a card');

    const cards = page.getByRole('region', { name: 'To do' }).locator('.card');
    const count = await cards.count();
    const remove = cards.first().getByRole('button', { name: 'Delete', exact: true });
    await doubleClick(remove, () => cards.nth(count - 1).waitFor({ state: 'detached' }));
    await page.getByText('All changes saved').first().waitFor();
    assert.equal(await cards.count(), count - 1);
  },

  async Vouchers(page) {
    await page.getByRole('listitem', { name: 'Voucher 1' }).getByText('Printer paper').waitFor();
    await assertAccessible(page, 'the first visit');

    const voucher = (number: number): Locator =>
      page.getByRole('listitem', { name: `Voucher ${number}` });
    const issue = page.getByRole('button', { name: 'New voucher' });
    await doubleClick(issue, () => voucher(2).waitFor());
    await page.getByLabel('Purpose').fill('Stamps');
    await issue.click();
    assert.match(await voucher(3).innerText(), /Stamps/);
  },

  async Simulation(page) {
    await page.locator('#peer-count').fill('50');
    await page.getByRole('button', { name: 'Start over' }).click();
    await page.locator('#figure-peers', { hasText: /^50$/ }).waitFor();
    await page.getByRole('button', { name: 'Write several keys' }).click();
    await page.locator('ring-transaction .outcome').waitFor();
    await page.locator('#play').click();
    await assertOnFirstScreen(page.locator('ring-transaction svg.ring'));
    await assertAccessible(page, 'after a commit');
  },
};

/** The tests of these pages call `assertAccessible` themselves, in states that take long to reach. */
const CHECKED_ELSEWHERE = new Set(['Shop', 'Meters', 'Video', 'Drive', 'Control room']);

async function checkInvitation(page: Page): Promise<void> {
  await page.getByRole('button', { name: 'Invite another device' }).press('Enter');
  const dialog = page.getByRole('dialog');
  await dialog.getByText('This link works only on this computer').waitFor();
  await dialog.getByText('This page has no signaling server').waitFor();
  const field = dialog.getByRole('textbox', { name: 'Link' });
  assert.equal(await field.inputValue(), page.url());
  await assertAccessible(page, 'invitation');

  const link = 'http://192.0.2.7:5173/?network=family';
  await field.fill(link);
  await dialog.getByText('This link is not a secure context').waitFor();
  const { data, size } = encode(link, { ecc: 'M', border: 4 });
  const drawn = await dialog.locator('path').evaluate((path: SVGPathElement, length) => {
    const at = Array.from({ length }, (_, i) => i + 0.5);
    return at.map(y => at.map(x => path.isPointInFill(new DOMPoint(x, y))));
  }, size);
  assert.deepEqual(drawn, data);

  await page.keyboard.press('Escape');
  await dialog.waitFor({ state: 'detached' });
  assert.equal(await page.evaluate(() => document.activeElement?.id), 'invite');
}

/** Playwright pauses a page while it attaches to its popup. Chromium reports a callback that falls into that pause. */
const PAUSED_OPENER =
  "Failed to execute 'open' on 'Window': The provided callback is no longer runnable";

describe('every page of the demo', () => {
  let lab: Lab;
  let browser: TabBrowser;
  before(async () => {
    lab = await Lab.start();
    browser = await lab.launch({ isStill: true });
  });
  after(() => lab.close());

  for (const { path, name } of PAGES.filter(page => !CHECKED_ELSEWHERE.has(page.name))) {
    it(`works, fits the screen and has no axe-core violation: ${name}`, async () => {
      const visit = VISITS[name];
      assert.ok(visit, `VISITS needs an entry for "${name}"`);
      const tabs: Tab[] = [];
      const open = async (): Promise<Tab> => {
        tabs.push(await browser.openTab(`/${path}`));
        return tabs.at(-1)!;
      };
      try {
        const { page } = await open();
        await page.setViewportSize(LAPTOP);
        assert.equal(await page.locator('header [aria-current]').textContent(), name);
        await visit(page, open);
      } finally {
        for (const tab of tabs) {
          await tab.close();
          const errors = tab.errors.splice(0);
          tab.errors.push(...errors.filter(error => !error.includes(PAUSED_OPENER)));
        }
      }
    });
  }
});

describe('the invitation of another device', () => {
  it('keeps the room, the network, the signaling server and the view, and drops the settings of this tab', () => {
    const href =
      'https://a.example/demo/wiki/?store=memory&room=r&network=n&signaling=%2Fs&links=always#title=T';
    assert.equal(
      invitationLink(href),
      'https://a.example/demo/wiki/?room=r&network=n&signaling=%2Fs#title=T',
    );
  });

  const local = 'http://127.0.0.1:5173';
  for (const [link, origin, signaling, expected] of [
    ['https://a.example/', 'https://a.example', 'https://a.example/signaling/', []],
    ['https://a.example/', 'https://a.example', undefined, [/no signaling server/]],
    ['https://127.0.0.1.example/', local, `${local}/signaling/`, []],
    [`${local}/`, local, `${local}/signaling/`, [/only on this computer/]],
    ['http://localhost/', local, `${local}/signaling/`, [/only on this computer/]],
    ['https://[::1]/', local, `${local}/signaling/`, [/only on this computer/]],
    ['http://192.0.2.7:5173/', local, `${local}/signaling/`, [/not a secure context/]],
    ['https://a.example/', local, 'http://localhost:9000/', [/signaling server is reachable only/]],
  ] as const) {
    it(`gives the right advice for ${link} with ${signaling ?? 'no server'}`, () => {
      const titles = adviceFor(new URL(link), origin, signaling).map(({ title }) => title);
      assert.equal(titles.length, expected.length, titles.join(' '));
      expected.forEach((pattern, i) => assert.match(titles[i]!, pattern));
    });
  }
});
