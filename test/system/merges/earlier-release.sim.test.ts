import { expect } from 'chai';
import { olderCores } from '../../support/older-core.ts';
import { runStorm } from './storm.ts';

describe('people who continue with tabs of release 0.5.0 (simulated)', function () {
  this.timeout(600_000);

  it('keep the rows that such a tab overwrites in a merge (seed 42)', async () => {
    expect((await runStorm(42)).violations).to.deep.equal([]);
  });

  it('lose changes if all tabs are of that release', async () => {
    const { violations } = await runStorm(10, { coreOf: olderCores('56a692f7', () => true) });
    expect(violations.join()).to.include('is lost');
  });
});
