import { expect } from 'chai';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import { firstView, type View } from '../../src/core/replication/views/view.ts';
import type { Card, Traits } from '../../src/core/ring/traits.ts';
import { PlacementCheck } from '../../scripts/lab/simulation/placement-checks.ts';
import { cellFaults } from '../../scripts/lab/simulation/replica-checks.ts';
import { RestWatch } from './checkers/rest-watch.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { runStorm } from '../core/transaction/storm.ts';
import { ref } from '../elements/fixtures.ts';
import { long } from '../support/scale.ts';

/** The browsers a to f have joined in this order. */
function cards(changes: Readonly<Record<string, Partial<Traits>>> = {}): Card[] {
  return ['a', 'b', 'c', 'd', 'e', 'f'].map((browser, at) => ({
    ref: ref(browser, at),
    traits: {
      browser,
      sinceMs: at,
      role: 'member',
      isReliable: true,
      placement: 'compact',
      ...changes[browser],
    },
  }));
}

/** The first owner is the senior. */
function viewOf(names: string): View {
  const owners = names.split('') as PeerId[];
  const first = firstView({ foundedAtMs: 0, id: 'a' as PeerId }, 'a' as PeerId, owners.length);
  return { ...first, owners, since: owners.map((_, at) => at) };
}

describe('the check of placement', () => {
  const HOST = { f: { isHost: true } } as const;
  for (const [owners, changes, fault] of [
    ['abcd', {}, null],
    ['abce', {}, 'e owns a cell instead of d'],
    ['bacd', {}, 'the senior is younger than a'],
    ['bacd', { a: { isReliable: false } }, null],
    ['aabc', { a: { keepsHalf: true } }, 'a still keeps half of the cells'],
    ['bcde', { a: { role: 'probation' } }, null],
    ['fcde', { b: { placement: 'spread' } }, null],
    ['ffab', HOST, null],
    ['fabc', HOST, 'the host owns 1 cells, expected 2'],
    ['affb', HOST, 'the host is not the senior'],
    ['ffac', HOST, 'c owns a cell instead of b'],
  ] as const) {
    it(`finds ${fault ? `that ${fault}` : 'no fault'} in ${owners} with ${JSON.stringify(changes)}`, () => {
      expect(new PlacementCheck(cards(changes)).faultOf(viewOf(owners))).to.equal(fault);
    });
  }
});

describe('the watch of a ring at rest', () => {
  it('reports cells that have moved, even if they are back', () => {
    const sim = new Simulation({ seed: 1, slotCount: 4, hasCodec: false });
    const hosts = Array.from({ length: 5 }, () => {
      sim.run(500);
      return sim.addPeer({ placement: 'auto' });
    });
    sim.run(15_000);
    const owners = () =>
      [...hosts[0]!.peer!.keeper!.slots()].map(({ view }) => view.owners.toSorted());
    const [before, watch] = [owners(), new RestWatch(sim)];
    sim.run(15_000);
    expect(watch.faults()).to.deep.equal([]);
    for (const role of ['guest', 'member'] as const) {
      sim.setRole(hosts[1]!, role);
      sim.run(15_000);
    }
    expect([owners(), cellFaults(sim)]).to.deep.equal([before, []]);
    expect(watch.faults()).to.have.length(4);
  });
});

/* More seeds: `npm run sim -- transactions --placement auto --count 200`. */
describe('transactions under all faults with automatic placement', function () {
  this.timeout(120_000);
  // Seed 19 has a change of placement in each direction, and seed 10 has tabs of an earlier release.
  for (const seed of [1, 13, 19, 4, 10]) {
    const test = seed === 19 || seed === 10 ? it : long(it);

    test(`stay strictly serializable, and the cells come to rest (seed ${seed})`, () => {
      const { violations, counts } = runStorm(seed, { placement: 'auto' });
      expect(violations).to.deep.equal([]);
      expect(counts['committed']).to.be.above(0);
    });
  }
});
