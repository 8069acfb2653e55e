import { expect } from 'chai';
import { runStorm, runWithEdits, runWithNewcomers, runWithQuietSpells } from './storm.ts';
import { long, seedsTo } from '../../support/scale.ts';

describe('transactions with a vault under faults', () => {
  let first: ReturnType<typeof runStorm> | undefined;
  const runFirst = () => (first ??= runStorm(1));

  for (const seed of seedsTo(5)) {
    it(`are strictly serializable, and go on afterwards (seed ${seed})`, async () => {
      const { violations, counts } = await (seed === 1 ? runFirst() : runStorm(seed));
      expect(violations).to.eql([]);
      expect(counts['committed']).to.be.above(10);
      expect(counts['finishedCompactions']).to.be.above(0);
    });
  }

  // The storm in which votes get lost has these newcomers too.
  for (const seed of seedsTo(5)) {
    long(it)(
      `are strictly serializable with newcomers who write at once (seed ${seed})`,
      async () => {
        const { violations, counts } = await runWithNewcomers(seed);
        expect(violations).to.eql([]);
        expect(counts['committed']).to.be.above(10);
        expect(counts['firstCopies']).to.be.above(0);
      },
    );
  }

  for (const seed of seedsTo(5)) {
    it(`commit each edit once and in order, although votes get lost (seed ${seed})`, async () => {
      const { violations, counts } = await runWithEdits(seed);
      expect(violations).to.eql([]);
      expect(counts['edits']).to.be.above(10);
      expect(counts['lostVotes']).to.be.above(0);
    });
  }

  // rest.sim.test.ts has scripted crashes, cuts and sleeps during rest.
  for (const seed of seedsTo(4)) {
    long(it)(`are strictly serializable with faults during rest (seed ${seed})`, async () => {
      const { violations, counts } = await runWithQuietSpells(seed);
      expect(violations).to.eql([]);
      expect(counts['committed']).to.be.above(10);
      expect(counts['faultsAtRest']).to.be.above(2);
    });
  }

  it('repeat themselves, event for event', async () => {
    expect((await runFirst()).traceHash).to.equal((await runStorm(1)).traceHash);
  });
});
