import { expect } from 'chai';
import { Counter } from './classes.ts';
import { countCommits, Spaces } from './world.ts';

const ROUND_COUNT = 12;

describe('busy objects of one host', () => {
  for (const delayMs of [10, 200]) {
    it(`come to share each commit, though they began apart (links of ${delayMs} ms)`, () => {
      const latency = { type: 'uniform', minMs: delayMs, maxMs: delayMs } as const;
      const world = new Spaces({ network: { latency } });
      return world.sim.drive(async () => {
        const [ring] = await world.joinAll(3);
        await world.sim.sleep(15_000);
        const space = world.spaceOn(ring, { classes: [Counter] });
        const counters = ['a', 'b', 'c', 'd'].map(name => space.get(Counter, name));
        for (const counter of counters) await counter.add(0);
        const commits = countCommits(space);
        const calling = counters.map(async (counter, i) => {
          await world.sim.sleep(i);
          for (let n = 1; n <= ROUND_COUNT; n++) expect(await counter.add(1)).to.equal(n);
        });
        await Promise.all(calling);
        expect(commits.count).to.equal(ROUND_COUNT + 1);
      });
    });
  }
});
