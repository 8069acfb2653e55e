import { readFileSync } from 'node:fs';
import { runInThisContext } from 'node:vm';
import { gunzipSync } from 'node:zlib';
import { expect } from 'chai';
import * as v from 'valibot';
import type { allow } from '../../../../src/services/access/gateway/index.ts';
import type { serveWith } from '../../../../src/services/access/gateway/serve.ts';
import type { collection } from '../../../../src/services/collections/index.ts';
import { errorOf } from '../../../support/errors.ts';
import { pinFaults } from '../../collections/attachments/pin-faults.ts';
import type { Post } from '../club.ts';
import { blobOf, openArchive, withArchive } from './archive.ts';

type Release = { allow: typeof allow; collection: typeof collection; serveWith: typeof serveWith };

const script = gunzipSync(
  readFileSync(new URL('../../../system/releases/10975ca3-access.js.gz', import.meta.url)),
);
const previous = runInThisContext(`(() => {${script.toString()}; return released})()`) as Release;
const row = v.looseObject({ id: v.string(), who: v.string() });

describe('attachments beside release 10975ca3', () => {
  it('are refused by its gateway with a clear error, and the link stays', () =>
    withArchive(async (club, current) => {
      const ann = await club.admit('writer');
      await openArchive(ann.client).shared.insert({
        id: 'a',
        who: '',
        file: await ann.client.files.add(blobOf(10)),
      });
      const [ring, door]: [Post['ring'], Post['door']] = [
        await club.join(),
        { enter: null, isDown: false },
      ];
      const rules = [
        previous.allow(previous.collection(ring, 'shared', { row }), {
          read: 'reader',
          insert: 'writer',
        }),
      ];
      const gateway = await previous.serveWith(
        ring,
        { rules },
        { acceptor: () => enter => ((door.enter = enter), () => {}) },
      );
      const { client } = await club.connect({
        keys: ann.keys,
        via: [{ ...current, ring, door, gateway }],
      });
      const { shared } = openArchive(client);
      client.on('statuschange', () => club.reported.push(client.error));
      const file = await client.files.add(blobOf(20));
      for (const call of [
        () => shared.insert({ id: 'b', who: '', file }),
        () => shared.file('a', 'file'),
      ]) {
        expect(await errorOf(call)).to.include({
          code: 'unsupported',
          message: "the gateway's release has no attachments",
        });
      }
      await shared.insert({ id: 'c', who: '' });
    }));

  it('stay declared when its tab changes the schema, and ready repairs what that tab has written', () =>
    withArchive(async (club, post) => {
      const ann = await club.admit('writer');
      const file = await ann.client.files.add(blobOf(10));
      await openArchive(ann.client).shared.insert({ id: 'a', who: '', file });
      const old = previous.collection(await club.join(), 'shared', {
        row,
        indexes: { who: ['who'] },
      });
      await old.ready();
      await old.insert({ id: 'b', who: '', file });
      await old.delete('a');
      expect(await post.ring.partition('collection/shared').get('schema')).to.deep.include({
        files: ['file'],
      });
      const { shared } = openArchive(post.ring);
      expect(await pinFaults(post.ring, [shared], ['file'])).to.have.length(4);
      await shared.ready();
    }));
});
