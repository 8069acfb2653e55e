import assert from 'node:assert/strict';
import { after, afterEach, before, describe, it } from 'node:test';
import type { Locator } from 'playwright-core';
import { assertAccessible } from '../accessible.ts';
import { button } from '../controls.ts';
import { Lab, type Tab, type TabBrowser } from '../harness.ts';

/* The tabs link by WebRTC: only then does the button kill a tab between two messages of a commit. */
describe('the demos of objects', () => {
  let lab: Lab;
  let browser: TabBrowser;
  before(async () => {
    lab = await Lab.start();
    browser = await lab.launch();
  });
  afterEach(() => Promise.all(browser.tabs.map(tab => tab.close())));
  after(() => lab.close());

  it('move a voucher from desk to desk, and pay once through a kill', async () => {
    const open = (): Promise<Tab> => browser.openTab('/demo/vouchers/?empty');
    const card = ({ page }: Tab, desk: string, number: number): Locator =>
      page.getByRole('region', { name: desk }).getByRole('listitem', { name: `Voucher ${number}` });
    const paid = ({ page }: Tab): Locator => page.locator('dt:text("Paid") + dd');

    const employee = await open();
    await employee.page.getByLabel('Purpose').fill('<b>Hotel</b>');
    await button(employee.page, 'New voucher').click();
    await card(employee, 'Employee', 1).getByText('<b>Hotel</b>').waitFor();

    const manager = await open();
    await manager.page.getByRole('region', { name: 'Manager' }).getByText('this tab').waitFor();
    await button(card(employee, 'Employee', 1), 'Submit').click();
    await card(manager, 'Manager', 1).getByText('this tab').waitFor();
    await employee.page.getByLabel('Find voucher').fill('1');
    const name = await manager.page.locator('#own-name').textContent();
    await employee.page.getByText(`€42.00: Manager, in ${name}`).waitFor();
    await button(card(employee, 'Manager', 1), 'Approve').click();
    await button(card(manager, 'Payment', 1), 'Pay').click();
    await paid(employee).getByText('€42.00').waitFor();

    // A question would keep the tab on its page.
    manager.page.on('dialog', dialog => void dialog.dismiss());
    await button(manager.page, 'Kill this tab mid-payment').click();
    await manager.page.waitForURL(/[?&]ended=/);
    await manager.page.getByRole('heading', { name: /killed in the middle/ }).waitFor();
    for (const desk of ['Manager', 'Payment']) {
      await employee.page
        .getByRole('region', { name: desk })
        .getByText('Desk in this tab')
        .waitFor();
    }
    // The voucher is paid or waits. A payment that comes too late is refused.
    await button(card(employee, 'Payment', 2), 'Pay')
      .or(card(employee, 'Archive', 2))
      .first()
      .dispatchEvent('click');
    await card(employee, 'Archive', 2).waitFor();
    await paid(employee).getByText('€61.00').waitFor();
    assert.equal(await employee.page.locator('dt:text("Approved") + dd').textContent(), '€0.00');
    await assertAccessible(employee.page, 'after a kill');
  });

  it('keep the shop selling through a busy tab, an upgrade and a kill', async () => {
    const open = (): Promise<Tab> => browser.openTab('/demo/shop/');
    const ownHost = ({ page }: Tab): Locator => page.locator('.hosts > .own');

    const first = await open();
    await button(first.page, 'Add Mug').click();
    await first.page.getByText('1 × Mug').waitFor();
    await first.page.getByLabel('Simulated customers').check();
    const second = await open();
    await ownHost(second).locator('.carts li').first().waitFor();

    await button(first.page, 'Upgrade to release 2').click();
    for (const tab of [first, second]) await ownHost(tab).getByText('release 2').waitFor();
    await button(second.page, 'Add Mug').click();
    await first.page.getByText('5 % off').waitFor();
    await first.page.getByLabel('Simulated customers').uncheck();

    await first.page.getByLabel('Keep this tab busy').check();
    await ownHost(first).getByText('busy').waitFor();
    await ownHost(first).getByText('No carts').waitFor();
    await first.page.getByLabel('Keep this tab busy').uncheck();

    await button(second.page, 'Kill this tab mid-checkout').click();
    await second.page.getByRole('heading', { name: /killed in the middle/ }).waitFor();
    // Orders the cart if the killed tab did not.
    await button(first.page, 'Check out').click();
    await first.page.getByText(/is placed|nothing to order/).waitFor();
    const own = first.page.locator('.orders li', { hasText: 'You' });
    await own.getByText('€22.80').waitFor();
    assert.equal(await own.count(), 1);

    const audited = await first.page.locator('#audit').textContent();
    await first.waitFor(text => document.querySelector('#audit')?.textContent !== text, {
      arg: audited,
    });
    assert.match(
      (await first.page.locator('#audit').textContent()) ?? '',
      /Stock and orders agree/,
    );
    await assertAccessible(first.page, 'after a kill');
  });
});
