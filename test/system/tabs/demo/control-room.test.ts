import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { RingInspector } from '../../../../src/services/management/elements/index.ts';
import { assertAccessible } from '../accessible.ts';
import { button } from '../controls.ts';
import { BUSY_LINKS } from './demo-links.ts';
import { withBrowser, type Tab } from '../harness.ts';

const PATH = `/demo/control/?network=room-7&tabs=3&${BUSY_LINKS}`;

function shows(tab: Tab, selector: string, text: string | RegExp): Promise<void> {
  return tab.page.locator(selector).filter({ hasText: text }).first().waitFor({ timeout: 45_000 });
}

describe('the control room', () => {
  it('shows loops that protect a tab and repair the shop, under a policy that all tabs share', () =>
    withBrowser({}, async browser => {
      const [first, second] = [await browser.openTab(PATH), await browser.openTab(PATH)];
      await shows(second, '#tabs', '2 tabs');

      await button(second.page, "Break the shop's payment").click();
      await shows(second, '#shop', 'out of order');

      await shows(second, '[data-featured]', 'repair');
      for (const { page } of [first, second]) await page.getByText('Other loops').click();
      const balance = second.page.locator('[data-loop=balance]');
      await balance.getByLabel('Mode').selectOption('off');
      await shows(first, '[data-loop=balance] [part=state]', 'off');
      for (const [label, value] of [
        ['Max', '2'],
        ['Min', '3'],
      ] as const) {
        await balance.getByLabel(label).fill(value);
        await balance.getByLabel(label).blur();
        if (label === 'Max') await shows(second, '[data-loop=balance] [part=chart]', 'at most 2');
      }
      await shows(
        second,
        '[data-loop=balance] [role=alert]',
        'balance.goal: min must not exceed max',
      );

      await second.page
        .getByLabel('Query over all tabs')
        .fill(`SELECT '<b>' AS tag, count(*) FROM tabs`);
      await button(second.page, 'Run').click();
      await shows(second, '[part=coverage]', '2 of 2 tabs answered');
      assert.deepEqual(await second.page.locator('ring-loops td').allTextContents(), ['<b>', '2']);

      await shows(second, 'ring-inspector td', /local|WebRTC/);
      const report = await second.evaluate(() =>
        document.querySelector<RingInspector>('ring-inspector')!.report(),
      );
      assert.equal(
        (JSON.parse(report) as { snapshot: { links: unknown[] } }).snapshot.links.length,
        1,
      );
      assert.ok(!report.includes('room-7'), 'the report does not name the network');

      await shows(second, '#hotel-outcome', 'the fire is at 10 of 10 and the cooling at 20 of 20');
      await second.page.getByLabel('Convergence rules').check();
      await shows(second, '#hotel-outcome', 'After 3 logs');
      await assertAccessible(second.page, 'the control room');

      await shows(second, '[data-loop=repair] [part=decision]', /payment.*replace/i);
      await shows(second, '#shop', /failed\. $/);

      await button(second.page, 'Flood this tab').click();
      await shows(second, '[data-loop=protection] [part=decision]', /slow it down|cut it off/);
      await button(second.page, 'Close half of the tabs').click();
      await first.page.locator('#ended').waitFor();

      await second.page.getByLabel('3 simulated tabs').check();
      await shows(second, '#tabs', '3 tabs');
      await button(second.page, 'Overload this tab').click();
      await shows(second, '[data-loop=overload] [part=decision]', 'the lag is');
    }));
});
