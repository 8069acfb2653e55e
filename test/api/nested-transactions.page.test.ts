import { expect } from 'chai';
import { restoredStubs } from '../support/stubs.ts';
import { describeNesting, PATHS } from './nested-transactions.ts';
import { join, leaveAll } from './rings.ts';

describe('a nested transaction in a page', function () {
  this.timeout(30_000);
  afterEach(leaveAll);
  describeNesting(async test => test(await join()));
});

describe('a write outside the transaction in a page', function () {
  this.timeout(30_000);
  afterEach(leaveAll);
  const stubs = restoredStubs();

  it('is reported once for each place in the code', async () => {
    const [ring, problems] = [await join(), [] as string[]];
    stubs.replace(console, 'warn', () => {});
    ring.on('problem', ({ error }) => problems.push(error.code));
    for (const path of [...Object.values(PATHS), ...Object.values(PATHS)]) {
      await ring.transaction(tx => path(ring, tx, () => ring.put('b', 1)));
    }
    expect(problems).to.deep.equal(Object.keys(PATHS).map(() => 'invalid-argument'));
  });
});
