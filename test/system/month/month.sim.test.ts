import { expect } from 'chai';
import { long, seedsTo } from '../../support/scale.ts';
import { runMeetings } from './meetings.ts';
import { runMonth } from './storm.ts';

/** Counters that some months leave at zero. */
const RARE = new Set([
  'failedCalls',
  'joinsWithoutServer',
  'placementChanges',
  'olderRuns',
  'foundersAlone',
  'blockedEvenings',
]);

/* More seeds: `npm run sim -- month --count 200`. */
describe("a team's month", () => {
  for (const seed of seedsTo(11)) {
    it(`loses no confirmed write, gives no unique value twice and keeps one network (seed ${seed})`, async () => {
      const { violations, counts } = await runMonth(seed);
      expect(violations).to.deep.equal([]);
      const { waitsForPeer, longOutagesWithGuest, ...others } = counts;
      // A newcomer that finds a guest joins it, and does not wait for the always-on peer.
      if (longOutagesWithGuest === 0) expect(waitsForPeer, 'waitsForPeer').to.be.above(0);
      for (const [name, count] of Object.entries(others)) {
        if (!RARE.has(name)) expect(count, name).to.be.above(0);
      }
    });
  }
});

/* More seeds: `npm run sim -- month --no-peer --count 200`. */
describe('a month of meetings without an always-on peer', () => {
  // Seed 15 has tabs of the last release, and changes the placement.
  for (const [seed, placement] of [
    [1, 'auto'],
    [15, 'auto'],
    [2, 'spread'],
    [3, 'auto'],
  ] as const) {
    const declare = seed === 1 ? it : long(it);
    declare(
      `loses no confirmed write, and goes on when the team is back (${placement}, seed ${seed})`,
      async () => {
        const { violations, counts } = await runMeetings(seed, { placement });
        expect(violations).to.deep.equal([]);
        const changes = seed === 15 ? ['olderRuns', 'placementChanges'] : [];
        for (const name of [
          'meetings',
          'bookings',
          'objectCalls',
          'messages',
          'fileReads',
          ...changes,
        ]) {
          expect(counts[name], name).to.be.above(0);
        }
      },
    );
  }
});
