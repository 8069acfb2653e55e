// Goal: a plain `add` keeps its file until its own use has ended. Method: stories with periods of a minute.
import { expect } from 'chai';
import { drive } from '../../../src/apps/drive/index.ts';
import type { Tabring } from '../../../src/index.ts';
import { collection, outbox, type Attachment } from '../../../src/services/collections/index.ts';
import { openFiles, type Files } from '../../../src/services/files/index.ts';
import { FileRows } from '../../../src/services/files/keeping/rows.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { until, withRings } from '../../support/world.ts';
import { codeOf, sample } from './world.ts';

const MINUTE_MS = 60_000;
const timing = { addedMs: MINUTE_MS, releasedMs: MINUTE_MS, collectMs: MINUTE_MS };

type Post = { id: string; photo?: Attachment | null };

interface Club {
  readonly sim: Simulation;
  readonly ann: Files;
  readonly bob: Files;
  /** Lets the collection run, and returns the names of the files that are left. */
  readonly left: (ids: Record<string, string>) => Promise<string[]>;
}

function inClub(story: (club: Club) => Promise<void>): Promise<void> {
  return withRings({ count: 2, slotCount: 4, withinMs: 60 * MINUTE_MS }, async (rings, sim) => {
    const ann = await openFiles(rings[0], { timing });
    const bob = await openFiles(rings[1], { timing });
    const left: Club['left'] = async ids => {
      await sim.sleep(6 * MINUTE_MS);
      const names: string[] = [];
      for (const [name, id] of Object.entries(ids)) {
        if ((await codeOf(ann.status(id))) === 'ok') names.push(name);
      }
      return names;
    };
    await story({ sim, ann, bob, left });
  });
}

const postsOf = (ring: Tabring, offline = false) =>
  collection<Post>(ring, 'posts', { files: ['photo'], offline });

async function attachAndDelete({ ring }: Files, photo: Attachment): Promise<void> {
  await postsOf(ring).insert({ id: 'post', photo });
  await postsOf(ring).delete('post');
}

async function pinAndUnpin(files: Files, id: string, name = 'post'): Promise<void> {
  await files.pin(id, name);
  await files.pin(id, name);
  await files.unpin(id, name);
}

describe('a plain add', () => {
  it('keeps its file until it is freed, or pinned or attached and then released', () =>
    inClub(async ({ ann, bob, left }) => {
      const ids: Record<string, string> = {};
      const add = async (name: string, options = {}): Promise<Attachment> => {
        const file = await ann.add(name.padEnd(3_000), options);
        ids[name] = file.id;
        return file;
      };
      const plain = await add('plain');
      await add('named', { pin: 'draft' });
      await bob.free([(await add('freed')).id]);
      await pinAndUnpin(ann, (await add('pinned')).id);
      await attachAndDelete(ann, await add('attached'));
      await ann.pin((await add('in use')).id, 'post');
      expect(await bob.unpinned()).to.deep.equal([]);

      expect(await left(ids)).to.deep.equal(['plain', 'in use']);
      expect(await bob.unpinned()).to.deep.equal([plain]);
      await bob.free([plain.id]);
      expect(await codeOf(ann.status(plain.id))).to.equal('gone');
    }));

  it('outlasts the pins and attachments of a browser that has only read its id', () =>
    inClub(async ({ ann, bob, left }) => {
      const pinned = await ann.add(sample(3_000, 1));
      const attached = await ann.add(sample(3_000, 2));
      await pinAndUnpin(bob, pinned.id);
      await attachAndDelete(bob, attached);

      const ids = { pinned: pinned.id, attached: attached.id };
      expect(await left(ids)).to.deep.equal(['pinned', 'attached']);
      expect(await bob.unpinned()).to.have.deep.members([pinned, attached]);
    }));

  it('is taken over in a later visit of its browser', () =>
    inClub(async ({ sim, bob, left }) => {
      const pinned = await bob.add(sample(3_000, 1));
      const attached = await bob.add(sample(3_000, 2));
      const plain = await bob.add(sample(3_000, 3));

      const later = await openFiles(await sim.reload(bob.ring), { timing });
      await pinAndUnpin(later, pinned.id);
      await attachAndDelete(later, attached);

      const ids = { pinned: pinned.id, attached: attached.id, plain: plain.id };
      expect(await left(ids)).to.deep.equal(['plain']);
    }));

  it('outlasts every other use of equal content, in either order', () =>
    inClub(async ({ ann, bob, left }) => {
      const uses: Record<string, (files: Files, text: string) => Promise<unknown>> = {
        attached: async (files, text) => attachAndDelete(files, await files.add(text)),
        pinned: async (files, text) => pinAndUnpin(files, (await files.add(text)).id),
        named: async (files, text) => pinAndUnpin(files, (await files.add(text, { pin: 'a' })).id),
        drive: async (files, text) => {
          const team = drive(files, 'team');
          await team.write('file', text);
          await team.remove('file');
          await team.emptyTrash();
        },
      };
      const ids: Record<string, string> = {};
      for (const [name, use] of Object.entries(uses)) {
        for (const [who, files] of Object.entries({ ann, bob })) {
          const [first, last] = [`${name} by ${who} first`, `${name} by ${who} last`];
          await use(files, first);
          ids[first] = (await ann.add(first)).id;
          ids[last] = (await ann.add(last)).id;
          await use(files, last);
        }
      }
      const both = await ann.add('both released');
      await pinAndUnpin(bob, (await bob.add('both released')).id);
      await attachAndDelete(ann, both);

      expect(await left({ ...ids, both: both.id })).to.deep.equal(Object.keys(ids));
    }));

  it('takes a bounded number of rows, however often it is repeated', () =>
    inClub(async ({ ann }) => {
      const { id } = await ann.add('logo');
      for (let count = 0; count < 12; count++) await ann.add('logo');
      expect(await ann.ring.transaction(tx => new FileRows(tx, id).holds())).to.have.length(9);
    }));

  it('does not keep a file as release 0.9.0 has added it', () =>
    inClub(async ({ ann, left }) => {
      const { id } = await ann.add('abandoned');
      // Stored: without a hold up to 0.9.0.
      await ann.ring.transaction(async tx => {
        const rows = new FileRows(tx, id);
        for (const hold of await rows.holds()) rows.deleteHold(hold);
      });
      expect(await left({ id })).to.deep.equal([]);
    }));

  for (const isAddedOffline of [false, true]) {
    it(`follows the edits of an outbox, if it is made ${isAddedOffline ? 'offline' : 'online'}`, () =>
      inClub(async ({ sim, ann, bob, left }) => {
        const posts = postsOf(bob.ring, true);
        const notes = collection<Post>(bob.ring, 'notes', { offline: true });
        const box = outbox(bob.ring);
        await Promise.all([posts.ready(), notes.ready()]);
        await until(sim, () => box.state.status === 'online');
        const goOffline = async (): Promise<void> => {
          sim.partition([[sim.tabOf(bob.ring).id]]);
          await until(sim, () => box.state.status === 'offline');
        };

        if (isAddedOffline) await goOffline();
        const names = ['unnamed', 'plain', 'released', 'cancelled', 'retried'] as const;
        const files = {} as Record<(typeof names)[number], Attachment>;
        for (const [at, name] of names.entries()) {
          files[name] = await bob.add(sample(3_000, at + 1));
        }
        if (!isAddedOffline) await goOffline();

        await notes.insert({ id: 'plain', photo: files.plain });
        await posts.insert({ id: 'released', photo: files.released });
        await posts.delete('released');
        const cancel = async (id: string, photo: Attachment): Promise<void> => {
          await notes.insert({ id, photo });
          expect(await box.cancel(box.state.pending.at(-1)!.id)).to.equal(true);
        };
        await cancel('plain again', files.plain);
        await cancel('cancelled', files.cancelled);
        await cancel('retried', files.retried);
        sim.heal();
        await until(sim, () => box.state.rejected.length === 3, { withinMs: 5 * MINUTE_MS });
        await sim.sleep(10_000);
        await box.retry(
          box.state.rejected.find(one => JSON.stringify(one).includes('retried'))!.id,
        );

        const ids = Object.fromEntries(names.map(name => [name, files[name].id]));
        expect(await left(ids)).to.deep.equal(['unnamed', 'plain', 'retried']);
        expect((await ann.blob(files.unnamed.id)).size).to.equal(3_000);
      }));
  }
});
