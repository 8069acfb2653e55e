import assert from 'node:assert/strict';
import { isLong, long } from '../../../support/scale.ts';
import { runManyRows } from './many-rows.ts';
import { runStorm } from './storm.ts';

/** A few runs of each kind; `npm run sim -- collections` makes hundreds, and larger ones. */
describe('collections on simulated peers', () => {
  for (const seed of isLong ? [9, 10, 8] : [9]) {
    // rules/storm.test.ts checks the answers of indexes under the same faults.
    long(it)(`keep their indexes right in a storm (seed ${seed})`, async () => {
      const report = await runStorm(seed);
      assert.deepEqual(report.violations, []);
      for (const [name, count] of Object.entries(report.counts)) assert.ok(count > 0, `no ${name}`);
      if (isLong) assert.deepEqual(await runStorm(seed), report, 'a seed repeats its run');
    });
  }

  it('read a row or a page, and insert a row, with a few operations', async () => {
    const { get, page, insert } = await runManyRows(2_000, () => {});
    assert.ok(get <= 3 && page <= 6 && insert <= 7, JSON.stringify({ get, page, insert }));
  });
});
