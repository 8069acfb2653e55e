import { expect } from 'chai';
import { LIMITS, type Limits } from '../../../src/services/access/gateway/limits.ts';
import { codeOf } from '../../support/errors.ts';
import { Club, text, type Guest, type Post } from './club.ts';
import { BROWSER, queryOf, RawClient } from './raw-client.ts';

/** Runs a test beside an ordinary client, which must be served afterwards over the same link. */
function beside(
  limits: Partial<Limits>,
  test: (club: Club, post: Post, other: Guest) => Promise<void>,
): Promise<void> {
  const run = async (club: Club, post: Post): Promise<void> => {
    const other = await club.admit('writer');
    other.client.on('statuschange', () => club.reported.push(other.client.error));
    await test(club, post, other);
    const startMs = club.sim.nowMs;
    await other.db.comments.insert(text('other', other.id));
    expect(await other.db.comments.get('other')).to.include({ who: other.id });
    expect(club.sim.nowMs - startMs, 'virtual ms').to.be.below(250);
  };
  return Club.run(run, { parts: { limits: { ...LIMITS, ...limits } } });
}

const COUNT = { type: 'count', collection: 'comments', query: queryOf({}) };
const listOf = (collection: string, size: number) => ({
  type: 'query',
  collection,
  query: queryOf({}),
  size,
});
const tally = (results: readonly { code: string }[], code: string): number =>
  results.filter(each => each.code === code).length;

describe('the budgets of a gateway, against raw frames', () => {
  it('limit unproved links in number, time and size', () =>
    beside({}, async (club, post) => {
      const keys = await club.newKeys();
      const large = new RawClient(club, post, keys);
      large.channel.send(new Uint8Array(4_097));
      expect(await large.bye()).to.equal('closed');
      const idle = Array.from({ length: 101 }, () => new RawClient(club, post, keys));
      expect(await idle.at(-1)?.bye()).to.equal('busy');
      await club.sim.sleep(9_000);
      expect(idle.filter(({ isClosed }) => isClosed)).to.have.length(1);
      await club.sim.sleep(1_100);
      expect(idle.every(({ isClosed }) => isClosed)).to.equal(true);
    }));

  it('limit links, and give visitors at most three quarters of them', () =>
    beside({ links: { ...LIMITS.links, websocket: 8 } }, async (club, post, { keys }) => {
      const welcomes = [];
      for (const as of [
        'visitor',
        'visitor',
        'visitor',
        'visitor',
        'visitor',
        'visitor',
        'visitor',
        keys,
        keys,
      ] as const) {
        welcomes.push((await RawClient.open(club, post, as)).welcome !== undefined);
      }
      expect(welcomes).to.deep.equal([true, true, true, true, true, true, false, true, false]);
    }));

  it('limit the reads of each link, which then block neither its writes nor another link', () =>
    beside({ callsPerSecond: 10, subscriptions: 2 }, async (club, post) => {
      const laptop = await RawClient.open(club, post, 'writer');
      const phone = await RawClient.open(club, post, laptop.keys);
      await Promise.all([1, 2].map(size => laptop.subscribe(listOf('comments', size))));
      await club.sim.sleep(3_000);
      const [written, copy, other, ...results] = (
        await Promise.all([
          ...Array.from({ length: 30 }, () => laptop.call(COUNT)),
          phone.call(COUNT),
          laptop.subscribe({ type: 'copy', collection: 'comments' }),
          laptop.call(laptop.batch('comments', 'insert', text('a', laptop.id))),
        ])
      ).toReversed();
      expect([written?.code, copy?.code, other?.code]).to.deep.equal(['ok', 'ok', 'ok']);
      expect([tally(results, 'ok'), tally(results, 'busy')]).to.deep.equal([20, 10]);
      expect(laptop.received).to.contain('at most 10 calls a second');
    }));

  it('count equal live queries once, and denied ones not, among those of all visitors', () =>
    beside(
      { visitors: { ...LIMITS.visitors, queries: 2, subscriptions: 6 } },
      async (club, post) => {
        const [ann, bob] = [
          await RawClient.open(club, post, 'visitor'),
          await RawClient.open(club, post, 'visitor'),
        ];
        const codes = [];
        for (const [raw, topic] of [
          [ann, listOf('bookings', 1)],
          [ann, listOf('comments', 1)],
          [ann, listOf('comments', 2)],
          [bob, listOf('comments', 3)],
          [bob, listOf('bookings', 2)],
          [bob, listOf('comments', 1)],
          [bob, listOf('comments', 2)],
          [bob, listOf('comments', 2)],
        ] as const) {
          codes.push((await raw.subscribe(topic)).code);
        }
        expect(codes.join()).to.equal('denied,ok,ok,busy,denied,ok,ok,busy');
        expect(bob.received).to.match(/at most 2 different live queries[^]*at most 6 live queries/);
        await ann.accept(await post.gateway.invite({ level: 'reader' }));
        expect((await ann.subscribe(listOf('comments', 3))).code).to.equal('ok');
        expect((await bob.subscribe(listOf('comments', 2))).code, 'in the place of ann').to.equal(
          'ok',
        );
      },
    ));

  it("let no visitor's read hold up an admission, or the reads of people", () =>
    beside({ visitors: { ...LIMITS.visitors, readsAtOnce: 0 } }, async (club, post) => {
      const raw = await RawClient.open(club, post, 'visitor');
      raw.send({ type: 'call', id: 1_000, call: COUNT });
      expect((await raw.read('bookings')).code).to.equal('denied');
      expect(await raw.accept(await post.gateway.invite({ level: 'reader' }))).to.equal('ok');
      expect((await raw.call(COUNT)).code).to.equal('ok');
      expect(raw.frames.filter(frame => 'id' in frame && frame.id === 1_000)).to.deep.equal([]);
    }));

  it('space the updates of visitors, and not those of people', () =>
    beside({ visitors: { ...LIMITS.visitors, updatesPerSecond: 1 } }, async (club, post, other) => {
      const seen = [await club.connect(), other].map(({ db }) => {
        const lengths: number[] = [];
        db.comments.where({}).observe(rows => lengths.push(rows.length));
        return lengths;
      });
      for (let count = 0; count < 20; count++) {
        await club.sim.sleep(200);
        await post.db.comments.insert(text(`${count}`, 'peer'));
      }
      await club.until(() => seen.every(lengths => lengths.at(-1) === 20));
      expect(seen[0]?.length).to.be.below(10);
      expect(seen[1]).to.have.length(21);
    }));

  it('give a gallery all its live rows', () =>
    beside({}, async club => {
      const { db } = await club.admit('reader');
      let count = 0;
      for (let id = 0; id < 500; id++) db.photos.where({ id: `${id}` }).observe(() => (count += 1));
      await club.until(() => count === 500);
    }));

  it('let a client that keeps the protocol wait for its budget', () =>
    beside({ callsPerSecond: 50 }, async club => {
      const { db } = await club.admit('reader');
      expect(
        await Promise.all(Array.from({ length: 200 }, () => db.comments.get('a'))),
      ).to.have.length(200);
    }));

  it('limit bytes, and close the link for a flood or a frame that is too large', () =>
    beside({}, async (club, post) => {
      const raw = await RawClient.open(club, post, 'reader');
      const padded = { ...COUNT, padding: new Uint8Array(1_500_000) };
      const results = await Promise.all([1, 2, 3].map(() => raw.call(padded)));
      expect(results.map(({ code }) => code)).to.deep.equal(['ok', 'ok', 'busy']);
      await Promise.all(Array.from({ length: 12 }, () => raw.call(padded)));
      expect(await raw.bye()).to.equal('busy');
      const second = await RawClient.open(club, post, raw.keys);
      second.channel.send(new Uint8Array(LIMITS.frameBytes + 1));
      expect(await second.bye()).to.equal('closed');
    }));

  it('limit live queries and presence', () =>
    beside({ subscriptions: 3 }, async (club, post) => {
      const raw = await RawClient.open(club, post, 'reader');
      const topic = { type: 'presence', name: 'club', member: BROWSER };
      const results = await Promise.all([1, 2, 3, 4].map(() => raw.subscribe(topic)));
      expect([tally(results, 'ok'), tally(results, 'busy')]).to.deep.equal([3, 1]);
      raw.send({ type: 'present', id: 2, state: 'x'.repeat(1_024), pointer: null });
      expect(await raw.bye()).to.equal('invalid-argument');
      expect((await (await RawClient.open(club, post, raw.keys)).subscribe(topic)).code).to.equal(
        'ok',
      );
    }));

  it('limit the rows and bytes of a query and of a copy', () =>
    beside({ rowCount: 3, rowBytes: 600, copyRowCount: 3, copyBytes: 600 }, async (club, post) => {
      const raw = await RawClient.open(club, post, 'reader');
      for (const id of 'abcd') await post.db.comments.insert(text(id, 'peer'));
      await post.db.notes.insert(text('a', raw.id, { text: 'x'.repeat(600) }));
      for (const collection of ['comments', 'notes']) {
        expect((await raw.read(collection)).code).to.equal('too-large');
        expect((await raw.subscribe({ type: 'copy', collection })).code).to.equal('too-large');
        expect(
          (await raw.subscribe({ type: 'query', collection, query: queryOf({}), size: 9 })).code,
        ).to.equal('too-large');
      }
      expect((await raw.read('comments', {}, { size: 3 })).items).to.have.length(3);
    }));

  it('close the link of a client that does not read, or is silent', () =>
    beside({}, async (club, post) => {
      const [full, silent] = [
        await RawClient.open(club, post, 'reader'),
        await RawClient.open(club, post, 'reader'),
      ];
      silent.answersPings = false;
      full.channel.other.unsentBytes = 8 * 2 ** 20 + 1;
      await club.sim.sleep(4_000);
      expect([full.isClosed, silent.isClosed]).to.deep.equal([true, false]);
      expect([await full.bye(), await silent.bye()]).to.deep.equal(['closed', 'closed']);
    }));

  it('limit the devices and the open invitations of a person', () =>
    beside({}, async (club, post) => {
      const { client, id } = await club.admit('reader');
      const invitation = await client.people.invite({ person: id, uses: 20 });
      const codes = [];
      while (codes.length < 10) {
        codes.push(await (await RawClient.open(club, post, 'visitor')).accept(invitation));
      }
      expect(codes.slice(-2)).to.deep.equal(['ok', 'too-large']);
      for (let count = 1; count < 20; count++) await client.people.invite({ person: id });
      expect(await codeOf(client.people.invite({ person: id }))).to.equal('too-large');
    }));
});
