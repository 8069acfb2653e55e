import { expect } from 'chai';
import { sharedTime } from '../../../../src/kit/time/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import { backUp } from '../../../../src/snapshots/index.ts';
import { bytesOf as snapshotOf, restoredTab } from '../../../snapshots/world.ts';
import { CONTINUING, FORKING, JOIN, untilWhole } from '../../../support/world.ts';
import { pinFaults, usedBytes } from '../../collections/attachments/pin-faults.ts';
import { Club, type Post } from '../club.ts';
import { RawClient } from '../raw-client.ts';
import {
  ARCHIVE,
  blobOf,
  bytesOf,
  digest,
  digestOf,
  openArchive,
  rawUpload,
  wireOf,
  withArchive,
} from './archive.ts';

const OTHER_PAGE = { writer: 'c'.repeat(16) };

const faultsOf = ({ ring }: Post): Promise<string[]> =>
  pinFaults(ring, [openArchive(ring).shared], ['file']);

describe('attachments after a recovery', () => {
  it('are in a snapshot with files, and are served after its restore', () =>
    withArchive(async (club, post) => {
      const ann = await club.admit('writer');
      const sizes = [100, 600_000];
      for (const size of sizes) {
        const file = await ann.client.files.add(blobOf(size));
        await openArchive(ann.client).shared.insert({ id: `${size}`, who: ann.id, file });
      }
      // By then, only the rows pin the files.
      const time = sharedTime(post.ring);
      const now = time.now.bind(time);
      time.now = () => now() + 2 * 86_400_000;
      const snapshot = await snapshotOf(backUp(post.ring, { files: await openFiles(post.ring) }));
      post.door.isDown = true;
      club.sim.destroy(post.ring);
      const ring = await club.sim.join(JOIN, { tab: (await restoredTab(club.sim, snapshot)).tab });
      const restored = await club.serve(ring, ARCHIVE);
      await restored.gateway.resume();
      const { shared } = openArchive(
        (await club.connect({ keys: ann.keys, via: [restored] })).client,
      );
      for (const size of sizes) {
        expect(await digestOf(club, shared.file(`${size}`, 'file'))).to.equal(
          digest(bytesOf(size)),
        );
      }
      expect(await usedBytes(ring)).to.deep.equal({ [ann.id]: 600_100 });
    }));

  it('are recounted when a continuation merges back', () =>
    Club.run(
      async (club, post) => {
        const [, , ring] = await club.joinAll(3);
        const alone = await club.serve(ring, ARCHIVE);
        const here = await RawClient.open(club, post, 'writer');
        const put = async (raw: RawClient, id: string, size: number): Promise<void> => {
          const file = wireOf(bytesOf(size)).file;
          expect([
            await rawUpload(raw, bytesOf(size)),
            await raw.write('shared', 'put', { id, who: '', file }, raw === here ? {} : OTHER_PAGE),
          ]).to.deep.equal(['ok', 'committed']);
        };
        await put(here, 'both', 1);
        await put(here, 'edited', 20);
        await openArchive(ring).shared.ready();
        await untilWhole(club.sim);
        club.cut(ring);
        await club.sim.sleep(15_000);
        await ring.continueWithout();
        await alone.gateway.resume();
        const there = await RawClient.open(club, alone, here.keys);
        await put(there, 'both', 300);
        await put(there, 'theirs', 4_000);
        await there.write(
          'shared',
          'update',
          { id: 'edited', changes: { title: 'new' } },
          OTHER_PAGE,
        );
        await put(here, 'both', 50_000);
        await put(here, 'ours', 600_000);
        await here.write('shared', 'delete', { id: 'edited' });
        club.sim.heal();
        await club.until(() => ring.lineage.id === post.ring.lineage.id, 120_000);
        const { shared } = openArchive(post.ring);
        await club.until(() => shared.get('theirs'), 120_000);
        await club.sim.sleep(60_000);
        const conflicts = await post.ring.conflicts();
        expect(conflicts.map(({ key }) => key)).to.have.members(['both', 'edited']);
        expect(await faultsOf(post), 'the pins of the two rows that have lost').to.have.length(4);
        for (const { id } of conflicts) await post.ring.resolveConflict(id);
        await club.until(async () => (await faultsOf(post)).length === 0);
        const rows = await shared.where({}).all();
        expect(rows.map(({ file }) => file?.size)).to.include.members([4_000, 600_000]);
        const bytes = rows.reduce((sum, { file }) => sum + (file?.size ?? 0), 0);
        expect(await usedBytes(post.ring)).to.deep.equal({ [here.id]: bytes });
        expect(await digestOf(club, shared.file('theirs', 'file'))).to.equal(
          digest(bytesOf(4_000)),
        );
      },
      ARCHIVE,
      { join: CONTINUING },
    ));

  it('stay with the row that has lost in a merge, until its conflict is resolved', () => {
    const club = new Club({ hasManyFounders: true, join: FORKING });
    const found = async (size: number) => {
      const ring = await club.join();
      const file = await (await openFiles(ring)).add(bytesOf(size));
      await openArchive(ring).shared.insert({ id: 'same', who: '', file });
      return ring;
    };
    const story = async (): Promise<void> => {
      const first = await found(3_000);
      club.sim.close(first);
      const younger = await found(4_000);
      const apart = younger.lineage.id;
      const ring = await club.sim.reload(first);
      const { shared } = openArchive(ring);
      await club.until(() => ring.lineage.hasMerged(apart), 120_000);
      await shared.ready();
      expect((await shared.conflicts()).map(({ row }) => row.file?.size)).to.deep.equal([4_000]);
      expect(await pinFaults(ring, [shared], ['file'])).to.have.length(2);
      await shared.resolveConflict('same');
      expect(await pinFaults(ring, [shared], ['file'])).to.deep.equal([]);
    };
    return club.sim.drive(story, { withinMs: 600_000 });
  });
});
