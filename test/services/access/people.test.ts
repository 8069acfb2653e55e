import { expect } from 'chai';
import { codeOf } from '../../support/errors.ts';
import { Club, text } from './club.ts';
import { BROWSER, RawClient } from './raw-client.ts';

const INVITE = { type: 'invite', level: null, person: null, label: '', uses: 1, expiresInMs: null };
const invite = async (raw: RawClient, terms: object) =>
  (await raw.call({ ...INVITE, ...terms })).value as { id: string; secret: string };

describe('invitations, against raw frames', () => {
  it('admit no more devices than their uses, also at two gateways at once', () =>
    Club.run(async (club, first) => {
      const posts = [first, await club.serve(await club.join())];
      const raws = await Promise.all(
        [...posts, ...posts].map(post => RawClient.open(club, post, 'visitor')),
      );
      const invitation = await first.gateway.invite({ level: 'writer', uses: 2 });
      const codes = await Promise.all(raws.map(raw => raw.accept(invitation)));
      expect(codes.toSorted()).to.deep.equal([
        'invalid-invitation',
        'invalid-invitation',
        'ok',
        'ok',
      ]);
      const admitted = raws[codes.indexOf('ok')] as RawClient;
      expect(await admitted.accept(invitation), 'repeated').to.equal('ok');
      expect(await admitted.accept(await first.gateway.invite({ level: 'admin' }))).to.equal(
        'already-admitted',
      );
      expect((await first.gateway.people.list()).map(({ level }) => level)).to.deep.equal([
        'writer',
        'writer',
      ]);
    }));

  it('admit nobody after expiry, revocation, or the loss of the right to invite', () =>
    Club.run(async (club, post) => {
      const { people } = post.gateway;
      const raw = await RawClient.open(club, post, 'visitor');
      const losses: Record<string, (admin: RawClient, id: string) => Promise<unknown>> = {
        expired: () => club.sim.sleep(5_000),
        revoked: (_, id) => people.revoke(id),
        demoted: ({ id }) => people.setLevel(id, 'writer').then(() => people.setLevel(id, 'admin')),
        removed: ({ id }) => people.remove(id),
        device: async ({ id }) =>
          people.removeDevice(
            (await people.list()).find(one => one.id === id)?.devices[0]?.id ?? '',
          ),
      };
      for (const [name, lose] of Object.entries(losses)) {
        const admin = await RawClient.open(club, post, 'admin');
        // More than one transaction deletes, so that `accept` has to refuse some by itself.
        const all = [];
        const count = name === 'expired' || name === 'revoked' ? 1 : 52;
        while (all.length < count) {
          all.push(
            await invite(admin, { level: 'admin', expiresInMs: name === 'expired' ? 4_000 : null }),
          );
        }
        const last = all.reduce((a, b) => (a.id > b.id ? a : b));
        await lose(admin, last.id);
        expect(await raw.accept(last), name).to.equal('invalid-invitation');
      }
      expect(await raw.accept({ secret: '0'.repeat(64) })).to.equal('invalid-invitation');
    }));

  it('let other people than admins manage only their own devices', () =>
    Club.run(async (club, post) => {
      const other = await club.admit('admin');
      const foreign = await post.gateway.invite({ level: 'admin' });
      const raw = await RawClient.open(club, post, 'writer');
      const calls = [
        { type: 'setLevel', id: raw.id, level: 'admin' },
        { ...INVITE, level: 'reader' },
        { ...INVITE, person: other.id },
        { type: 'remove', id: other.id },
        { type: 'removeDevice', id: other.client.device },
        { type: 'revoke', id: foreign.id },
      ];
      for (const call of calls) {
        expect((await raw.call(call)).code, JSON.stringify(call)).to.equal('denied');
      }
      expect((await raw.call({ ...INVITE, person: raw.id, level: 'admin' })).code).to.equal(
        'invalid-argument',
      );
      expect((await raw.call({ type: 'invitations' })).items).to.deep.equal([]);
      const phone = await club.connect();
      expect(
        await phone.client.accept(await invite(raw, { person: raw.id, label: 'phone' })),
      ).to.include({ id: raw.id, level: 'writer' });
      const [self, ...others] = await phone.client.people.list();
      expect([self?.devices.map(({ label }) => label), others]).to.deep.equal([['', 'phone'], []]);
      expect((await raw.call({ type: 'removeDevice', id: phone.client.device })).code).to.equal(
        'ok',
      );
      expect(await codeOf(phone.db.comments.insert(text('a', raw.id)))).to.equal('denied');
      expect(await raw.write('comments', 'insert', text('a', raw.id))).to.equal('committed');
    }));

  it('end with a removal, after which the device gets only its verdicts', () =>
    Club.run(async (club, post) => {
      const [raw, friend] = [
        await RawClient.open(club, post, 'visitor'),
        await RawClient.open(club, post, 'visitor'),
      ];
      const invitation = await post.gateway.invite({ level: 'writer', uses: 5 });
      await raw.accept(invitation);
      const recovery = await post.gateway.invite({ person: raw.id, expiresInMs: null });
      const batch = raw.batch('comments', 'insert', text('a', raw.id));
      await raw.decide(batch);
      await post.gateway.people.remove(raw.id);
      await post.gateway.people.remove(raw.id);
      expect([await friend.accept(invitation), await friend.accept(recovery)]).to.deep.equal([
        'invalid-invitation',
        'invalid-invitation',
      ]);
      expect(await raw.accept(invitation)).to.equal('already-admitted');
      expect([
        await raw.decide(batch),
        await raw.write('comments', 'delete', { id: 'a' }),
      ]).to.deep.equal(['committed', 'denied']);
      expect((await raw.call({ type: 'receipts', browser: BROWSER })).items).to.have.length(1);
      expect([(await raw.read('bookings')).code, (await raw.read('comments')).code]).to.deep.equal([
        'denied',
        'ok',
      ]);
      expect([
        await post.gateway.people.list(),
        await post.gateway.people.invitations(),
      ]).to.deep.equal([[], []]);
    }));
});
