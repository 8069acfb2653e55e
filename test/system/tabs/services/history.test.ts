import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { NO_GRACE, withBrowser, type Lab, type Tab, type TabBrowser } from '../harness.ts';
import { deviceLater } from '../later.ts';

/* Goal: people who are never online together see who has changed what, and take it back. Each context is a device. */

const TITLE = '<img src=x> party';

const run = (tab: Tab, expression: string): Promise<unknown> => tab.page.evaluate(expression);

async function visit(browser: TabBrowser, lab: Lab, name: string, days = 0): Promise<Tab> {
  const device = await (days > 0 ? deviceLater(browser, lab, days) : browser.newContext());
  const tab = await browser.openTab('/test/system/tabs/pages/club.html', device);
  const options = { network: 'club', secret: 'the secret of this club', vault: true };
  await tab.page.waitForFunction(`'openClub' in window`);
  const given = [{ ...options, signaling: lab.signaling.url }, name];
  await run(tab, `openClub(...${JSON.stringify(given)})`);
  return tab;
}

describe('the history', () => {
  it('shows a new device who has deleted an event 60 days ago, and brings all of it back', () =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const ann = await visit(browser, lab, 'Ann');
      await ann.page.getByText('No changes yet.').waitFor();
      await run(
        ann,
        `(async () => {
          const { id, size } = await files.add(new Blob(['a photo'.repeat(20_000)]));
          await events.insert({ id: 'party', title: '${TITLE}', photo: { id, size } });
          const names = Array.from({ length: 20 }, (_, at) => 'guest ' + at);
          await signups.insertAll(names.map(name => ({ id: name, event: 'party', name })));
        })()`,
      );
      await ann.close();

      const bob = await visit(browser, lab, '<b>Bob</b>');
      await run(
        bob,
        `events.localRows().then(() => events.delete('party')).then(() => box.flush())`,
      );
      await bob.close();

      const cy = await visit(browser, lab, 'Cy', 60);
      const entries = cy.page.getByRole('listitem');
      const deletion = entries.filter({ hasText: `Deleted “${TITLE}”, with 20 more items` });
      await deletion.getByText('<b>Bob</b>').waitFor();
      const ageMs = await run(cy, 'log.page().then(({ entries }) => Date.now() - entries[0].atMs)');
      assert.equal(Math.round(Number(ageMs) / 86_400_000), 60);
      assert.equal(await cy.page.locator('ring-history img').count(), 0);
      await cy.page.keyboard.press('Tab');
      await cy.page.keyboard.press('Enter');
      await deletion.getByText('Taken back').waitFor();
      assert.ok(await deletion.evaluate(item => item.matches(':focus')), 'the focus stays');
      assert.match(await entries.first().innerText(), /^Restored .*\s+Cy took a change back/);
      assert.equal(await run(cy, `signups.where({ event: 'party' }).count()`), 20);
      const photo = await run(cy, `events.file('party', 'photo').then(blob => blob.text())`);
      assert.equal(photo, 'a photo'.repeat(20_000));

      await entries.last().getByRole('button', { name: 'Take back' }).click();
      await entries.last().getByRole('alert').getByText('Other items refer to it.').waitFor();
    }));

  it('shows an import as one line, takes it back, and says when entries were dropped for room', () =>
    withBrowser(
      { signaling: [...NO_GRACE.signaling, '--vault-size', '256KiB'] },
      async (browser, lab) => {
        const ann = await visit(browser, lab, 'Ann');
        const entries = ann.page.getByRole('listitem');
        const lines = Array.from({ length: 100 }, (_, at) => `${at},Race ${at}`);
        await run(ann, `importFile(events, ${JSON.stringify(['id,title', ...lines].join('\n'))})`);
        const imported = entries.filter({ hasText: /Added “Race \d+”, with 99 more items/ });
        await imported.waitFor();
        assert.equal(await entries.count(), 1);

        await run(ann, `events.update('70', { title: 'Regatta' }).then(() => box.flush())`);
        await imported.getByRole('button').click();
        const refusal = /“Race 70” has been changed again since. .*: Changed “Regatta” \(Ann, /;
        await imported.getByRole('alert').filter({ hasText: refusal }).waitFor();

        const renamed = entries.filter({ hasText: 'Race 70 → Regatta' });
        await renamed.getByRole('button').click();
        await renamed.getByText('Taken back').waitFor();
        await imported.getByRole('button').click();
        await imported.getByText('Taken back', { exact: true }).waitFor();
        assert.equal(await run(ann, `events.where({}).count({ consistency: 'linearizable' })`), 0);
        assert.equal(await entries.count(), 4);

        const notice = ann.page.getByText('Earlier changes were removed to make room.');
        assert.equal(await notice.count(), 0);
        await run(
          ann,
          `(async () => {
          for (let count = 0; count < 15; count++) {
            await events.put({ id: 'poster', scan: crypto.getRandomValues(new Uint8Array(10_000)) });
            await box.flush();
          }
        })()`,
        );
        await notice.waitFor();
        assert.equal(await imported.count(), 0);
        assert.deepEqual(await run(ann, 'box.state.rejected'), []);
      },
    ));
});
