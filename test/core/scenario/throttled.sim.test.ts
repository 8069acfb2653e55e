import { expect } from 'chai';
import { overlayFaults, sortedMembers } from '../../../scripts/lab/simulation/checks.ts';
import { RingWatch } from '../../../src/simulation/index.ts';
import { isLong, long, seedsTo } from '../../support/scale.ts';
import { grow } from './helpers.ts';

/**
 * Goal: hidden tabs, whose timers browsers let fire once a second, and after some minutes once a minute,
 * are peers like all others. Method: some of a ring are throttled; most of the time everything must be
 * perfect, never may two claim the same, and a crash next to one of them heals.
 */
describe('peers whose timers are throttled', () => {
  for (const { grainMs, count, badShareMax } of [
    { grainMs: 1_000, count: 8, badShareMax: 0 },
    { grainMs: 60_000, count: 1, badShareMax: 0.05 },
    { grainMs: 60_000, count: 4, badShareMax: 0.2 },
  ]) {
    const test = count === 4 ? it : long(it);

    test(`stay on the ring: ${count} of 16, with one timer in ${grainMs / 1_000} s`, () => {
      for (const seed of seedsTo(3)) {
        const sim = grow(16, { seed, hasCodec: isLong, config: { hasReplicas: false } });
        sim.run(20_000); // For the lists of successors.
        const watch = new RingWatch(sim);
        const throttled = sortedMembers(sim).slice(3, 3 + count);
        for (const host of throttled) sim.throttleTimers(host, grainMs);
        let bad = 0;
        for (let second = 0; second < 300; second++) {
          sim.run(1_000);
          if (overlayFaults(sim).length > 0) bad += 1;
        }
        expect(bad / 300, `seed ${seed}: share of the time`).to.be.at.most(badShareMax);
        expect([watch.overlaps, watch.violationCount], `seed ${seed}`).to.deep.equal([0, 0]);

        const { succ } = throttled[0]!.peer!.ring.state;
        sim.crash(sim.hosts.get(succ.peer)!);
        const isPerfect = () => overlayFaults(sim).length === 0;
        expect(sim.runUntil(isPerfect, 3 * grainMs + 10_000), `seed ${seed}: a crash`).to.equal(
          true,
        );
      }
    });
  }
});
