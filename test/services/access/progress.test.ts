import { expect } from 'chai';
import * as v from 'valibot';
import type { Transaction } from '../../../src/index.ts';
import { asService } from '../../../src/kit/transactions.ts';
import { Deferred } from '../../../src/kit/waiting.ts';
import { Authority } from '../../../src/services/access/gateway/authority.ts';
import { allow } from '../../../src/services/access/gateway/index.ts';
import { actions, outbox, type PartitionStore } from '../../../src/services/collections/index.ts';
import { commitBatch } from '../../../src/services/collections/remote/gateway-side.ts';
import { Club, text, type Post } from './club.ts';
import { RawClient } from './raw-client.ts';

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);

/** Serves an action that takes `forMs`. `runs` lists the arguments of all its runs at the gateway. */
async function serveSlowAction(club: Club, forMs: number) {
  const runs: number[] = [];
  const define = (store: PartitionStore, work?: (number: number) => Promise<void>) =>
    actions(store, 'slow', { work: (_tx, number: number) => work?.(number) }).work;
  const ring = await club.join();
  const work = define(ring, number => (runs.push(number), club.sim.sleep(forMs)));
  const post = await club.serve(ring, {
    rules: () => [allow(work, { call: 'writer', accepts: v.number() })],
  });
  const { client } = await club.admit('writer', { via: [post] });
  await club.sim.sleep(10_000);
  return { runs, own: work, remote: define(client) };
}

describe('an admission', () => {
  it("does not make another person's write run again", () =>
    Club.run(async club => {
      const { runs, remote } = await serveSlowAction(club, 2_000);
      const { committed } = remote(1);
      await club.until(() => runs.length === 1);
      await club.admit('reader');
      await committed;
      expect(runs).to.deep.equal([1]);
    }));

  it('holds at once for the other links of the device, also at another gateway', () =>
    Club.run(async (club, first) => {
      const second = await club.serve(await club.join());
      const here = await RawClient.open(club, first, 'visitor');
      const there = await RawClient.open(club, second, here.keys);
      expect((await there.read('bookings')).code).to.equal('denied');
      await here.accept(await first.gateway.invite({ level: 'reader' }));
      expect([(await there.read('bookings')).code, there.id]).to.deep.equal(['ok', here.id]);
    }));
});

describe('a batch', () => {
  for (const who of ['own', 'remote'] as const) {
    it(`of slow actions ends early, so that none runs in vain (${who} outbox)`, () =>
      Club.run(async club => {
        const { runs, ...works } = await serveSlowAction(club, 8_000);
        await Promise.all(numbers(6).map(number => works[who](number).committed));
        // The caller's page runs each action on its local rows, too.
        expect(runs).to.have.length(who === 'own' ? 12 : 6);
      }));
  }

  it('shrinks while it conflicts', () =>
    Club.run(async (club, { ring }) => {
      const rival = await club.join();
      let count = 0;
      const taken = numbers(20).map(() => new Deferred<void>());
      const puts = taken.map(({ reached }, at) =>
        reached.then(() => asService(rival).transaction(tx => tx.put(`key ${at}`, 1))),
      );
      const all = numbers(16).map(number => ({ writer: 'a', number, position: number, atMs: 0 }));
      const { results } = await commitBatch(
        { browser: 'b', doubted: 0, lineage: 'l', failure: null, actions: all },
        {
          store: ring,
          signal: new AbortController().signal,
          receipts: { name: 'receipts' },
          begin: async () => {},
          admits: () => true,
          failureOf: error => expect.fail(String(error)),
          // No turn helps against a rival that takes a new key in each attempt.
          async run(tx: Transaction, { number }) {
            if (number !== 3) return number;
            await tx.get(`key ${count}`);
            taken[count]?.reach();
            await puts[count++];
            return number;
          },
        },
      );
      expect(results).to.deep.equal([1, 2]);
    }));

  it('shrinks until it passes a line that breaks every few seconds', () =>
    Club.run(async (club, post) => {
      const dial = async () => {
        const channel = club.dial(post);
        void club.sim.sleep(3_000).then(() => (channel.isMute = () => true));
        return channel;
      };
      club.bytesPerMs = 20;
      const { db, id, client } = await club.admit('writer', {
        dialer: async () => ({ dial, close: () => {} }),
      });
      const long = { text: 'x'.repeat(30_000) };
      void Promise.all(numbers(8).map(at => db.comments.insert(text(`${at}`, id, long))));
      await outbox(client).flush({ timeoutMs: 600_000 });
      expect(await post.db.comments.where({}).count()).to.equal(8);
    }));

  it('keeps the size of its batches while each of them has to wait', () =>
    Club.run(async (club, post) => {
      club.delayMs = 1_600;
      const { db, id, client } = await club.admit('writer');
      const counts = new Set<number>();
      post.db.comments.where({}).observe(rows => counts.add(rows.length), { size: 100 });
      void Promise.all(numbers(48).map(at => db.comments.insert(text(`${at}`, id))));
      await outbox(client).flush({ timeoutMs: 600_000 });
      expect([...counts])
        .to.include(48)
        .and.to.have.length.below(10);
    }));
});

describe('a denied call', () => {
  let transactionCount = 0;
  class Counting extends Authority {
    override rootIn(...values: Parameters<Authority['rootIn']>) {
      transactionCount += 1;
      return super.rootIn(...values);
    }
  }

  it('begins no transaction', () =>
    Club.run(
      async (club, post: Post) => {
        const visitor = await RawClient.open(club, post, 'visitor');
        const reader = await RawClient.open(club, post, 'reader');
        const secret = (await post.gateway.invite({ level: 'admin' })).secret;
        transactionCount = 0;
        expect([
          await visitor.write('comments', 'insert', text('a', '')),
          (await visitor.call({ type: 'list' })).code,
          (await reader.call({ type: 'remove', id: '0'.repeat(32) })).code,
          await visitor.accept({ secret: '0'.repeat(64) }),
          await reader.accept({ secret }),
          transactionCount,
        ]).to.deep.equal([
          'denied',
          'denied',
          'denied',
          'invalid-invitation',
          'already-admitted',
          0,
        ]);
      },
      { parts: { Authority: Counting } },
    ));
});
