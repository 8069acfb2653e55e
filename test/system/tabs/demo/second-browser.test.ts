import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Locator, Page } from 'playwright-core';
import type {} from '../../../../src/elements/index.ts';
import { long } from '../../../support/scale.ts';
import { assertAccessible } from '../accessible.ts';
import { button } from '../controls.ts';
import { NO_GRACE, withLab, type Lab } from '../harness.ts';
import { withServer } from '../rings.ts';

const PHONE = { width: 390, height: 844 };
const WAITS = 'This page waits for its data, which is in another browser.';

const offerOf = (page: Page): Locator => page.getByRole('link', { name: 'Start your own room' });

/** A visitor uses the page in two browsers, closes the second one last, and opens the first one again. */
async function returnAlone(
  lab: Lab,
  path: string,
  use: (page: Page) => Promise<void>,
): Promise<Page> {
  const browser = await lab.launch();
  const address = `${path}?${new URLSearchParams(withServer(lab))}`;
  const [own, other] = [await browser.newContext(), await browser.newContext()];
  const first = await browser.openTab(address, own);
  await use(first.page);
  const second = await browser.openTab(address, other);
  for (const tab of [first, second]) {
    await tab.waitFor(() => {
      const replicas = document.querySelector('tab-ring')?.ring?.snapshot().replicas;
      if (!replicas?.activeCells) return false;
      return replicas.activeCells === 512 * replicas.degree && replicas.learningCells === 0;
    });
  }
  await first.close();
  await second.page.getByText('Nobody else is here').waitFor();
  await second.close();
  const { page } = await browser.openTab(address, own);
  await page.getByText('Waiting for another browser to open this page.').waitFor();
  return page;
}

describe('a visitor whose second browser has closed last', () => {
  long(it)('sees the last known value on the first page, and why', () =>
    withLab(NO_GRACE, async lab => {
      const page = await returnAlone(lab, '/', async first => {
        await first.getByText('Nobody else is here').waitFor();
        await first.getByLabel('Value', { exact: true }).fill('kept overnight');
        await first.getByRole('button', { name: 'Store', exact: true }).click();
        await first.getByText('Stored “greeting”.').waitFor();
        await first.getByRole('button', { name: 'Seat 7, free' }).click();
        await first.getByText('Seat 7 is yours').waitFor();
      });
      await page.locator('ring-store [part=key]', { hasText: 'kept overnight' }).waitFor();
      await page.getByText('These are the last known values.').waitFor();
      await page.getByRole('button', { name: 'Seat 7, booked' }).waitFor();
      await page.getByText('These are the last known bookings.').waitFor();
      assert.equal(await page.locator('ring-status [part^=continue]').count(), 0);
      await page.getByRole('button', { name: 'Seat 8, free' }).click();
      await page.getByText(`Seat 8 was not booked. ${WAITS}`).waitFor();
      await offerOf(page).waitFor();
    }),
  );

  it('cannot continue in the bank, and can start a room', () =>
    withLab(NO_GRACE, async lab => {
      const page = await returnAlone(lab, '/demo/bank/', first =>
        first.locator('#total', { hasText: '800' }).waitFor(),
      );
      await page.locator('[part=waiting] summary').press('Enter');
      await page.getByText('missing since').waitFor();
      assert.equal(await page.locator('ring-status [part^=continue]').count(), 0);
      await assertAccessible(page, 'while it waits');
      await offerOf(page).press('Enter');
      await page.locator('#total', { hasText: '800' }).waitFor();
      assert.equal(await offerOf(page).isVisible(), false);
    }));
});

describe('a new browser that comes while the first is away', () => {
  it('confirms no seat twice, and starts a room for all pages by keyboard on a phone', () =>
    withLab(NO_GRACE, async lab => {
      const browser = await lab.launch({ isStill: true });
      const query = `?${new URLSearchParams(withServer(lab))}`;
      const [ann, bob] = [await browser.newContext(), await browser.newContext()];
      const seat = (page: Page, name: string): Locator =>
        page.getByRole('button', { name: `Seat ${name}` });

      const first = await browser.openTab(`/${query}`, ann);
      await seat(first.page, '7, free').click();
      await first.page.getByText('Seat 7 is yours').waitFor();
      const booked = `7, booked by ${await first.page.locator('#own-name').textContent()}`;
      await first.close();

      // The buttons are marked as unavailable, and answer all the same.
      const { page: waiting } = await browser.openTab(`/${query}`, bob);
      await waiting.locator('#room').getByText(WAITS).waitFor();
      for (const [control, refusal] of [
        [seat(waiting, '7, not known yet'), 'Seat 7 was not booked.'],
        [button(waiting, 'Free all seats'), 'No seat was freed.'],
        [button(waiting, 'Race for a seat'), 'Nothing was changed.'],
        [button(waiting, 'Add 3 peers'), 'No peer was added.'],
      ] as const) {
        await control.press('Enter');
        await waiting.getByText(`${refusal} ${WAITS}`).waitFor();
      }

      const phone = await browser.openTab(`/${query}`, bob);
      const { page } = phone;
      await page.setViewportSize(PHONE);
      await offerOf(page).waitFor();
      await page.keyboard.press('Tab');
      const box = (await offerOf(page).and(page.locator(':focus')).boundingBox())!;
      assert.ok(box.x >= 0 && box.x + box.width <= PHONE.width, 'the offer fits the width');
      assert.equal(await page.evaluate(() => scrollY), 0, 'the offer is on the first screen');
      await page.keyboard.press('Enter');
      await seat(page, '7, free').waitFor();
      await seat(page, '8, free').press('Enter');
      await page.getByText('Seat 8 is yours').waitFor();

      await button(page, 'Invite another device').press('Enter');
      const invitation = await page.getByRole('textbox', { name: 'Link' }).inputValue();
      await page.keyboard.press('Escape');
      const invited = await browser.openTab(invitation, ann);
      await seat(invited.page, '8, booked').waitFor();
      await invited.close();

      const room = new URL(page.url()).searchParams.get('room');
      await page.getByRole('navigation').getByRole('link', { name: 'Task board' }).press('Enter');
      await page.locator('#network', { hasText: `tasks-${room}` }).waitFor();
      await phone.close();

      const { page: back } = await browser.openTab(`/${query}`, ann);
      await seat(back, '8, free').waitFor();
      await seat(waiting, booked).click();
      await waiting.getByText('Refused: seat 7 is taken.').waitFor();
      assert.equal(await waiting.getByText(WAITS).filter({ visible: true }).count(), 0);
      assert.equal(await seat(back, booked).count(), 1);
    }));
});
