import { expect } from 'chai';
import { allow } from '../../../src/services/access/gateway/index.ts';
import { outbox, RowsSource } from '../../../src/services/collections/index.ts';
import { codeOf } from '../../support/errors.ts';
import { Club, text, wish, type Guest, type Post } from './club.ts';
import { Device } from './copies/device.ts';

async function join(club: Club, invitation: { readonly secret: string }): Promise<Guest> {
  const guest = await club.connect();
  await guest.client.accept(invitation);
  return guest;
}

async function tryLink(club: Club, invitation: { readonly secret: string }): Promise<unknown> {
  return join(club, invitation).then(
    ({ client }) => client.user.level,
    (error: { code: string }) => error.code,
  );
}

const signOut = ({ client }: Guest): Promise<void> => client.people.removeDevice(client.device);

describe('accept', () => {
  it('lets the next read use the new rights, also that of an offline collection', () =>
    Club.run(async (club, post) => {
      await post.db.club.book(wish('a', 1, 2)).committed;
      const { client, db } = await club.connect({ offline: true });
      expect(await codeOf(db.bookings.where({}).all())).to.equal('denied');
      await club.sim.sleep(3_000);
      await client.accept(await post.gateway.invite({ level: 'reader' }));
      expect(await db.bookings.where({}).all()).to.have.length(1);
    }));

  it("keeps the person's name beside the label", () =>
    Club.run(async (club, { gateway }) => {
      const invitation = await gateway.invite({ level: 'reader', label: 'Class 5', uses: 2 });
      const { client } = await club.connect();
      for (const name of [5, 'x'.repeat(201), '\ud800']) {
        const refused = client.accept(invitation, { name: name as string });
        expect(await codeOf(refused)).to.equal('invalid-argument');
      }
      const { id } = await client.accept(invitation, { name: 'Zoë <b>' });
      await join(club, await client.people.invite({ person: id ?? '' }));
      await join(club, invitation);
      const people = await gateway.people.list();
      expect(people.map(({ name, label }) => `${name}, ${label}`)).to.have.members([
        'Zoë <b>, Class 5',
        ', Class 5',
      ]);
    }));
});

describe('signing out', () => {
  it('voids neither a shared invitation, nor a recovery link, nor what an admin has issued', () =>
    Club.run(async club => {
      const teacher = await club.admit('admin');
      const shared = await teacher.client.people.invite({ level: 'reader', uses: 30 });
      const pupil = await join(club, shared);
      const recovery = await pupil.client.people.invite({ person: pupil.id, uses: 5 });
      await signOut(teacher);
      await signOut(pupil);
      await signOut(await join(club, recovery));
      expect([await tryLink(club, shared), (await join(club, recovery)).id]).to.deep.equal([
        'reader',
        pupil.id,
      ]);
    }));

  it("keeps an admin's invitations only while that person is an admin", () =>
    Club.run(async (club, { gateway }) => {
      const admin = await club.admit('admin');
      const invitation = await admin.client.people.invite({ level: 'admin' });
      await signOut(admin);
      await gateway.people.setLevel(admin.id, 'writer');
      expect(await tryLink(club, invitation)).to.equal('invalid-invitation');
    }));

  it("differs from the removal of a lost device, which voids that device's own links", () =>
    Club.run(async (club, { gateway }) => {
      const shared = await gateway.invite({ level: 'reader', uses: 30 });
      const laptop = await join(club, shared);
      const issued = await laptop.client.people.invite({ person: laptop.id, uses: 5 });
      const phone = await join(club, issued);
      const used = await phone.client.people.invite({ person: laptop.id, uses: 5 });
      const tablet = await join(club, used);
      await signOut(laptop);
      for (const { client } of [laptop, tablet]) {
        await phone.client.people.removeDevice(client.device);
      }
      expect([
        await tryLink(club, issued),
        await tryLink(club, used),
        await tryLink(club, shared),
      ]).to.deep.equal(['invalid-invitation', 'invalid-invitation', 'reader']);
    }));
});

describe('a call about people whose answer is lost', () => {
  /** Runs `meanwhile` between the call's commit and its repetition on a new link. */
  async function repeated<T>(
    [club, { door }]: [Club, Post],
    call: () => Promise<T>,
    meanwhile = async (): Promise<void> => {},
  ): Promise<T> {
    await club.sim.sleep(1_000); // The link is idle by then.
    const result = call();
    await club.sim.sleep(club.delayMs + 1);
    door.isDown = true;
    await club.sim.sleep(1_000);
    await meanwhile();
    await club.sim.sleep(10_000);
    door.isDown = false;
    return result;
  }
  const patient = { timeoutMs: 60_000 };

  it('undoes no later change of level, makes one invitation, and signs out', () =>
    Club.run(async (club, post) => {
      const { people } = post.gateway;
      const [{ client }, bob] = [await club.admit('admin'), await club.admit('reader')];
      const level = async () => (await people.list()).find(({ id }) => id === bob.id)?.level;
      await repeated(
        [club, post],
        () => client.people.setLevel(bob.id, 'admin', patient),
        async () => {
          expect(await level()).to.equal('admin');
          await people.setLevel(bob.id, 'reader');
        },
      );
      expect(await level()).to.equal('reader');

      const invite = () => client.people.invite({ level: 'writer', ...patient });
      const isOne = async () => void expect(await people.invitations()).to.have.length(1);
      const invitation = await repeated([club, post], invite, isOne);
      await isOne();
      expect(await tryLink(club, invitation)).to.equal('writer');

      await repeated([club, post], () => client.people.removeDevice(client.device, patient));
      expect(client.user.isRemoved).to.equal(true);
    }));
});

describe('a list whose user loses a right and regains it', () => {
  for (const offline of [false, true]) {
    it(`drops its rows, and gets them again${offline ? ', with a copy' : ''}`, () =>
      Club.run(
        async (club, post) => {
          await post.db.comments.insert(text('a', 'peer'));
          const { db, id } = await club.admit('writer', { offline });
          const [query, told] = [db.comments.where({}), [] as unknown[]];
          const source = new RowsSource(query);
          source.listen(() => {});
          query.observe(rows => told.push(rows.length), { onError: () => told.push('error') });
          const counts: number[] = [];
          for (const level of ['writer', 'reader', 'writer'] as const) {
            await post.gateway.people.setLevel(id, level);
            await club.sim.sleep(5_000);
            counts.push(source.state.rows.length);
          }
          expect([counts, told.slice(-2)]).to.deep.equal([
            [1, 0, 1],
            ['error', 1],
          ]);
        },
        { rules: db => [allow(db.comments, { read: 'writer' })] },
      ));
  }
});

describe('forget', () => {
  it('also returns an edit that was rejected before the call', () =>
    Club.run(async club => {
      const { db, client } = await club.admit('reader', { offline: true });
      await db.comments.insert(text('a', 'another'));
      await outbox(client).flush();
      expect(await codeOf(client.forget())).to.equal('unsent');
      expect((await client.forget({ force: true })).map(({ name }) => name)).to.deep.equal([
        'comments.insert',
      ]);
    }));

  it('sends the pending edits first, also just after the gateway has come back', () =>
    Club.run(async (club, post) => {
      const { db, id, client } = await club.admit('writer', { offline: true });
      await outbox(client).flush();
      post.door.isDown = true;
      await club.sim.sleep(60_000);
      await db.comments.insert(text('a', id));
      post.door.isDown = false;
      expect(await client.forget()).to.deep.equal([]);
      expect([client.status, await post.db.comments.get('a')]).to.deep.equal([
        'closed',
        text('a', id),
      ]);
    }));

  it('resolves to the edits that it discards, or refuses without force', () =>
    Club.run(async (club, post) => {
      const { db, id, client } = await club.admit('writer', { offline: true });
      await outbox(client).flush();
      post.door.isDown = true;
      await db.comments.insert(text('a', id));
      expect(await codeOf(client.forget())).to.equal('unsent');
      expect(client.status).not.to.equal('closed');
      const discarded = await client.forget({ force: true, timeoutMs: 1_000 });
      expect(discarded.map(({ name, args }) => [name, args])).to.deep.equal([
        ['comments.insert', text('a', id)],
      ]);
      expect(client.status).to.equal('closed');
    }));

  it('refuses after close too, while edits are stored', () =>
    Club.run(async (club, post) => {
      const device = await Device.admit(club, post, 'writer');
      await device.load();
      const { db, id, client } = device;
      await outbox(client).flush();
      post.door.isDown = true;
      await db.comments.insert(text('a', id));
      await client.close();
      expect(await codeOf(client.forget())).to.equal('unsent');
    }));

  it('counts an edit that the gateway refuses meanwhile as discarded', () =>
    Club.run(async club => {
      const { db, id, client } = await club.admit('reader', { offline: true });
      await db.comments.insert(text('a', id));
      expect((await client.forget({ force: true })).map(({ name }) => name)).to.deep.equal([
        'comments.insert',
      ]);
    }));
});
