// Goal: a file outlives its author's visit, and leaves the server with its row. Method: people who are never online together.
import { expect } from 'chai';
import type { Tabring } from '../../../src/index.ts';
import { afterWrites, writesOf } from '../../../src/kit/writes.ts';
import { collection, outbox, type Attachment } from '../../../src/services/collections/index.ts';
import { openFiles, type Files } from '../../../src/services/files/index.ts';
import { backUp } from '../../../src/snapshots/index.ts';
import { codeOf, DAY_MS, inHome, isRunner, type Home } from '../../runtime/vault/home.ts';
import { long } from '../../support/scale.ts';
import { until } from '../../support/world.ts';
import { bytesOf, isSame, PIECE_BYTES, sample } from './world.ts';

const PHOTO = sample(3 * PIECE_BYTES + 100, 1);
/** Its pieces and its manifest. */
const BLOB_COUNT = 5;

type Expense = { id: string; photo?: Attachment | null; note?: string };

const expensesOf = (ring: Tabring) =>
  collection<Expense>(ring, 'expenses', { files: ['photo'], offline: true });

const blobsOf = ({ sim }: Home): Map<string, Uint8Array> => sim.vault.log.files.pieces;

async function pinned(files: Files, bytes: Uint8Array = PHOTO): Promise<string> {
  const { id } = await files.add(bytes, { pin: 'test' });
  await files.pin(id, 'test');
  return id;
}

/** Ann adds the photo, waits for the vault, and leaves. */
async function leavePhoto(home: Home): Promise<{ ann: Tabring; id: string }> {
  const ann = await home.open();
  const files = await openFiles(ann);
  const id = await pinned(files);
  await files.kept(id);
  await home.night(ann);
  return { ann, id };
}

/** What a lone new device gets: true for the photo, or the code of its error. */
async function readAlone(home: Home, id: string, expected: Uint8Array = PHOTO): Promise<unknown> {
  const ring = await home.open();
  const result = await bytesOf((await openFiles(ring)).read(id)).then(
    bytes => isSame(bytes, expected),
    (error: { code: string }) => error.code,
  );
  await home.night(ring);
  return result;
}

/** A short visit with open files, and then a day without any. */
async function visit(home: Home, former?: Tabring): Promise<Tabring> {
  const ring = await home.open({}, former);
  await openFiles(ring);
  await home.sim.sleep(10_000);
  home.sim.close(ring);
  await home.sim.sleep(DAY_MS);
  return ring;
}

describe('files in a vault', () => {
  it(
    'serves a file and its ranges to a lone new device, and stores nothing readable',
    inHome(async home => {
      const { id } = await leavePhoto(home);
      const stored = Buffer.concat(
        [...blobsOf(home)].flatMap(([name, blob]) => [Buffer.from(name), blob]),
      );
      expect(blobsOf(home).size).to.equal(BLOB_COUNT);
      expect(
        [id.slice(0, 16), PHOTO.subarray(0, 16)].filter(part => stored.lastIndexOf(part) >= 0),
      ).to.eql([]);

      const files = await openFiles(await home.open());
      expect((await files.status(id)).state).to.equal('kept');
      const [range, before] = [
        { from: PIECE_BYTES + 5, to: PIECE_BYTES + 9 },
        home.sim.vault.sentBytes,
      ];
      expect([...(await bytesOf(files.read(id, range)))]).to.eql([
        ...PHOTO.slice(range.from, range.to),
      ]);
      expect(home.sim.vault.sentBytes - before).to.be.below(2 * PIECE_BYTES);
      expect(isSame(await bytesOf(files.read(id)), PHOTO)).to.equal(true);
    }),
  );

  it(
    'lets writes pass an upload and a download at 64 kbit/s, and keeps its runner',
    inHome(async home => {
      const { sim } = home;
      const writeDuring = async (ring: Tabring, transfer: Promise<unknown>): Promise<void> => {
        const state = { isDone: false };
        const done = transfer.finally(() => (state.isDone = true));
        while (!state.isDone) {
          await ring.put('note', sim.nowMs, { timeoutMs: 5_000 });
          expect(isRunner(ring)).to.equal(true);
        }
        await done;
      };
      const [ann, other] = [await home.open(), await home.open()];
      const files = await openFiles(ann);
      await sim.sleep(20_000); // Until then cells move to the new vault, which slows commits by itself.
      const small = PHOTO.subarray(0, PIECE_BYTES + 1);
      Object.assign(sim.vault.kbps, { up: 64, down: 64 });
      const id = await pinned(files, small);
      await writeDuring(ann, files.kept(id));
      await home.night(ann, other);

      const bob = await home.open();
      const reading = bytesOf((await openFiles(bob)).read(id));
      await writeDuring(bob, reading);
      expect(isSame(await reading, small)).to.equal(true);
    }),
  );

  it(
    'gives a reader no piece that the server has swapped',
    inHome(async home => {
      const { id } = await leavePhoto(home);
      const [first, second] = [...blobsOf(home).keys()].sort();
      blobsOf(home).set(first!, blobsOf(home).get(second!)!);
      expect(await readAlone(home, id)).to.equal('away');
    }),
  );

  it(
    'sends a photo that was attached offline before its row, also after a reload',
    inHome(async home => {
      const { sim } = home;
      let ann = await home.open();
      await expensesOf(ann).insert({ id: 'taxi' });
      await outbox(ann).flush();
      sim.stopSignaling();
      const photo = await (await openFiles(ann)).add(PHOTO);
      await expensesOf(ann).insert({ id: 'fuel', photo });
      await expensesOf(ann).update('fuel', { note: 'later' });
      expect((await expensesOf(ann).file('fuel', 'photo')).size).to.equal(PHOTO.length);
      await home.night(ann);

      sim.startSignaling();
      ann = await home.open({}, ann);
      expensesOf(ann);
      await outbox(ann).flush();
      expect(outbox(ann).state).to.include({ error: null }).and.not.have.property('localFileCount');
      expect(outbox(ann).state.rejected).to.eql([]);
      await home.night(ann);

      const bob = await home.open();
      expect(await expensesOf(bob).get('fuel')).to.eql({ id: 'fuel', photo, note: 'later' });
      await home.night(bob);
      expect(await readAlone(home, photo.id)).to.equal(true);
    }),
  );

  it(
    'finishes an upload in `close`, and does not wait for it offline',
    inHome(async home => {
      const ann = await home.open();
      const { id } = await (await openFiles(ann)).add(PHOTO, { pin: 'test' });
      await ann.close();
      expect(await readAlone(home, id)).to.equal(true);

      const bob = await home.open();
      await (await openFiles(bob)).add(sample(PIECE_BYTES, 2), { pin: 'test' });
      home.sim.stopSignaling();
      const startMs = home.sim.nowMs;
      await bob.close();
      expect(home.sim.nowMs - startMs).to.be.below(1_000);
    }),
  );

  it(
    'has a keeper upload what the server lacks: an old file, and only the lost pieces of another',
    inHome(async home => {
      let ann = await home.open({ vault: false });
      const id = await pinned(await openFiles(ann));
      await home.night(ann);
      ann = await visit(home, ann);
      expect(await readAlone(home, id)).to.equal(true);

      blobsOf(home).delete([...blobsOf(home).keys()].sort()[1]!);
      expect(await readAlone(home, id)).to.equal('away');
      const before = home.sim.vault.receivedBytes;
      await visit(home, ann);
      expect(home.sim.vault.receivedBytes - before).to.be.below(2 * PIECE_BYTES);
      expect(await readAlone(home, id)).to.equal(true);
    }),
  );

  it(
    'keeps a guarded file out, also when its keeper returns without a guard',
    inHome(async home => {
      const ann = await home.open();
      await pinned(await openFiles(ann, { authorize: () => false }));
      await ann.close();
      await visit(home, ann);
      expect(blobsOf(home).size).to.equal(0);
    }),
  );

  it(
    'commits the row of a file that does not fit, and tells the page',
    inHome(async home => {
      home.sim.vault.log.files.bytesMax = 2 * PIECE_BYTES;
      const ann = await home.open();
      const expenses = expensesOf(ann);
      await expenses.insert({ id: 'fuel', photo: await (await openFiles(ann)).add(PHOTO) });
      await outbox(ann).flush();
      await home.sim.sleep(5_000);
      expect(outbox(ann).state).to.deep.include({ pending: [], rejected: [], localFileCount: 1 });
      expect(home.problems.map(({ code, cause }) => [code, cause])).to.eql([
        ['store-full', 'vault-files'],
      ]);
      expect(blobsOf(home).size).to.equal(0);

      expensesOf(await home.open({ role: 'member' }));
      await until(home.sim, () => !outbox(ann).state.localFileCount);
    }),
  );

  it(
    'keeps the only copy of a file that does not fit, however long its author is away',
    inHome(async home => {
      const { sim } = home;
      let ann = await home.open();
      await expensesOf(ann).insert({ id: 'taxi' });
      await outbox(ann).flush();
      await home.night(ann);
      const folder = sim.vault.log.copy();
      ann = await home.open({}, ann);
      await expensesOf(ann).insert({ id: 'lunch' });
      await outbox(ann).flush();
      await home.night(ann);

      // The guest's visit ends with the commit, and meets nobody.
      home.putBack(folder);
      sim.vault.log.files.bytesMax = 0;
      let guest = await home.open();
      const expenses = expensesOf(guest);
      const photo = await (await openFiles(guest)).add(PHOTO);
      await expenses.insert({ id: 'fuel', photo });
      await outbox(guest).flush();
      expect(outbox(guest).state).to.deep.include({ pending: [], localFileCount: 1 });
      await home.night(guest);

      // Ann merges the folders, and collects garbage for longer than any period lasts.
      for (let count = 0; count < 5; count++) {
        ann = await home.open({}, ann);
        expensesOf(ann);
        await sim.sleep(60_000);
        sim.close(ann);
        await sim.sleep(50 * DAY_MS);
      }

      guest = await home.open({}, guest);
      expensesOf(guest);
      await until(sim, () => outbox(guest).state.localFileCount === 1);
      await home.night(guest);

      sim.vault.log.files.bytesMax = 2 ** 30;
      await visit(home, guest);
      expect(await readAlone(home, photo.id)).to.equal(true);
    }),
  );

  it(
    'deletes the blobs 30 days after the drop, although no two people meet',
    inHome(async home => {
      const { ann, id } = await leavePhoto(home);
      const bob = await home.open();
      await (await openFiles(bob)).unpin(id, 'test');
      await home.night(bob);
      const people = [ann, bob];
      for (const at of [0, 1, 0]) people[at] = await visit(home, people[at]);
      await home.sim.sleep(26 * DAY_MS);
      people[1] = await visit(home, people[1]);
      expect(blobsOf(home).size).to.equal(BLOB_COUNT);
      await home.sim.sleep(3 * DAY_MS);
      await visit(home, people[0]);
      expect(blobsOf(home).size).to.equal(0);
    }),
  );

  it(
    'deletes nothing by a clock that the server contradicts',
    inHome(async home => {
      const { ann, id } = await leavePhoto(home);
      let bob = await home.open({}, ann);
      await (await openFiles(bob)).unpin(id, 'test');
      await home.night(bob);
      for (const days of [40, 80, 120, 160]) {
        home.sim.setClockOffset(bob, days * DAY_MS);
        bob = await visit(home, bob);
      }
      expect(blobsOf(home).size).to.equal(BLOB_COUNT);
    }),
  );

  it(
    'keeps files through a restore, and deletes those of the lost time 30 days later',
    inHome(async home => {
      const { id } = await leavePhoto(home);
      const bob = await home.open();
      const snapshot = await bytesOf(backUp(bob, { files: false }));
      const files = await openFiles(bob);
      await files.kept(await pinned(files, sample(PIECE_BYTES, 2)));
      await home.night(bob);

      const restorer = await home.open({}, await home.restore(snapshot));
      await home.night(restorer);
      await visit(home, restorer);
      expect(blobsOf(home).size).to.equal(BLOB_COUNT + 2);
      await home.sim.sleep(30 * DAY_MS);
      await visit(home);
      expect(blobsOf(home).size).to.equal(BLOB_COUNT);
      expect(await readAlone(home, id)).to.equal(true);
    }),
  );

  it(
    'keeps a file through a change of the secret, and uploads the next one',
    inHome(async home => {
      const { id } = await leavePhoto(home);
      const bob = await home.open();
      const files = await openFiles(bob);
      const secret = await bob.changeSecret({ onSecret: () => {} });
      await files.kept(await pinned(files, sample(PIECE_BYTES, 2)));
      await home.night(bob);
      const reading = (await openFiles(await home.open({ secret }))).read(id);
      expect(isSame(await bytesOf(reading), PHOTO)).to.equal(true);
      expect(blobsOf(home).size).to.equal(BLOB_COUNT + 2);
    }),
  );

  it(
    'uploads a file again after the server has lost its folder',
    inHome(async home => {
      const ann = await home.open();
      const files = await openFiles(ann);
      const id = await pinned(files);
      await files.kept(id);
      await home.sim.sleep(5_000);
      home.putBack();
      await until(home.sim, () => ann.snapshot().vault?.status === 'unusable');
      await ann.continueWithout({ forGood: true });
      await until(home.sim, () => blobsOf(home).size === BLOB_COUNT);
      await home.night(ann);
      expect(await readAlone(home, id)).to.equal(true);
    }),
  );

  for (const hasRoom of [true, false]) {
    // The vault without room is the harder case.
    const declare = hasRoom ? long(it) : it;
    declare(
      `keeps a new device's photo from just after the folder was put back, in a vault ${hasRoom ? 'with' : 'without'} room`,
      inHome(async home => {
        const { sim } = home;
        const insert = async (ring: Tabring, expense: Expense): Promise<void> => {
          await expensesOf(ring).insert(expense);
          await outbox(ring).flush();
          await sim.sleep(4_000);
        };
        let ann = await home.open();
        await insert(ann, { id: 'taxi' });
        await home.night(ann);
        const folder = sim.vault.log.copy();
        ann = await home.open({}, ann);
        await insert(ann, { id: 'lunch' });
        await home.night(ann);

        home.putBack(folder);
        if (!hasRoom) sim.vault.log.files.bytesMax = 0;
        const guest = await home.open();
        const bytes = sample(100_000, 2);
        await expensesOf(guest).ready();
        const photo = await (await openFiles(guest)).add(bytes);
        await insert(guest, { id: 'fuel', photo });

        // Ann's browser merges the two folders. The guest leaves for good before a steward has scanned the records.
        const merged = new Promise(resolve => guest.on('lineagechange', resolve));
        ann = await home.open({}, ann);
        expensesOf(ann);
        await merged;
        await sim.sleep(1_250);
        sim.close(guest);
        await sim.sleep(10_000);
        await home.night(ann);

        sim.vault.log.files.bytesMax = 2 ** 30;
        await visit(home, ann);
        expect(await readAlone(home, photo.id, bytes)).to.equal(true);
      }),
    );
  }

  it(
    'keeps the ring and the files of a removed component open until the upload has ended',
    inHome(async home => {
      const ann = await home.open();
      const files = await openFiles(ann);
      home.sim.vault.kbps.up = 1_000;
      await pinned(files);
      const counts: number[] = [];
      for (const handle of [ann, files]) {
        delete writesOf(handle)!.endedMs; // The pause after the last write takes real time.
        afterWrites(handle, () => counts.push(blobsOf(home).size));
      }
      await until(home.sim, () => counts.length === 2);
      expect(counts).to.eql([BLOB_COUNT, BLOB_COUNT]);
    }),
  );

  it(
    'removes the vault only when a member has its files',
    inHome(async home => {
      const { id } = await leavePhoto(home);
      const bob = await home.open({ role: 'member' });
      expect(await codeOf(bob.detachVault())).to.equal('unreachable');
      const small = await openFiles(bob, { space: 0 });
      await home.sim.sleep(5_000);
      expect(await codeOf(bob.detachVault())).to.equal('unreachable');
      await small.close();

      const files = await openFiles(bob);
      await bob.detachVault();
      expect(blobsOf(home).size).to.equal(0);
      expect(isSame(await bytesOf(files.read(id)), PHOTO)).to.equal(true);
    }),
  );

  it(
    'keeps the files if the removal is called before the server has answered',
    inHome(async home => {
      const { sim } = home;
      const { id } = await leavePhoto(home);
      const former = await home.open({ role: 'member' });
      const tab = former.id;
      await sim.sleep(5_000);
      await home.night(former);
      await home.open();
      await sim.sleep(5_000);

      // Bob's line from the server is busy for four seconds. His browser has data, so it joins the other tab meanwhile.
      sim.vault.kbps.down = 8_000;
      sim.vault.transmit(tab, 'down', 4_000_000);
      const bob = await home.open({ role: 'member' }, former);
      expect(bob.snapshot().vault).to.include({ status: 'starting', runner: null });

      const code = await codeOf(bob.detachVault());
      expect([code, blobsOf(home).size]).to.eql(['unreachable', BLOB_COUNT]);

      const files = await openFiles(bob);
      await bob.detachVault();
      expect(isSame(await bytesOf(files.read(id)), PHOTO)).to.equal(true);
    }),
  );
});
