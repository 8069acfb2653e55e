import { expect } from 'chai';
import type { Upload } from '../../../../src/services/access/client/index.ts';
import { outbox } from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import { codeOf } from '../../../support/errors.ts';
import { untilWhole } from '../../../support/world.ts';
import { usedBytes } from '../../collections/attachments/pin-faults.ts';
import { Device } from '../copies/device.ts';
import { RawClient } from '../raw-client.ts';
import {
  ARCHIVE,
  blobOf,
  bytesOf,
  digest,
  digestOf,
  openArchive,
  PIECE_BYTES,
  rawUpload,
  withArchive,
} from './archive.ts';

const savedKeys = ({ disk }: Device): string[] =>
  [...disk.records.keys()].filter(key => /^(file|manifest|piece|waiting)\//.test(key));

describe('an attachment of a client', () => {
  it('reaches other clients and peers, whole and in parts', () =>
    withArchive(async (club, post) => {
      const [ann, bob] = [await club.admit('writer'), await club.admit('reader')];
      const [mine, theirs] = [openArchive(ann.client).shared, openArchive(bob.client).shared];
      const peer = openArchive(await club.join()).shared;
      for (const size of [0, 2_048, 2_049, PIECE_BYTES, 2 ** 20 + 1]) {
        const [id, bytes] = [`s${size}`, bytesOf(size)];
        const file = await ann.client.files.add(new Blob([bytes]));
        await mine.insert({ id, who: ann.id, file: { ...file, name: 'plan.pdf' } });
        const [from, to] = [size >> 2, Math.max(0, size - 1)];
        for (const reader of [mine, theirs, peer]) {
          expect(await digestOf(club, reader.file(id, 'file')), id).to.equal(digest(bytes));
          expect(await digestOf(club, reader.file(id, 'file', { from, to }))).to.equal(
            digest(bytes.slice(from, to)),
          );
        }
      }
      expect((await theirs.file('s2048', 'file', { type: 'text/plain', to: 1e9 })).type).to.equal(
        'text/plain',
      );
      const file = await (await openFiles(post.ring)).add(bytesOf(5_000, 2));
      await peer.insert({ id: 'peer', who: '', file });
      expect(await digestOf(club, theirs.file('peer', 'file'))).to.equal(digest(bytesOf(5_000, 2)));
    }));

  it('is replaced by the new file for a reader whose copy or download has the old one', () =>
    withArchive(async (club, post) => {
      const [{ shared }, files] = [openArchive(post.ring), await openFiles(post.ring)];
      const [first, second, third] = [bytesOf(5_000), bytesOf(3_000_000, 2), bytesOf(5_000, 3)];
      await shared.insert({ id: 'a', who: '', file: await files.add(first) });
      const device = await Device.admit(club, post, 'reader');
      device.bytesPerMs = 1_000;
      await device.load(false);
      const own = openArchive(device.client, true).shared;
      await own.localRows();
      const [large, small] = [await files.add(second), await files.add(third)];
      device.cut();
      await shared.update('a', { file: large });
      expect(await digestOf(club, own.file('a', 'file'))).to.equal(digest(second));
      const reading = own.file('a', 'file');
      await club.sim.sleep(200);
      device.cut(); // Otherwise all parts of the old file are on their way already.
      await shared.update('a', { file: small });
      expect(await digestOf(club, reading)).to.equal(digest(third));
    }));

  for (const way of ['leaves the group', 'removes itself', 'signs out'] as const) {
    it(`commits over a slow line before its device ${way}`, () =>
      withArchive(async (club, post) => {
        const device = await Device.admit(club, post, 'writer');
        const { id: group } = await post.gateway.groups.create();
        await post.gateway.groups.setLevel(group, device.id, 'writer');
        device.bytesPerMs = 50;
        await device.load(false);
        const { client } = device;
        const file = await client.files.add(blobOf(1_000_000));
        await openArchive(client).folders.get('none');
        const written = openArchive(client).scores.insert({ id: 'a', group, file });
        await club.sim.sleep(1);
        expect(await codeOf(client.groups.leave(group, { timeoutMs: 3_000 }))).to.equal('timeout');
        if (way === 'leaves the group') await client.groups.leave(group);
        else if (way === 'removes itself') await client.people.removeDevice(client.device);
        else expect(await client.forget()).to.deep.equal([]);
        expect(await openArchive(post.ring).scores.get('a')).to.deep.equal(await written);
      }));
  }

  it('says what is wrong with a call', () =>
    withArchive(async club => {
      const { client, id: who } = await club.admit('writer');
      const { shared } = openArchive(client);
      const file = await client.files.add(blobOf(10));
      await shared.insert({ id: 'a', who, file });
      await shared.insert({ id: 'none', who });
      const calls = [
        client.files.add('text' as never),
        shared.file('a', 'title'),
        shared.file('a', 'file', { from: 11 }),
        shared.file('a', 'file', { from: 5, to: 4 }),
        shared.file('none', 'file'),
        shared.file('missing', 'file'),
        shared.insert({ id: 'b', who, file: { ...file, size: 9 } }),
        shared.insert({ id: 'c', who, file: { id: 'plan.pdf', size: 9 } }),
      ];
      expect(await Promise.all(calls.map(codeOf))).to.deep.equal([
        ...Array<string>(4).fill('invalid-argument'),
        ...['not-found', 'not-found', 'invalid-row', 'invalid-row'],
      ]);
    }));

  it('is shown offline, outlasts a reload, and leaves the device after its commit', () =>
    withArchive(async (club, post) => {
      const device = await Device.admit(club, post, 'writer');
      await openArchive(device.client, true).shared.where({}).page({ size: 1 });
      device.post = null;
      device.cut();
      const file = await device.client.files.add(blobOf(600_000));
      await openArchive(device.client, true).shared.insert({ id: 'a', who: device.id, file });
      await device.load(false);
      const { shared } = openArchive(device.client, true);
      expect(await digestOf(club, shared.file('a', 'file', { from: 7 }))).to.equal(
        digest(bytesOf(600_000).slice(7)),
      );
      expect(outbox(device.client).state.pending.map(({ name }) => name)).to.deep.equal([
        'shared.insert',
      ]);
      // This page declares no collection with files.
      await device.load(false);
      device.post = post;
      await outbox(device.client).flush();
      expect(await digestOf(club, openArchive(post.ring).shared.file('a', 'file'))).to.equal(
        digest(bytesOf(600_000)),
      );
      await club.until(() => savedKeys(device).length === 0);
    }));

  it('is read offline while reads of other files wait for a gateway', () =>
    withArchive(async (club, post) => {
      const device = await Device.admit(club, post, 'writer');
      const { shared } = openArchive(device.client, true);
      const insert = async (id: string, seed: number) =>
        shared.insert({ id, who: device.id, file: await device.client.files.add(blobOf(9, seed)) });
      await insert('old', 1);
      await club.until(() => savedKeys(device).length === 0);
      device.post = null;
      device.cut();
      await insert('new', 2);
      const others = Array.from({ length: 4 }, () => codeOf(shared.file('old', 'file')));
      await club.sim.sleep(100);
      const own = shared.file('new', 'file', { timeoutMs: 1_000 });
      expect(await digestOf(club, own)).to.equal(digest(bytesOf(9, 2)));
      expect(await Promise.all(others)).to.deep.equal(Array<string>(4).fill('unreachable'));
    }));

  it('stays on the device if it was added twice, and is refused there if it is malformed', () =>
    withArchive(async (club, post) => {
      const device = await Device.admit(club, post, 'writer');
      const [{ shared }, { files }, who] = [
        openArchive(device.client, true),
        device.client,
        device.id,
      ];
      const [first, second] = [await files.add(blobOf(10)), await files.add(blobOf(10))];
      await shared.insert({ id: 'a', who, file: first });
      await outbox(device.client).flush();
      await club.sim.sleep(1_000);
      device.post = null;
      device.cut();
      await shared.insert({ id: 'b', who, file: second });
      expect((await shared.file('b', 'file')).size).to.equal(10);
      expect(await codeOf(shared.update('a', { file: { id: 'x', size: 1 } }))).to.equal(
        'invalid-row',
      );
    }));

  it('resumes after broken links and a reload, and sends few pieces twice', () =>
    withArchive(async (club, post) => {
      const size = 24 * PIECE_BYTES;
      const device = await Device.admit(club, post, 'writer');
      device.bytesPerMs = 500;
      await device.load(false);
      const file = await device.client.files.add(blobOf(size));
      await openArchive(device.client).clerk.file({ id: 'a', file }).saved;
      for (const [at, share] of [0.3, 0.6, 0.8].entries()) {
        await club.until(() => device.sentBytes > share * size);
        await (at === 1 ? device.load(false) : device.cut());
      }
      const shown: Upload[] = [];
      device.client.files.observe(uploads => shown.push(...uploads));
      await outbox(device.client).flush();
      expect(device.sentBytes).to.be.within(size, size + 6 * PIECE_BYTES);
      expect(shown.at(-1)).to.deep.equal({ ...file, sentBytes: size });
      const reading = openArchive(device.client).shared.file('a', 'file');
      await club.until(() => device.receivedBytes > size / 2);
      device.cut();
      expect(await digestOf(club, reading)).to.equal(digest(bytesOf(size)));
      expect(await usedBytes(post.ring)).to.deep.equal({ [device.id]: size });
    }));

  it('resumes from a checkpoint after the gateway has restarted, on a line of any speed', () =>
    withArchive(async (club, post) => {
      const size = 80 * PIECE_BYTES; // More than a flood may have.
      const device = await Device.admit(club, post, 'writer');
      const file = await device.client.files.add(blobOf(size));
      const { committed } = openArchive(device.client).clerk.file({ id: 'a', file });
      const restarted = new Promise<void>(resolve =>
        device.client.files.observe(([one]) => one && one.sentBytes > size / 2 && resolve()),
      );
      await restarted;
      await post.gateway.close();
      device.post = await club.serve(post.ring, ARCHIVE);
      expect(await committed).to.equal('filed a');
      expect(device.sentBytes).to.be.within(size, 1.4 * size);
    }));

  it('is uploaded again if its only copy has gone with a gateway', () =>
    withArchive(async (club, post) => {
      await club.joinAll(2);
      const first = await RawClient.open(club, post, 'writer');
      await rawUpload(first, bytesOf(5_000));
      await untilWhole(club.sim);
      club.crash(post);
      const other = await club.serve(await club.join(), ARCHIVE);
      await club.until(() => other.gateway.status === 'serving', 60_000);
      const { client } = await club.connect({ keys: first.keys, via: [other] });
      await openArchive(client).shared.insert({
        id: 'a',
        who: '',
        file: await client.files.add(blobOf(5_000)),
      });
      expect((await openArchive(other.ring).shared.file('a', 'file')).size).to.equal(5_000);
    }));

  it('is kept by other peers before its row exists', () =>
    withArchive(async (club, post) => {
      const others = [
        await club.serve(await club.join(), ARCHIVE),
        await club.serve(await club.join(), ARCHIVE),
      ];
      await club.sim.sleep(40_000);
      const ann = await club.admit('writer', { via: [post] });
      const file = await ann.client.files.add(blobOf(700_000));
      await openArchive(ann.client).shared.insert({ id: 'a', who: ann.id, file });
      for (const { ring } of others) {
        expect(await (await openFiles(ring)).has(file.id)).to.equal(true);
      }
      club.crash(post);
      const bob = await club.admit('reader', { via: others });
      expect(await digestOf(club, openArchive(bob.client).shared.file('a', 'file'))).to.equal(
        digest(bytesOf(700_000)),
      );
    }));
});

describe('an edit that waits for its file', () => {
  for (const offline of [false, true]) {
    it(`is passed by other edits, but not by those of its row (offline: ${offline})`, () =>
      withArchive(async (club, post) => {
        club.bytesPerMs = 100;
        const { client, id: who } = await club.admit('writer');
        const { shared, folders, clerk } = openArchive(client, offline);
        const there = openArchive(post.ring).shared;
        await folders.insert({ id: 'f' });
        const [large, small] = [
          await client.files.add(blobOf(3e6)),
          await client.files.add(blobOf(100)),
        ];
        const writes = [
          shared.insert({ id: 'a', who, file: large, title: 'first' }),
          shared.update('a', { title: 'second' }),
          shared.insert({ id: 'doomed', who, file: large, folder: 'f' }),
          clerk.file({ id: 'b', file: large }).committed,
          shared.update('b', { title: 'filed' }),
        ];
        await club.sim.sleep(3_000);
        await shared.insert({ id: 'plain', who });
        await shared.insert({ id: 'small', who, file: small });
        await club.until(() => there.get('small'), 15_000);
        expect((await there.where({}).all()).map(({ id }) => id)).to.deep.equal(['plain', 'small']);
        if (offline) expect((await shared.get('a'))?.title).to.equal('second');
        await Promise.all([...writes, folders.delete('f')]);
        await outbox(client).flush();
        expect(
          (await there.where({}).all()).map(({ id, title = '' }) => `${id} ${title}`),
        ).to.deep.equal(['a second', 'b filed', 'plain ', 'small ']);
        expect(outbox(client).state).to.deep.include({ pending: [], rejected: [] });
      }));
  }

  for (const offline of [false, true]) {
    it(`keeps its place before a query of an action, and a unique value (offline: ${offline})`, () =>
      withArchive(async club => {
        club.bytesPerMs = 100;
        const { client, id: who } = await club.admit('writer');
        const { shared, own, clerk } = openArchive(client, offline);
        await own.insert({ id: 'a', who, title: 'first' });
        await outbox(client).flush();
        const file = await client.files.add(blobOf(300_000));
        const [, , , counted] = await Promise.all([
          own.update('a', { title: 'second', file }),
          own.insert({ id: 'b', who, title: 'first' }),
          shared.insert({ id: 'c', who, file }),
          club.sim.sleep(100).then(() => clerk.count().committed),
          club.sim.sleep(200).then(() => shared.insert({ id: 'later', who })),
        ]);
        await outbox(client).flush();
        expect([counted, outbox(client).state.rejected]).to.deep.equal([1, []]);
      }));
  }

  it('is withdrawn together with its dependents and its upload', () =>
    withArchive(async (club, post) => {
      club.bytesPerMs = 100;
      const { client, id: who } = await club.admit('writer');
      const [{ shared }, box] = [openArchive(client, true), outbox(client)];
      box.listen(() => {}); // The page shows its rejected edits.
      let uploads: readonly Upload[] = [];
      client.files.observe(latest => (uploads = latest));
      await shared.insert({ id: 'a', who, file: await client.files.add(blobOf(3e6)) });
      await shared.update('a', { title: 'later' });
      await club.until(() => uploads.length > 0);
      expect(await box.cancel(box.state.pending[0]!.id)).to.equal(true);
      await box.flush();
      expect(box.state.rejected.map(({ error }) => error.code)).to.deep.equal([
        'cancelled',
        'depends-on-rejected',
      ]);
      expect([uploads, await openArchive(post.ring).shared.get('a')]).to.deep.equal([
        [],
        undefined,
      ]);
    }));

  it('commits once among more of its kind than a receipt remembers', () =>
    withArchive(async (club, post) => {
      const device = await Device.admit(club, post, 'writer');
      device.post = null;
      device.cut();
      const { clerk } = openArchive(device.client);
      const calls = [];
      for (let at = 0; at < 40; at++) {
        calls.push(
          clerk.file({ id: `r${at}`, file: await device.client.files.add(blobOf(20 + at)) })
            .committed,
        );
      }
      device.post = post;
      expect(await Promise.all(calls)).to.deep.equal(calls.map((_, at) => `filed r${at}`));
    }));

  it('is reported by forget', () =>
    withArchive(async (club, post) => {
      const device = await Device.admit(club, post, 'writer');
      device.post = null;
      device.cut();
      const file = await device.client.files.add(blobOf(10));
      await openArchive(device.client).clerk.file({ id: 'a', file }).saved;
      expect(await codeOf(device.client.forget())).to.equal('unsent');
      expect((await device.client.forget({ force: true })).map(({ name }) => name)).to.deep.equal([
        'clerk.file',
      ]);
    }));
});
