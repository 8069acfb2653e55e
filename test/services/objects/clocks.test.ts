import { expect } from 'chai';
import { Counter, HOSTING, Log } from './classes.ts';
import { countCommits, inWorld, replicated } from './world.ts';

const DAY_MS = 86_400_000;

class Seat extends Counter {
  static override type = 'seat';
  static leaseMs = 20_000;
}

describe('objects beside a wrong clock', () => {
  for (const tabs of [[HOSTING], [HOSTING, HOSTING], [HOSTING, HOSTING, HOSTING]] as const) {
    it(`remember ids when the host is two days ahead (${tabs.length} browsers)`, () =>
      replicated(tabs, async ([space], { sim }) => {
        const counter = space.get(Counter, 'a');
        expect(await space.with(counter, { id: 'pay' }).add(100)).to.equal(100);
        sim.setClockOffset(space.ring, 2 * DAY_MS);
        await counter.add(0);
        await sim.sleep(3_000);
        expect(await space.with(counter, { id: 'pay' }).add(100)).to.equal(100);
      }));
  }

  it('ring an alarm on time in a host whose clock is set meanwhile', () =>
    replicated([HOSTING, HOSTING, HOSTING], async ([space], { sim }) => {
      const log = space.get(Log, 'a');
      sim.setClockOffset(space.ring, DAY_MS);
      await log.remind(3_000);
      sim.setClockOffset(space.ring, 365 * DAY_MS);
      await log.write('early');
      await sim.sleep(2_500);
      expect(await log.lines()).to.deep.equal(['early']);
      await sim.sleep(1_000);
      expect(await log.lines()).to.deep.equal(['early', 'alarm']);
    }));

  it('end a lease in a browser alone only after that much running time', () =>
    inWorld([{ classes: [Seat] }], async ([space], { sim }) => {
      await space.get(Seat, 'a').add(1);
      sim.setClockOffset(space.ring, DAY_MS);
      const commits = countCommits(space);
      await space.get(Seat, 'b').add(1);
      await sim.sleep(19_000);
      expect(await space.list(Seat)).to.have.length(2);
      expect(commits.count).to.be.below(12);
      await sim.sleep(6_000);
      expect(await space.list(Seat)).to.deep.equal([]);
    }));
});
