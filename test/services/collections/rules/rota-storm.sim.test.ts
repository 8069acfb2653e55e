import { expect } from 'chai';
import { runStorm } from './rota-storm.ts';

/** `npm run sim -- checks --count 100` runs more seeds. */
describe('a rota with checks, in a storm', () => {
  it('overfills no shift', async () => {
    const happened = new Set<string>();
    for (const seed of [1, 2, 3]) {
      const { violations, counts } = await runStorm(seed);
      expect(violations, `seed ${seed}`).to.deep.equal([]);
      for (const what of Object.keys(counts)) happened.add(what);
    }

    const refusals = ['transaction', 'bulk', 'import', 'undo', 'revert'].map(
      path => `${path} refused`,
    );
    expect([...happened], 'too mild a storm').to.include.members([
      ...refusals,
      ...['outbox check-failed', 'outdated', 'offline edits', 'swap'],
    ]);
  });
});
