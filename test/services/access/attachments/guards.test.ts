import { expect } from 'chai';
import { sharedTime } from '../../../../src/kit/time/index.ts';
import { outbox } from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { usedBytes } from '../../collections/attachments/pin-faults.ts';
import { Club, type Guest } from '../club.ts';
import { RawClient } from '../raw-client.ts';
import {
  ARCHIVE,
  blobOf,
  bytesOf,
  openArchive,
  PIECE_BYTES,
  rawUpload,
  wireOf,
  withArchive,
} from './archive.ts';

const DAY_MS = 86_400_000;
const SECRET = bytesOf(PIECE_BYTES + 100);
const { file, manifest, pieces } = wireOf(SECRET);
const download = (collection: string, row: string, more: object = {}) => ({
  ...{ type: 'download', collection, row, field: 'file', file: file.id, from: 0, to: 100 },
  ...more,
});

describe('the hash of a foreign file', () => {
  it('is no permission to attach or to read it', () =>
    withArchive(async (club, post) => {
      const [ann, eve] = [
        await RawClient.open(club, post, 'writer'),
        await RawClient.open(club, post, 'writer'),
      ];
      expect(await rawUpload(ann, SECRET)).to.equal('ok');
      const attach = async (named = file): Promise<string[]> => [
        await eve.write('own', 'put', { id: 'e', who: eve.id, file: named }),
        await eve.write('clerk', 'file', { id: 'e', file: named }),
      ];
      const denied = ['denied', 'denied'];
      expect(await attach()).to.deep.equal(denied);
      expect(await ann.write('own', 'insert', { id: 'a', who: ann.id, file })).to.equal(
        'committed',
      );
      expect([await attach(), await attach({ id: 'f'.repeat(64), size: 1 })]).to.deep.equal([
        denied,
        denied,
      ]);

      // The gateway has all pieces, and still asks for each of them.
      const piece = (index: number, bytes = pieces[index]) =>
        eve.call({ type: 'uploadPiece', file: file.id, index, bytes });
      const next = async () => (await eve.call({ type: 'upload', manifest })).value;
      expect([await next(), (await piece(1)).code, await next()]).to.deep.equal([0, 'ok', 0]);
      expect([
        (await piece(0, bytesOf(PIECE_BYTES, 2))).code,
        (await piece(2, pieces[1])).code,
      ]).to.deep.equal(['invalid-argument', 'invalid-argument']);
      expect([await next(), await attach()]).to.deep.equal([0, denied]);

      await eve.write('own', 'put', { id: 'e', who: eve.id, title: file.id });
      const reads = [
        download('own', 'a'),
        download('own', 'e'),
        download('own', 'x'),
        download('own', 'e', { field: 'title' }),
        download('other', 'a'),
      ];
      const codes = await Promise.all(reads.map(async call => (await eve.call(call)).code));
      expect(codes).to.deep.equal(['not-found', 'not-found', 'not-found', 'outdated', 'denied']);
      expect(eve.received).not.to.include(Buffer.from(SECRET.slice(0, 50)).toString('latin1'));
      expect((await ann.call(download('own', 'a'))).items).to.deep.equal([SECRET.slice(0, 100)]);
      expect((await ann.call(download('own', 'a', { to: 2 ** 20 + 1 }))).code).to.equal(
        'invalid-argument',
      );
    }));

  it('is enough beside a readable row, also one that the same action deletes', () =>
    withArchive(async (club, post) => {
      const [ann, bob] = [
        await RawClient.open(club, post, 'writer'),
        await RawClient.open(club, post, 'writer'),
      ];
      await rawUpload(ann, SECRET);
      await ann.write('shared', 'insert', { id: 'a', who: ann.id, file });
      expect(await bob.write('own', 'insert', { id: 'b', who: bob.id, file })).to.equal(
        'committed',
      );
      await ann.write('shared', 'delete', { id: 'a' });
      expect(await bob.write('clerk', 'publish', 'b')).to.equal('committed');
      expect(await usedBytes(post.ring)).to.deep.equal({ [bob.id]: file.size });
    }));

  it('is of no use to a visitor, or after a removal', () =>
    withArchive(async (club, post) => {
      const other = await club.serve(await club.join(), ARCHIVE);
      const [ann, visitor] = [
        await RawClient.open(club, post, 'writer'),
        await RawClient.open(club, post, 'visitor'),
      ];
      await rawUpload(ann, SECRET);
      await ann.write('shared', 'insert', { id: 'a', who: ann.id, file });
      expect([
        await rawUpload(visitor, SECRET),
        (await visitor.call(download('shared', 'a'))).code,
      ]).to.deep.equal(['denied', 'denied']);
      // The link's gateway does not hear of the removal by itself.
      const { observe } = post.ring;
      post.ring.observe = () => Object.assign(() => {}, { catchUp: async () => true }) as never;
      const deaf = await club.serve(post.ring, ARCHIVE);
      post.ring.observe = observe;
      const late = await RawClient.open(club, deaf, ann.keys);
      expect((await late.call(download('shared', 'a'))).code).to.equal('ok');
      await other.gateway.people.remove(ann.id);
      expect([
        (await late.call(download('shared', 'a'))).code,
        await rawUpload(late, bytesOf(5)),
      ]).to.deep.equal(['denied', 'denied']);
    }));

  it('cannot be uploaded to a gateway without attachments', () =>
    Club.run(async (club, post) => {
      expect(await rawUpload(await RawClient.open(club, post, 'admin'), SECRET)).to.equal('denied');
    }));
});

describe('the quota of attachments', () => {
  it('admits two of four competing files, at two gateways', () =>
    withArchive(
      async (club, post) => {
        const other = await club.serve(await club.join(), { ...ARCHIVE, fileBytes: 7_000 });
        const first = await RawClient.open(club, post, 'writer');
        const links = [
          first,
          ...(await Promise.all(
            [other, post, other].map(at => RawClient.open(club, at, first.keys)),
          )),
        ];
        const codes = await Promise.all(links.map((raw, at) => rawUpload(raw, bytesOf(3_000, at))));
        expect(codes.toSorted()).to.deep.equal(['ok', 'ok', 'over-quota', 'over-quota']);
        const [a, b] = codes.flatMap((code, at) =>
          code === 'ok' ? wireOf(bytesOf(3_000, at)).file : [],
        );
        const put = (id: string, named: unknown) =>
          first.write('shared', 'put', { id, who: '', file: named });
        // The room of the second file stays reserved.
        expect([
          await put('a', a),
          await put('copy', a),
          await put('b', b),
          await put('copy', a),
        ]).to.deep.equal(['committed', 'over-quota', 'committed', 'over-quota']);
        expect([await put('a', b), await put('b', null), await put('copy', a)]).to.deep.equal([
          'committed',
          'committed',
          'committed',
        ]);
        expect(await first.write('clerk', 'file', { id: 'c', file: a })).to.equal('over-quota');
        expect(await usedBytes(post.ring)).to.deep.equal({ [first.id]: 6_000 });
      },
      { fileBytes: 7_000 },
    ));

  it('rejects an edit for good, which can be retried when there is room', () =>
    withArchive(
      async (club, post) => {
        const { client, id: who } = await club.admit('writer');
        const [{ shared }, box] = [openArchive(client, true), outbox(client)];
        box.listen(() => {}); // The page shows its rejected edits.
        await shared.insert({ id: 'a', who, file: await client.files.add(blobOf(3_000, 1)) });
        await box.flush();
        await shared.insert({ id: 'b', who, file: await client.files.add(blobOf(3_000, 2)) });
        await shared.update('b', { title: 'later' });
        await box.flush();
        const [refused, dependent] = box.state.rejected;
        expect([refused?.error.code, dependent?.error.code]).to.deep.equal([
          'over-quota',
          'depends-on-rejected',
        ]);
        expect(refused?.error.message).to.include('exceeds the quota of 5000');
        await shared.delete('a');
        await box.flush();
        await box.retry(refused!.id);
        await box.flush();
        expect((await openArchive(post.ring).shared.get('b'))?.title).to.equal('later');
        const admin = await club.admit('admin');
        const large = await admin.client.files.add(blobOf(9_000));
        await openArchive(admin.client).shared.insert({ id: 'c', who, file: large });
      },
      { fileBytes: ({ user }) => (user.level === 'admin' ? Infinity : 5_000) },
    ));

  it('counts what the earlier edits, the edit itself and withdrawn edits set free', () =>
    withArchive(
      async (club, post) => {
        club.bytesPerMs = 100;
        const { client, id: who } = await club.admit('writer');
        const [{ shared }, box] = [openArchive(client, true), outbox(client)];
        box.listen(() => {}); // The page shows its rejected edits.
        const add = (seed: number) => client.files.add(blobOf(600_000, seed));
        const wrong = await add(1);
        await shared.insert({ id: 'wrong', who, file: wrong });
        await club.sim.sleep(3_000);
        await box.cancel(box.state.pending[0]!.id);
        await shared.insert({ id: 'a', who, file: await add(2) });
        await shared.update('a', { file: await add(3) });
        await box.flush();
        const next = await add(4);
        await Promise.all([shared.delete('a'), shared.insert({ id: 'b', who, file: next })]);
        await shared.insert({ id: 'too much', who, file: await add(5) });
        await box.flush();
        expect(box.state.rejected.map(({ error }) => error.code)).to.deep.equal([
          'cancelled',
          'over-quota',
        ]);
        expect(await usedBytes(post.ring)).to.deep.equal({ [who]: 600_000 });
      },
      { fileBytes: 1e6 },
    ));

  it('deletes the file of an upload that is abandoned', () =>
    withArchive(async (club, post) => {
      const raw = await RawClient.open(club, post, 'writer');
      await rawUpload(raw, SECRET);
      const abandon = async (keeps: string[]) =>
        (await raw.call({ type: 'abandonUploads', keeps })).value;
      expect([await abandon([file.id]), await abandon([])]).to.deep.equal([0, 1]);
      expect(await codeOf((await openFiles(post.ring)).status(file.id))).to.equal('gone');
      expect(await raw.write('shared', 'insert', { id: 'a', who: '', file })).to.equal('denied');
    }));

  it('frees a reservation after a day', () =>
    withArchive(
      async (club, post) => {
        const raw = await RawClient.open(club, post, 'writer');
        const begin = async (seed: number) =>
          (await raw.call({ type: 'upload', manifest: wireOf(bytesOf(3_000, seed)).manifest }))
            .code;
        expect([await begin(1), await begin(1), await begin(2)]).to.deep.equal([
          'ok',
          'ok',
          'over-quota',
        ]);
        const time = sharedTime(post.ring);
        const now = time.now.bind(time);
        time.now = () => now() + DAY_MS;
        expect(await begin(2)).to.equal('ok');
      },
      { fileBytes: 5_000 },
    ));

  it('is that of the inviter for a newcomer', () =>
    withArchive(
      async (club, post) => {
        const [ann, guest] = [await club.admit('writer'), await club.connect()];
        const { id: group } = await ann.client.groups.create({ label: 'Choir' });
        await guest.client.accept(await ann.client.groups.invite(group, { level: 'writer' }));
        const attach = async ({ client }: Guest, seed: number): Promise<unknown> => {
          const added = await client.files.add(blobOf(3_000, seed));
          return codeOf(openArchive(client).scores.insert({ id: `${seed}`, group, file: added }));
        };
        expect([
          await attach(guest, 1),
          await attach(ann, 2),
          await attach(guest, 3),
        ]).to.deep.equal(['no error', 'over-quota', 'over-quota']);
        expect(await usedBytes(post.ring)).to.deep.equal({ [ann.id]: 3_000 });
        const raw = await RawClient.open(club, post, guest.keys);
        const read = async () =>
          (await raw.call(download('scores', '1', { file: wireOf(bytesOf(3_000)).file.id }))).code;
        expect([await read(), await guest.client.groups.leave(group), await read()]).to.deep.equal([
          'ok',
          undefined,
          'not-found',
        ]);
      },
      {
        fileBytes: ({ user }) => (user.level === 'writer' ? 5_000 : 0),
        groups: { create: 'writer', newcomers: true },
      },
    ));

  it('does not hold up the outbox when the records of the network are full', () =>
    withArchive(async (club, post) => {
      const { client, id: who } = await club.admit('writer');
      const { shared } = openArchive(client);
      const added = await client.files.add(blobOf(10));
      await shared.insert({ id: 'a', who, file: added });
      const name = `tabring/files/${added.id.charAt(0)}`;
      const freeCount = 10_000 - (await post.ring.partition(name).range({})).entries.length;
      for (let at = 0; at < freeCount; at += 1_000) {
        await post.ring.transaction(async tx =>
          tx
            .partition(name)
            .insertAll(
              Array.from({ length: Math.min(1_000, freeCount - at) }, (_, i) => [`z${at + i}`, 0]),
            ),
        );
      }
      const writes = [
        shared.insert({ id: 'b', who, file: added }),
        shared.insert({ id: 'c', who }),
      ];
      expect(await Promise.all(writes.map(codeOf))).to.deep.equal(['no-space', 'no error']);
    }));

  it('refuses, and reports a function that fails', () =>
    withArchive(
      async (club, post) => {
        const { client, id: who } = await club.admit('writer');
        const added = await client.files.add(blobOf(10));
        expect(
          await codeOf(openArchive(client).shared.insert({ id: 'a', who, file: added })),
        ).to.equal('denied');
        expect(String(post.errors.splice(0))).to.include('the result of fileBytes');
      },
      { fileBytes: () => undefined as never },
    ));
});
