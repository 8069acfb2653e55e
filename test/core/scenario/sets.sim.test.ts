import { expect } from 'chai';
import { encodeElement } from '../../../src/api/data/sets.ts';
import { decode } from '../../../src/core/kernel/codec.ts';
import type { PeerOp } from '../../../src/core/peer/contract.ts';
import { contentOf, elementKey, setKey } from '../../../src/core/replication/content/set-key.ts';
import {
  checkSets,
  SetPlanner,
  type SetOperation,
  type SetPlan,
  type SetValue,
} from '../../simulation/workloads/value-sets.ts';
import type { SimulatedPeer, Simulation } from '../../../src/simulation/index.ts';
import { isLong, long, sample, seedsTo } from '../../support/scale.ts';
import { anyone, grow, settle } from './helpers.ts';

const SET = setKey('tags');

function opOf(plan: SetPlan): PeerOp {
  if (plan.type === 'read') return { type: 'getSet', set: SET };
  const value = encodeElement(plan.value);
  const key = elementKey(SET, value);
  return { type: 'put', key, value: plan.type === 'add' ? value : null };
}

function valuesOf(elements: ReadonlyMap<string, Uint8Array>): SetValue[] {
  return [...elements.values()].map(bytes => decode(bytes)!.value as SetValue);
}

/** The elements as somebody reads them now. */
function read(sim: Simulation, host: SimulatedPeer): SetValue[] {
  const result = sim.await(host, opOf({ type: 'read' }));
  if (result.type !== 'elements') throw new Error(`the set cannot be read: ${result.type}`);
  return valuesOf(result.elements).sort((a, b) => Number(a) - Number(b));
}

/**
 * Goal: adding to a set and removing from it never fails because of others, and what is read is right.
 * Method: clients at all peers do so at once, half of the time with values that others have to do with,
 * too; some peers crash. Then the history must be one of sets, and nobody may have been refused.
 */
function contend(sim: Simulation, clientCount: number, operationCount: number): SetOperation[] {
  const planner = new SetPlanner(sim.random.fork(), {
    readShare: 0.2,
    removeShare: 0.3,
    againShare: 0.5,
  });
  const history: SetOperation[] = [];
  const begin = (host: SimulatedPeer, left: number): void => {
    if (left === 0 || !host.peer) return;
    const plan = planner.next();
    const invokedMs = sim.nowMs;
    const called = { id: `${history.length}`, process: host.id, key: 'tags', invokedMs } as const;
    const open = { ...called, returnedMs: null, outcome: 'unknown' } as const;
    const index = history.push(
      plan.type === 'read' ? { ...open, type: 'read', values: [] } : { ...open, ...plan },
    );
    sim.call(host, opOf(plan), result => {
      const returnedMs = sim.nowMs;
      const done = { ...called, returnedMs, outcome: 'committed' } as const;
      expect(result.type, `${plan.type} at ${host.id}`).to.be.oneOf(['written', 'elements']);
      if (result.type === 'elements') {
        history[index - 1] = { ...done, type: 'read', values: valuesOf(result.elements) };
      } else if (plan.type !== 'read') history[index - 1] = { ...done, ...plan };
      sim.after(sim.random.between(0, 20), () => begin(host, left - 1));
    });
  };
  const { members } = sim;
  for (let i = 0; i < clientCount; i++) begin(members[i % members.length]!, operationCount);
  sim.run(30_000);
  return history;
}

describe('a set with many concurrent writers (simulated)', function () {
  this.timeout(120_000);

  for (const degree of sample([3, 5])) {
    for (const seed of seedsTo(2)) {
      it(`refuses no call of a live peer while others crash (degree ${degree}, seed ${seed})`, () => {
        const sim = grow(16, { seed, degree, hasCodec: isLong });
        const victims = sim.random.sample(sim.members, 2);
        // Never back: the second one may own what the first did, and goes when others stand in for that.
        victims.forEach((victim, i) => sim.after(200 + 5_000 * i, () => sim.crash(victim)));
        const history = contend(sim, 16, 25);
        const committed = history.filter(({ outcome }) => outcome === 'committed');
        const unknown = history.filter(({ outcome }) => outcome === 'unknown');
        expect(committed.length, 'operations that got through').to.be.above(14 * 25 - 1);
        const crashed = new Set<string | number>(victims.map(({ id }) => id));
        expect(unknown.filter(({ process }) => !crashed.has(process))).to.deep.equal([]);
        const { violations, readCount } = checkSets(history);
        expect(violations.map(({ text }) => text)).to.deep.equal([]);
        expect(readCount).to.be.above(30);
        settle(sim);
        expect(read(sim, anyone(sim))).to.deep.equal(read(sim, anyone(sim)));
      });
    }
  }

  // The test above checks the history of concurrent additions, also of equal values.
  long(it)('contains each concurrently added element once', () => {
    const sim = grow(8, { seed: 1 });
    let openCount = 0;
    for (const [i, host] of sim.members.entries()) {
      for (const value of [i, 100 + i, 1_000]) {
        openCount += 1;
        sim.call(host, opOf({ type: 'add', value }), result => {
          expect(result.type).to.equal('written');
          openCount -= 1;
        });
      }
    }
    sim.runUntil(() => openCount === 0, 10_000);
    const own = sim.members.map((_, i) => i);
    expect(read(sim, anyone(sim))).to.deep.equal([...own, ...own.map(i => 100 + i), 1_000]);
  });

  it('is read in portions when it does not fit into one message', () => {
    const sim = grow(5, {
      seed: 2,
      config: { replicas: { portionItemsMax: 7, portionBytes: 100_000 } },
    });
    const added = Array.from({ length: 30 }, (_, i) => i);
    for (const value of added) sim.await(anyone(sim), opOf({ type: 'add', value }));
    sim.await(anyone(sim), opOf({ type: 'remove', value: 12 }));
    for (const host of sim.members) {
      expect(read(sim, host)).to.deep.equal(added.filter(value => value !== 12));
    }
  });

  it('lets a transaction that has read it commit only if its content is unchanged', () => {
    const sim = grow(5, { seed: 3 });
    const [host, other] = sim.members;
    sim.await(host!, opOf({ type: 'add', value: 1 }));
    const found = sim.await(host!, opOf({ type: 'read' }));
    if (found.type !== 'elements') throw new Error(found.type);
    const content = contentOf(found.elements.keys());
    const set = { key: SET, base: 0, content, value: undefined };
    const written = { key: 'count', base: null, value: encodeElement(1) };
    const commitAfter = (plan: SetPlan): string => {
      expect(sim.await(other!, opOf(plan)).type).to.equal('written');
      sim.run(500); // Nothing is locked any more: only what the set holds can be in the way.
      return sim.await(host!, { type: 'commit', items: [set, written], attempt: 0 }).type;
    };
    expect(commitAfter({ type: 'add', value: 1 }), 'it is there already').to.equal('committed');
    expect(commitAfter({ type: 'add', value: 2 })).to.equal('conflict');
    expect(commitAfter({ type: 'remove', value: 2 }), 'as it was').to.equal('committed');
    expect(commitAfter({ type: 'remove', value: 1 })).to.equal('conflict');
  });

  it('allows no phantoms: each transaction that reads and adds sees a different size', () => {
    const sim = grow(8, { seed: 4 });
    const sizes: number[] = [];
    let openCount = sim.members.length;
    let conflictCount = 0;
    const attemptOf = (host: SimulatedPeer, value: number, attempt: number): void => {
      sim.call(host, opOf({ type: 'read' }), found => {
        if (found.type !== 'elements') throw new Error(`cannot read: ${found.type}`);
        const content = contentOf(found.elements.keys());
        const bytes = encodeElement(value);
        const added = { key: elementKey(SET, bytes), base: null, value: bytes };
        const items = [{ key: SET, base: 0, content, value: undefined }, added];
        sim.call(host, { type: 'commit', items, attempt }, ({ type }) => {
          expect(type).to.be.oneOf(['committed', 'conflict']);
          if (type === 'committed') {
            sizes.push(found.elements.size);
            openCount -= 1;
          } else {
            conflictCount += 1;
            sim.after(sim.random.between(0, 100), () => attemptOf(host, value, attempt + 1));
          }
        });
      });
    };
    sim.members.forEach((host, i) => attemptOf(host, i, 0));
    sim.runUntil(() => openCount === 0, 30_000);
    // One after the other, each with one more than the one before.
    expect(sizes).to.have.members(sim.members.map((_, i) => i));
    expect(conflictCount, 'nobody was ever in the way: too mild a test').to.be.above(0);
    expect(read(sim, anyone(sim))).to.have.length(sim.members.length);
  });
});
