import { expect } from 'chai';
import { SPACE, TabringError, type Tabring } from '../../../src/index.ts';
import { long, seedsTo } from '../../support/scale.ts';
import { codeOf } from '../../support/errors.ts';
import { SPREAD, withRings } from '../../support/world.ts';

/* Goal: `relocate`, `limit` and `backgroundShare` do what they say. Method: real `Tabring`s in virtual time. */

const WORLD = { slotCount: 16, hasCodec: true };

describe('Tabring.relocate', () => {
  for (const count of [1, 2, 6]) {
    for (const seed of seedsTo(3)) {
      const test = count < 6 ? it : long(it);

      test(`moves one of ${count} peers while all write, and no call fails (seed ${seed})`, () =>
        withRings({ ...WORLD, count, seed }, async (rings, sim) => {
          const [mover] = rings;
          const { id } = mover;
          let seen: unknown;
          mover.observe('count', value => (seen = value));
          let [isBusy, total] = [true, 0];
          const writers = rings.map(async ring => {
            for (let i = 0; i < 1_000; i++) {
              if (!isBusy) return;
              await ring.transaction(async tx => {
                tx.put('count', ((await tx.get<number>('count')) ?? 0) + 1);
              });
              total += 1;
              await ring.put(`${ring.id} ${i}`, i);
              await sim.sleep(1_000);
            }
          });
          for (let move = 0; move < 3; move++) {
            const position = Math.floor(sim.random.next() * SPACE);
            await mover.relocate(position);
            expect([mover.id, mover.position]).to.deep.equal([id, position]);
            await sim.sleep(3_000);
          }
          isBusy = false;
          await Promise.all(writers);
          await sim.sleep(1_000);
          expect([await mover.get('count'), seen]).to.deep.equal([total, total]);
          const reloaded = await sim.reload(mover);
          expect(reloaded.position, 'the new position is stored').to.equal(mover.position);
        }));
    }
  }

  it('takes over the replicas of the range that it moves into', () =>
    withRings({ ...WORLD, count: 8, join: SPREAD }, async (rings, sim) => {
      const [mover] = rings;
      await mover.put('key', 1);
      const { position } = (await mover.replicas('key'))[0]!;
      const owners = async () => (await mover.replicas('key')).map(({ owner }) => owner?.peer);
      const before = await owners();
      const other = rings.find(({ id }) => !before.includes(id))!;
      // A cell belongs to the peer at or after its last identifier.
      const cellWidth = SPACE / (4 * 16);
      await other.relocate(position - (position % cellWidth) + cellWidth - 1);
      await sim.sleep(15_000);
      expect(await owners()).to.include(other.id);
      expect(await other.get('key')).to.equal(1);
    }));

  it('keeps the position if the new one is invalid or taken, or a request is in progress', () =>
    withRings({ ...WORLD, count: 2 }, async ([a, b], sim) => {
      const { position } = a;
      expect(await codeOf(a.relocate(-1))).to.equal('invalid-argument');
      expect(await codeOf(a.relocate(0.5))).to.equal('invalid-argument');
      expect(await codeOf(a.relocate(b.position))).to.equal('conflict');
      b.handle(() => sim.sleep(4_000).then(() => 'done'));
      const request = a.request(b.id, null);
      const moves = [codeOf(a.relocate(7)), codeOf(a.relocate(8))];
      await sim.sleep(500);
      await a.put('held back', 1);
      expect(await Promise.all(moves)).to.deep.equal(['busy', 'busy']);
      expect([await request, a.position]).to.deep.equal(['done', position]);
    }));
});

describe('Tabring.limit', () => {
  it('holds a flood to its budget, and charges neither relays nor writes', () =>
    withRings({ ...WORLD, count: 6 }, async ([flooder, ...others], sim) => {
      const heard = new Map<Tabring, number>();
      for (const ring of others) {
        ring.limit(flooder.id, { messagesPerSecond: 10 });
        ring.on('broadcast', () => heard.set(ring, (heard.get(ring) ?? 0) + 1));
      }
      for (let i = 0; i < 200; i++) {
        void codeOf(flooder.broadcast(i, { timeoutMs: 200 }));
        await sim.sleep(10);
      }
      await flooder.put('key', 1);
      for (const ring of others) {
        expect(heard.get(ring)).to.be.within(10, 32);
        expect(ring.metrics().senders.map(({ peer }) => peer)).to.deep.equal([flooder.id]);
      }
      expect(others.some(ring => ring.metrics().senders[0]!.dropped > 100)).to.equal(true);
    }));

  it('cuts a peer off, also after a restart, until the limit is removed', () =>
    withRings({ ...WORLD, count: 2 }, async ([a, b], sim) => {
      let runCount = 0;
      a.handle(() => ++runCount);
      a.limit(b.id, { bytesPerSecond: 0 });
      await a.relocate(7);
      const request = b.request(a.id, null);
      await sim.sleep(3_000);
      expect(runCount).to.equal(0);
      a.limit(b.id, null);
      expect(await request).to.equal(1);
      for (const wrong of [undefined, {}, { perSecond: 1 }, { messagesPerSecond: NaN }]) {
        expect(() => a.limit(b.id, wrong as never)).to.throw(TabringError, /must be/);
      }
    }));
});

describe('an overloaded tab', () => {
  it('refuses requests with busy from an interceptor, but not from a handler that has run', () =>
    withRings({ ...WORLD, count: 2 }, async ([a, b]) => {
      const refuse = (): never => {
        throw new TabringError('busy', 'overloaded');
      };
      a.handle(refuse);
      expect(await codeOf(b.request(a.id, null))).to.equal('handler-failed');
      a.intercept({ request: refuse });
      expect(await codeOf(b.request(a.id, null))).to.equal('busy');
    }));

  // Ten calls are too few to average random latencies.
  const network = { latency: { type: 'uniform', minMs: 10, maxMs: 10 } } as const;
  it('slows only background calls by backgroundShare', () =>
    withRings({ ...WORLD, count: 2, network }, async ([a], sim) => {
      const timeOf = async (priority: 'normal' | 'background'): Promise<number> => {
        const startMs = sim.nowMs;
        for (let i = 0; i < 10; i++) await a.put('key', i, { priority });
        return sim.nowMs - startMs;
      };
      const fullMs = await timeOf('background');
      a.configure({ backgroundShare: 0.25 });
      expect((await timeOf('background')) / fullMs).to.be.within(3, 5);
      expect((await timeOf('normal')) / fullMs).to.be.below(1.5);
      a.configure({ backgroundShare: 0 });
      expect(await timeOf('background')).to.be.within(5_000, 15_000);
    }));
});
