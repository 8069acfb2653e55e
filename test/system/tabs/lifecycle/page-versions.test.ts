import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { withBrowser } from '../harness.ts';
import type {} from '../pages/versions.ts';

describe('two versions of a page', () => {
  it("edit the same rows, and neither loses the other's fields", () =>
    withBrowser({}, async browser => {
      const open = async (version: number) => {
        const tab = await browser.openTab(
          `/test/system/tabs/pages/versions.html?version=${version}`,
        );
        await tab.waitFor(() => window.bills !== undefined, { timeoutMs: 30_000 });
        return tab;
      };
      const [former, later] = [await open(1), await open(2)];
      await former.evaluate(() => window.bills!.insert({ id: 1, euros: 3.5, memo: 'm0' }));
      await later.evaluate(() => window.bills!.ready());
      await Promise.all([
        former.evaluate(() =>
          Promise.all([1, 2, 3].map(n => window.bills!.update(1, { memo: `m${n}` }))),
        ),
        later.evaluate(() =>
          Promise.all([1, 2, 3].map(n => window.bills!.update(1, { folder: `f${n}` }))),
        ),
      ]);
      await former.evaluate(() => window.bills!.insert({ id: 2, euros: 1, memo: 'late' }));
      assert.deepEqual(
        await later.evaluate(() => window.bills!.where({}).orderBy('folder').all()),
        [
          { id: 1, euros: 350, memo: 'm3', folder: 'f3' },
          { id: 2, euros: 100, memo: 'late', folder: 'inbox' },
        ],
      );

      const refusal = await later.evaluate(() => window.writeOutsideTransaction!());
      assert.match(refusal, /inside a transaction, write with bills\.in\(tx\)/);
    }));
});
