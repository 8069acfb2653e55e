import { expect } from 'chai';
import { OBSERVE_CONFIG } from '../../../../src/core/replication/observation/observe-contract.ts';
import type { SimulatedPeer, Simulation } from '../../../../src/simulation/index.ts';
import { bytes, get, growSpread } from '../../scenario/helpers.ts';

const KEY_COUNT = 250;
const MINUTE_MS = 60_000;

/** Messages for the sake of observers: how many went over each link, and between whom they began. */
class Meter {
  readonly #sim: Simulation;
  readonly pairs = new Set<string>();
  count = 0;
  toldCount = 0;
  toldMs = 0;
  gapCount = 0;

  constructor(sim: Simulation) {
    this.#sim = sim;
    sim.onSend.push((host, message) => {
      if (message.type !== 'route.forward' && message.type !== 'route.answer') return;
      if (!message.payload.type.startsWith('observe.')) return;
      this.count += 1;
      if (message.type === 'route.answer' || !message.only) return;
      if (message.trail.length === 1) this.pairs.add([host.id, message.only].sort().join(' '));
    });
    sim.onEvent.push((_, event) => {
      if (event.type !== 'observe.changed') return;
      this.toldCount += 1;
      this.toldMs = sim.nowMs;
      if (event.isGap) this.gapCount += 1;
    });
  }

  /** What is sent and told meanwhile. */
  during(ms: number, begin: () => void): { count: number; toldCount: number } {
    const before = { count: this.count, toldCount: this.toldCount };
    begin();
    this.#sim.run(ms);
    return { count: this.count - before.count, toldCount: this.toldCount - before.toldCount };
  }
}

/** Three peers of so many observe all keys, which another peer writes. The keys must have many different owners. */
function observers(peerCount: number, keyCount = KEY_COUNT) {
  const sim = growSpread(peerCount, { seed: 1, hasCodec: false });
  const keys = Array.from({ length: keyCount }, (_, i) => `key ${i}`);
  const meter = new Meter(sim);
  const writer = sim.members.at(-1)!;
  const write = (): void => {
    for (let from = 0; from < keys.length; from += KEY_COUNT) {
      const some = keys.slice(from, from + KEY_COUNT);
      const items = some.map(key => ({ key, base: null, value: bytes('value') }));
      const { type } = sim.await(writer, { type: 'commit', items, attempt: 0 });
      expect(type).to.equal('committed');
    }
  };
  // The writer may have cached views from while the ring grew, and a commit with an old view has to be repeated.
  for (const key of keys) get(sim, writer, key);
  write();
  const observe = (host: SimulatedPeer): void =>
    keys.forEach((key, observation) => {
      sim.call(host, { type: 'observe', observation, key, after: null }, () => {});
    });
  const start = meter.during(5_000, () => sim.members.slice(0, 3).forEach(observe));
  expect(start.toldCount).to.equal(3 * keyCount);
  return { sim, meter, keys, writer, write, start };
}

/**
 * Goal: following many keys costs what happens, and not what is followed. Method: messages are counted
 * while three peers observe 250 keys that one transaction writes, or as many at once; and at rest.
 */
describe('observing many keys (simulated)', function () {
  this.timeout(60_000);

  it('costs no messages where the observers hold the keys themselves', () => {
    const { sim, meter, keys, writer, write, start } = observers(3);
    expect(start.count).to.equal(0);
    const transaction = meter.during(3_000, write);
    const burst = meter.during(3_000, () => {
      for (const key of keys) {
        sim.call(writer, { type: 'put', key, value: bytes('more') }, () => {});
      }
    });
    const rest = meter.during(MINUTE_MS, () => {});
    expect([transaction, burst, rest]).to.deep.equal([
      { count: 0, toldCount: 3 * KEY_COUNT },
      { count: 0, toldCount: 3 * KEY_COUNT },
      { count: 0, toldCount: 0 },
    ]);
    expect(meter.gapCount).to.equal(0);
  });

  it('costs a few messages for each pair of peers, however many keys change', () => {
    const { sim, meter, write, keys, writer } = observers(12);
    const pairCount = meter.pairs.size;
    expect(pairCount, 'observers have others tell them').to.be.above(3);
    const transaction = meter.during(3_000, write);
    expect(transaction.toldCount).to.equal(3 * KEY_COUNT);
    expect(transaction.count / pairCount, 'a message and its answer, hops included').to.be.below(4);
    const sinceMs = sim.nowMs;
    const burst = meter.during(10_000, () => {
      for (const key of keys) {
        sim.call(writer, { type: 'put', key, value: bytes('more') }, () => {});
      }
    });
    expect(burst.toldCount).to.equal(3 * KEY_COUNT);
    // However long the writes take: one message in so much time, its answer, and the deputy's word.
    const mostCount = 2 * ((meter.toldMs - sinceMs) / OBSERVE_CONFIG.paceMs + 2);
    expect(mostCount, 'less than one for each change').to.be.below(KEY_COUNT / 3);
    expect(burst.count / pairCount).to.be.below(mostCount);
    const rest = meter.during(MINUTE_MS, () => {});
    expect(rest.count / pairCount, 'a minute').to.be.within(1, 12);
    expect(meter.gapCount).to.equal(0);
  });

  it('costs a number of messages that grows about linearly with the keys', () => {
    const [few, many] = [KEY_COUNT, 4 * KEY_COUNT].map(keyCount => {
      const { meter, write } = observers(12, keyCount);
      const { count, toldCount } = meter.during(3_000, write);
      expect(toldCount).to.equal(3 * keyCount);
      return count;
    });
    expect(many! / few!).to.be.below(5);
  });
});
