import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Page } from 'playwright-core';
import type {} from '../../../../src/elements/index.ts';
import { long } from '../../../support/scale.ts';
import { assertAccessible } from '../accessible.ts';
import { NO_GRACE, withLab, type Lab } from '../harness.ts';
import { withServer } from '../rings.ts';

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
      assert.equal(await page.getByText('Start afresh').count(), 0);
    }),
  );

  it('cannot continue in the bank, and can start afresh', () =>
    withLab(NO_GRACE, async lab => {
      const page = await returnAlone(lab, '/demo/bank/', first =>
        first.locator('#total', { hasText: '800' }).waitFor(),
      );
      await page.locator('[part=waiting] summary').press('Enter');
      await page.getByText('missing since').waitFor();
      assert.equal(await page.locator('ring-status [part^=continue]').count(), 0);
      await assertAccessible(page, 'while it waits');
      await page.getByRole('link', { name: 'Start afresh' }).press('Enter');
      await page.locator('#total', { hasText: '800' }).waitFor();
      assert.equal(await page.getByText('Start afresh').isVisible(), false);
    }));
});
