import { expect } from 'chai';
import { isLastCopy } from '../../src/core/replication/views/slot-table.ts';
import type { JoinOptions, Tabring } from '../../src/index.ts';
import { actions, collection, outbox, UndoManager } from '../../src/services/collections/index.ts';
import { objects, refTo } from '../../src/services/objects/index.ts';
import { queue } from '../../src/services/queues/index.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { Counter, HOSTING } from '../services/objects/classes.ts';
import { expectCode } from '../support/errors.ts';

const KEYS = Array.from({ length: 20 }, (_, i) => `key ${i}`);

type Open = (browser: string, options?: Partial<JoinOptions>) => Promise<Tabring>;

function simulate(test: (open: Open, sim: Simulation) => Promise<void>): Promise<void> {
  const sim = new Simulation({ seed: 1, slotCount: 8, hasCodec: true });
  const open: Open = async (browser, options) => {
    const ring = await sim.join({ network: 'closing', ...options }, { browser });
    await sim.sleep(8_000);
    return ring;
  };
  return sim.drive(() => test(open, sim));
}

const fill = (ring: Tabring) => Promise.all(KEYS.map(key => ring.put(key, key)));

async function expectAll(ring: Tabring): Promise<void> {
  expect(await Promise.all(KEYS.map(key => ring.get(key)))).to.deep.equal(KEYS);
}

/** The tab returns alone. It must not found an empty network, and can continue with all values. */
async function expectLastCopy(sim: Simulation, left: Tabring): Promise<void> {
  const back = await sim.join({ network: 'closing', mayContinue: true }, { tab: left });
  expect(back.id).to.equal(left.id);
  await expectCode(back.get('key 0'), 'no-majority');
  await sim.sleep(120_000);
  await back.continueWithout();
  await expectAll(back);
}

for (const end of ['close', 'leave'] as const) {
  describe(`the last writes before ring.${end}() (simulated)`, () => {
    const count = (ring: Tabring) =>
      ring.transaction(async tx => tx.put('count', ((await tx.get<number>('count')) ?? 0) + 1));
    const writes: Record<string, (ring: Tabring) => Promise<unknown>> = {
      'a put': ring => ring.put('key', 1),
      'a write to a set': ring => ring.set('set').add(1),
      'a write to a partition': ring => ring.partition('rows').put('a', 1),
      'transactions that conflict': ring => Promise.all([count(ring), count(ring), count(ring)]),
      'an insert': ring => collection(ring, 'notes').insert({ id: 'a' }),
      'a bulk insert': ring => collection(ring, 'notes').insertAll([{ id: 'a' }, { id: 'b' }]),
      'an offline insert': ring => collection(ring, 'notes', { offline: true }).put({ id: 'a' }),
      'an action': ring => actions(ring, 'board', { async touch() {} }).touch().saved,
      'an undoable step': ring =>
        new UndoManager(ring).transaction(tx => collection(ring, 'notes').in(tx).put({ id: 'a' })),
      'a call of an object': ring => objects(ring, HOSTING).get(refTo(Counter, 'one')).add(1),
      'a message to a queue': ring => queue(ring, 'jobs').send('job'),
    };
    for (const [name, write] of Object.entries(writes)) {
      it(`include ${name}`, () =>
        simulate(async open => {
          await open('ann');
          const bob = await open('bob');
          await Promise.all([write(bob), bob[end]()]);
          expect(bob.status).to.equal('left');
          await expectCode(bob.put('late', 1), 'left');
        }));
    }

    it('include the commit of an outbox that has no disk', () =>
      simulate(async open => {
        const [ann, bob] = [await open('ann'), await open('bob', { store: 'memory' })];
        const saved = collection(bob, 'notes', { offline: true }).put({ id: 'a' });
        const box = outbox(bob);
        await Promise.all([saved, bob[end]()]);
        expect(box.state.isDurable).to.equal(false);
        expect(await collection(ann, 'notes').get('a')).to.deep.equal({ id: 'a' });
      }));

    it('are given up at the timeout', () =>
      simulate(async (open, sim) => {
        const ann = await open('ann');
        const slow = ann.transaction(async tx => {
          await sim.sleep(5_000);
          tx.put('key', 1);
        });
        await Promise.all([expectCode(slow, 'left'), ann[end]({ timeoutMs: 1_000 })]);
      }));
  });
}

describe('ring.close() (simulated)', () => {
  it('keeps the store beside a member, also by `await using`', () =>
    simulate(async (open, sim) => {
      const [ann, bob] = [await open('ann'), await open('bob', { role: 'member' })];
      await fill(ann);
      await ann[Symbol.asyncDispose]();
      await ann.leave();
      await expectAll(bob);
      expect((await sim.reload(ann)).id).to.equal(ann.id);
    }));

  it('hands over without a disk', () =>
    simulate(async open => {
      const ann = await open('ann', { store: 'memory', replicationDegree: 1, role: 'member' });
      await fill(ann);
      const bob = await open('bob');
      await ann.close();
      await expectAll(bob);
    }));

  it('hands over as a host with an odd degree, and keeps the data', () =>
    simulate(async (open, sim) => {
      const ann = await open('ann', { role: 'host', replicationDegree: 3 });
      const bob = await open('bob', { role: 'member' });
      await fill(ann);
      await ann.close();
      await expectAll(bob);
      sim.close(bob);
      await expectLastCopy(sim, ann);
    }));
});

describe('ring.leave() (simulated)', () => {
  it('removes the store when a member with a disk has the data', () =>
    simulate(async (open, sim) => {
      const [ann, bob] = [await open('ann'), await open('bob', { role: 'member' })];
      await open('visitor');
      await fill(ann);
      await ann.leave();
      await expectAll(bob);
      expect((await sim.reload(ann)).id).not.to.equal(ann.id);
    }));

  it('removes the store when another tab of its browser has the data', () =>
    simulate(async (open, sim) => {
      const [first, second] = [await open('ann'), await open('ann'), await open('ann')];
      await fill(first);
      await first.leave();
      await expectAll(second);
      expect((await sim.reload(first)).id).not.to.equal(first.id);
    }));

  const heirs: Record<string, Partial<JoinOptions>[]> = {
    'a browser on probation': [{}],
    'three browsers on probation': [{}, {}, {}],
    'a member without a disk': [{ role: 'member', store: 'memory' }],
  };
  for (const [name, all] of Object.entries(heirs)) {
    it(`hands over to ${name}, and keeps the data`, () =>
      simulate(async (open, sim) => {
        const ann = await open('ann');
        await fill(ann);
        const others: Tabring[] = [];
        for (const options of all) others.push(await open(`other ${others.length}`, options));
        const { slots } = sim.tabOf(ann).peer!.keeper!.parts;
        await ann.leave();
        expect([...slots.all()].every(isLastCopy), 'has handed over').to.equal(true);
        const cellCounts = others.map(other => other.snapshot().replicas.activeCells);
        expect(cellCounts.reduce((sum, count) => sum + count)).to.be.above(16);
        await expectAll(others[0]!);
        for (const other of others) sim.crash(other);
        await expectLastCopy(sim, ann);
      }));
  }

  it('brings no old value back from the data that it kept, and then drops that', () =>
    simulate(async (open, sim) => {
      const [ann, bob] = [await open('ann'), await open('bob')];
      await fill(ann);
      await ann.leave();
      await Promise.all([bob.delete('key 0'), bob.put('key 1', 'new')]);
      await sim.sleep(300_000);
      const back = await sim.reload(ann);
      await sim.sleep(120_000);
      const slots = [...sim.tabOf(back).peer!.keeper!.parts.slots.all()];
      expect(slots.filter(({ retained }) => retained)).to.deep.equal([]);
      await bob.leave();
      expect([await back.get('key 0'), await back.get('key 1')]).to.deep.equal([undefined, 'new']);
    }));
});
