import { expect } from 'chai';
import {
  ObservedCommits,
  type KeyChange,
} from '../../../src/core/replication/observation/observed-commits.ts';
import { compareVersions } from '../../../src/core/replication/content/version.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { bytes, get, grow } from './helpers.ts';
import { long } from '../../support/scale.ts';

const KEYS = ['a', 'b', 'c'];
/** Nobody observes this one. */
const ALL = [...KEYS, 'd'];

/** Observes all of `KEYS` at a peer, and gives what it is told. The first key starts `lateMs` after the others. */
function observe(sim: Simulation, host: SimulatedPeer, lateMs = 0): (readonly KeyChange[])[] {
  const calls: (readonly KeyChange[])[] = [];
  const commits = new ObservedCommits(KEYS, {
    read: (key, onVersion) =>
      sim.call(host, { type: 'observeRead', key }, result =>
        onVersion(result.type === 'value' ? result.version : undefined),
      ),
    after: (delayMs, callback) => sim.after(delayMs, callback),
    tell: changes => calls.push(changes),
  });
  sim.onEvent.push((teller, event) => {
    if (teller !== host || event.type !== 'observe.changed') return;
    const { key, version, isGap, value } = event;
    commits.onChange({ key, version, isGap, value: value && new TextDecoder().decode(value) });
  });
  KEYS.forEach((key, observation) => {
    sim.after(observation === 0 ? lateMs : 0, () =>
      sim.call(host, { type: 'observe', observation, key, after: null }, () => undefined),
    );
  });
  return calls;
}

/**
 * Goal: whoever observes several keys is told every commit as one. Method: transactions write their
 * number to some keys, several at once, while observers look on, one of them from the middle on, and
 * a peer crashes; then everything that was told with one number must have been told in one call.
 */
function run(seed: number, crashCount: number) {
  const sim = grow(8, { seed, hasCodec: false });
  const [first, late, ...others] = sim.members;
  const written = new Map<string, readonly string[]>();
  const calls = [observe(sim, first!)];
  const write = (number: number, attempt: number): void => {
    const host = sim.random.pick(others.filter(({ peer }) => peer));
    const keys = sim.random.sample(ALL, 1 + (number % ALL.length));
    const items = keys.map(key => ({ key, base: null, value: bytes(`${number}`) }));
    sim.call(host, { type: 'commit', items, attempt }, ({ type }) => {
      if (type === 'committed') written.set(`${number}`, keys);
      else if (type === 'conflict') sim.after(20, () => write(number, attempt + 1));
    });
  };
  for (let number = 1; number <= 60; number++) {
    sim.after(number * 40, () => write(number, 0));
  }
  sim.after(1_200, () => calls.push(observe(sim, late!)));
  for (let i = 0; i < crashCount; i++) sim.after(800 + 700 * i, () => sim.crash(others[i]!));
  sim.run(12_000);
  return { calls, written };
}

describe('observing several keys (simulated)', function () {
  this.timeout(120_000);

  for (const [seed, crashCount] of [
    [1, 0],
    [5, 1],
  ] as const) {
    const test = crashCount > 0 ? it : long(it);

    test(`reports each commit in one call, with ${crashCount} crashing peers (seed ${seed})`, () => {
      const { calls, written } = run(seed, crashCount);
      expect(written.size, 'commits').to.be.above(50);
      for (const told of calls) {
        expect(told.length, 'calls').to.be.above(15);
        const last = new Map<string, KeyChange>();
        const seen = new Set<unknown>();
        for (const changes of told) {
          const [head] = changes;
          expect(new Set(changes.map(({ value }) => value)).size, 'commits in a call').to.equal(1);
          expect(seen.has(head!.value), `${String(head!.value)} told twice`).to.equal(false);
          seen.add(head!.value);
          for (const change of changes) {
            const order = compareVersions(change.version, last.get(change.key)?.version ?? null);
            expect(order, `order of ${change.key}`).to.be.above(0);
            last.set(change.key, change);
          }
          expect(
            changes.some(({ isGap }) => isGap),
            'gaps',
          ).to.equal(false);
        }
      }
      // Who was there from the beginning has missed nothing.
      for (const [number, keys] of written) {
        const changes = calls[0]!.find(([head]) => head!.value === number) ?? [];
        const observed = keys.filter(key => KEYS.includes(key));
        expect(
          changes.map(({ key }) => key),
          number,
        ).to.have.members(observed);
      }
    });
  }

  it('marks the parts of a commit as gaps where one key arrives too late', () => {
    const sim = grow(8, { seed: 4, hasCodec: false });
    const [first, late, writer] = [...sim.hosts.values()];
    const calls = [observe(sim, first!)];
    sim.run(500);
    for (const key of KEYS) get(sim, writer!, key); // Brings its cached views up to date.
    const items = KEYS.map(key => ({ key, base: null, value: bytes('1') }));
    expect(sim.await(writer!, { type: 'commit', items, attempt: 0 }).type).to.equal('committed');
    calls.push(observe(sim, late!, 4_000));
    sim.run(8_000);
    const [ofFirst, ofLate] = calls.map(told => told.flat().filter(({ isGap }) => isGap));
    expect(ofFirst).to.deep.equal([]);
    expect(ofLate!.map(({ key }) => key)).to.have.members(KEYS);
    expect(new Set(ofLate!.map(({ value }) => value)).size, 'commits').to.equal(1);
  });
});
