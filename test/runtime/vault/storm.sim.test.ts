import { expect } from 'chai';
import { runStorm } from './storm.ts';

describe('transactions with a vault under faults', () => {
  for (let seed = 1; seed <= 5; seed++) {
    it(`are strictly serializable, and go on afterwards (seed ${seed})`, async () => {
      const { violations, counts } = await runStorm(seed);
      expect(violations).to.eql([]);
      expect(counts['committed']).to.be.above(10);
      expect(counts['finishedCompactions']).to.be.above(0);
    });
  }

  it('repeat themselves, event for event', async () => {
    expect((await runStorm(1)).traceHash).to.equal((await runStorm(1)).traceHash);
  });
});
