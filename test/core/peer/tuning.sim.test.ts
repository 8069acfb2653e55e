import { expect } from 'chai';
import { Tunable } from '../../../src/core/peer/tunable.ts';
import { initialTuning, type Tuning } from '../../../src/core/peer/tuning.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { get, grow, put, settle } from '../scenario/helpers.ts';
import { isLong, seedsTo } from '../../support/scale.ts';

/** The ends of what `configure` takes. */
const SLOW: Tuning = {
  heartbeatMs: 2_000,
  patienceMs: 10_000,
  stabilizeMs: 3_000,
  linkCountMin: 4,
  repeatMs: 10_000,
  uploadKbps: 16,
};
const QUICK: Tuning = {
  heartbeatMs: 200,
  patienceMs: 500,
  stabilizeMs: 200,
  linkCountMin: 200,
  repeatMs: 200,
  backgroundShare: 0.5,
  uploadKbps: null,
};

function tune(host: SimulatedPeer, tuning: Tuning): void {
  host.peer!.step({ type: 'command', command: { type: 'tune', tuning } });
}

/** How long each peer took to suspect this one after its end. */
function suspicionsOf(sim: Simulation, victim: SimulatedPeer): Map<SimulatedPeer, number> {
  const sinceMs = sim.nowMs;
  const afterMs = new Map<SimulatedPeer, number>();
  sim.onEvent.push((host, event) => {
    if (event.type === 'detector.suspect' && event.peer === victim.id && !afterMs.has(host)) {
      afterMs.set(host, sim.nowMs - sinceMs);
    }
  });
  return afterMs;
}

/**
 * Goal: peers whose configuration was changed while they run, to either end of what may be, are one ring that nobody
 * is taken for gone in, and go by what they were told. Method: whole peers, simulated.
 */
describe('peers that are tuned while they run (simulated)', function () {
  this.timeout(120_000);

  it('report their configured values first, and the tuned values afterwards', () => {
    const sim = grow(1, { seed: 1, config: { ring: { stabilizeMs: 700 } } });
    const { peer } = sim.members[0]!;
    expect(peer!.tuning).to.deep.equal({
      heartbeatMs: 450,
      patienceMs: 1_000,
      stabilizeMs: 700,
      linkCountMin: 16,
      repeatMs: 1_000,
      backgroundShare: 1,
      uploadKbps: null,
    });
    tune(sim.members[0]!, QUICK);
    expect(peer!.tuning).to.deep.equal(QUICK);
    expect(initialTuning({})).to.deep.equal(new Tunable({}).tuning);
    expect(new Tunable({}).tuning.heartbeatMs, 'that of others is theirs').to.equal(450);
  });

  for (const seed of seedsTo(4)) {
    it(`keep a stable ring without suspicions when the slowest and fastest settings are mixed (seed ${seed})`, () => {
      const sim = grow(12, { seed, hasCodec: isLong });
      sim.members.forEach((host, i) => tune(host, i % 2 === 0 ? SLOW : QUICK));
      let suspicionCount = 0;
      let changeCount = 0;
      sim.onEvent.push((_, event) => {
        if (event.type === 'detector.suspect') suspicionCount += 1;
        if (/^ring\.(pred|succ)Changed$/.test(event.type)) changeCount += 1;
      });
      sim.run(120_000);
      expect([suspicionCount, changeCount]).to.deep.equal([0, 0]);
      for (const { peer } of sim.members) {
        for (const name of ['ring.silentPred', 'ring.muteSucc']) {
          expect(peer!.counters.get(name) ?? 0, name).to.equal(0);
        }
      }
      put(sim, sim.members[0]!, 'key', 'value');
      const victim = sim.members[5]!;
      sim.crash(victim);
      settle(sim, 60_000);
      expect(get(sim, sim.members[1]!, 'key')).to.equal('value');
    });
  }

  it('suspect a crashed neighbour after the tuned timeout', () => {
    const noticedMs = (tuning: Tuning): number => {
      // A larger ring closes the gap before the slow timeout, and the victim is then no neighbour any more.
      const sim = grow(2, { seed: 9 });
      for (const host of sim.members) tune(host, tuning);
      sim.run(10_000);
      const victim = sim.members[1]!;
      const { succ } = victim.peer!.ring.state;
      const afterMs = suspicionsOf(sim, victim);
      sim.crash(victim);
      sim.run(30_000);
      return afterMs.get(sim.members.find(({ id }) => id === succ.peer)!) ?? Infinity;
    };
    expect(noticedMs(QUICK)).to.be.within(400, 1_200);
    expect(noticedMs(SLOW)).to.be.within(10_000, 12_500);
  });
});
