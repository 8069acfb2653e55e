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

  it('limit links, and give visitors at most half of them', () =>
    beside({ links: { ...LIMITS.links, websocket: 4 } }, async (club, post, { keys }) => {
      const welcomes = [];
      for (const as of ['visitor', 'visitor', 'visitor', keys, keys] as const) {
        welcomes.push((await RawClient.open(club, post, as)).welcome !== undefined);
      }
      expect(welcomes).to.deep.equal([true, true, false, true, false]);
    }));

  it('limit the calls of a person across links, and of all visitors together', () =>
    beside({}, async (club, post) => {
      const ann = await RawClient.open(club, post, 'reader');
      const pairs = [
        [ann, await RawClient.open(club, post, ann.keys)],
        [await RawClient.open(club, post, 'visitor'), await RawClient.open(club, post, 'visitor')],
      ];
      await club.sim.sleep(3_000);
      for (const pair of pairs) {
        const results = await Promise.all(
          pair.flatMap(raw => Array.from({ length: 70 }, () => raw.call(COUNT))),
        );
        expect([tally(results, 'ok'), tally(results, 'busy')]).to.deep.equal([100, 40]);
      }
    }));

  it('let a client that keeps the protocol wait for its budget', () =>
    beside({}, async club => {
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
    beside({ rowCount: 3, rowBytes: 600 }, async (club, post) => {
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
