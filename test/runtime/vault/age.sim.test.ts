// A group that only ever comes for some seconds.
import { expect } from 'chai';
import { drive, type Drive } from '../../../src/apps/drive/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { RingCopy } from '../../../src/services/collections/local/offline/copy/ring-copy.ts';
import { Sender } from '../../../src/services/collections/local/offline/outbox/sender.ts';
import { WaitingRoom } from '../../../src/services/collections/local/offline/waiting-room.ts';
import { openFiles } from '../../../src/services/files/index.ts';
import { long } from '../../support/scale.ts';
import { restoredStubs } from '../../support/stubs.ts';
import type { Book } from './group-life/book.ts';
import { DAY_MS, Group, type Tab } from './group-life/group.ts';
import { census } from './group-life/sizes.ts';

function inGroup(work: (group: Group) => Promise<void>) {
  return (): Promise<void> => {
    const group = new Group(1);
    return group.drive(() => work(group));
  };
}

/** The page closes when its edit has left the waiting room for the outbox. */
function leaveBeforeCommit({ sim }: Group, tab: Tab): Promise<void> {
  const work = async (page: Book): Promise<void> => {
    await sim.sleep(2_000);
    await page.add('lunch', await page.addPhoto(1, 100_000));
    const { records } = tab.host!.serviceData.get('offline') as { records: Map<string, unknown> };
    while (![...records.keys()].some(key => key.startsWith('action/'))) await sim.sleep(5);
  };
  return tab.visit(work, { stayMs: 0 });
}

describe('a page that opens on a slow line', () => {
  const stubs = restoredStubs();

  it(
    'shows an edit as committed before the photo of the next one has arrived',
    inGroup(async group => {
      const [{ sim }, ann] = [group, group.addTab('Ann')];
      // Both edits stay in the outbox. In the next visit the rows take a second, and the photo takes twenty.
      stubs.replace(Sender.prototype, 'send', () => new Promise<never>(() => {}));
      await ann.visit(async page => {
        await page.add('plain');
        await page.add('lunch', await page.addPhoto(1, 6_000));
      });
      stubs.restore();
      const read = RingCopy.read.bind(RingCopy);
      stubs.replace(RingCopy, 'read', (copies: readonly RingCopy[]) =>
        sim.sleep(1_000).then(() => read(copies)),
      );
      stubs.replace(WaitingRoom.prototype, 'confirm', () => sim.sleep(20_000).then(() => null));
      stubs.replace(WaitingRoom.prototype, 'isFresh', () => false);
      const { box } = await ann.open();
      await sim.sleep(12_000);
      expect(box.state.pending).to.have.length(1);
      await box.flush({ timeoutMs: 60_000 });
      expect(box.state.rejected).to.eql([]);
    }),
  );
});

describe('an old folder', () => {
  it(
    'leaves no deleted row readable in the records of its merge',
    inGroup(async group => {
      const [ann, bob] = [group.addTab('Ann'), group.addTab('Bob')];
      const rowsOf = ({ ring }: Book) => collection(ring, 'rows');
      const add = (id: string) => (page: Book) => rowsOf(page).insert({ id, text: 'confidential' });
      await ann.visit(add('first'));
      const folder = group.log.copy();
      await ann.visit(page => Promise.all([add('only Ann')(page), add('both')(page)]));
      group.restartServer(folder);
      await bob.visit(add('both'));
      await ann.visit(page => rowsOf(page).ready());
      expect((await census(group)).text).to.include('confidential');
      expect(await ann.visit(page => rowsOf(page).where({}).delete())).to.equal(3);
      expect((await census(group)).text).not.to.include('confidential');
    }),
  );

  it(
    'keeps the photo of a row that stays, although the lost side has collected it',
    inGroup(async group => {
      const [{ sim, log }, ann] = [group, group.addTab('Ann')];
      await ann.visit(async page => page.add('lunch', await page.addPhoto(1, 100_000)));
      const folder = log.copy();
      await ann.visit(page => page.entries.delete('lunch'));
      for (const dayCount of [2, 2, 2, 31, 2]) {
        await sim.sleep(dayCount * DAY_MS);
        await ann.visit(async () => {});
      }
      expect(log.files.pieces.size).to.equal(0);
      group.restartServer(folder);
      await group.addTab('Bob').visit(page => page.entries.update('lunch', { title: 'dinner' }));
      await ann.visit(async () => {});
      const photo = await group.addTab('new').visit(page => page.entries.file('lunch', 'photo'));
      expect(photo.size).to.equal(100_000);
    }),
  );
});

describe('a vault with visits of ten seconds', () => {
  it(
    'forgets deleted rows, their files, and the devices that came once',
    inGroup(async group => {
      const ann = group.addTab('Ann');
      const pass = async (days: readonly number[]): Promise<void> => {
        for (const count of days) {
          await group.sim.sleep(count * DAY_MS);
          await ann.visit(async () => {});
        }
      };
      await ann.visit(page => page.add('first'));
      await pass([2, 2]);
      const before = await census(group);
      await group.addTab('guest').visit(async page => {
        await page.add('lunch', await page.addPhoto(1, 100_000));
        await page.box.flush();
      });
      await ann.visit(async page => {
        await page.entries.insertAll(
          Array.from({ length: 100 }, (_, i) => ({ id: `r${i}`, atMs: i, title: '', pair: '' })),
        );
        await page.entries.where({}).delete();
        await page.add('first');
      });
      await pass([2, 2, 2, 31, 31, 60, 2, 2, 2]);
      const after = await census(group);
      expect(after.deletions).to.equal(0);
      expect(after.keys.length, "only the guest's receipt is new").to.equal(before.keys.length + 1);
      expect(group.log.files.pieces.size).to.equal(0);
    }),
  );

  it(
    "empties a drive's old trash, but not by one wrong clock",
    inGroup(async group => {
      const [{ sim }, ann] = [group, group.addTab('Ann')];
      const visit = <T>(work: (papers: Drive) => Promise<T>): Promise<T> =>
        ann.visit(
          async ({ ring }) => {
            const papers = drive(await openFiles(ring), 'papers');
            await sim.sleep(9_000);
            return work(papers);
          },
          { stayMs: 0 },
        );
      await visit(papers => papers.write('a.txt', 'old').then(() => papers.remove('a.txt')));
      sim.setClockOffset(ann.host!, 400 * DAY_MS);
      expect(await visit(papers => papers.trash())).to.have.length(1);
      sim.setClockOffset(ann.host!, 0);
      await sim.sleep(31 * DAY_MS);
      expect(await visit(papers => papers.trash())).to.eql([]);
    }),
  );

  for (const dayCount of [10, 200]) {
    const declare = dayCount === 200 ? it : long(it);
    declare(
      `commits a pending edit with its photo, which others have collected in ${dayCount} days`,
      inGroup(async group => {
        const [{ sim, log }, ann, bob] = [group, group.addTab('Ann'), group.addTab('Bob')];
        await ann.visit(page => page.add('first'));
        await leaveBeforeCommit(group, bob);
        expect(log.files.pieces.size).to.be.above(0);
        for (let i = 0; i < 5; i++) {
          await sim.sleep((dayCount / 5) * DAY_MS);
          expect(await ann.visit(page => page.entries.get('lunch'))).to.equal(undefined);
        }
        expect(
          await bob.visit(({ box }) => box.flush().then(() => box.state.rejected), { stayMs: 0 }),
        ).to.eql([]);
        const photo = await group.addTab('new').visit(page => page.entries.file('lunch', 'photo'));
        expect(photo.size).to.equal(100_000);
      }),
    );
  }

  it(
    'uploads that photo again while later photos wait for the outbox to be online',
    inGroup(async group => {
      const bob = group.addTab('Bob');
      await bob.visit(page => page.add('first'));
      await leaveBeforeCommit(group, bob);
      group.setOffline(bob, true);
      const page = await bob.open();
      for (const number of [2, 3, 4]) {
        await page.add(`meal ${number}`, await page.addPhoto(number, 6_000));
      }
      await group.sim.sleep(120_000);
      group.setOffline(bob, false);
      await page.box.flush({ timeoutMs: 120_000 });
      expect(await page.entries.where({}).count()).to.equal(5);
    }),
  );
});
