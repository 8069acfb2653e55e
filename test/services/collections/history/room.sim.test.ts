// Which entries give way when a vault lacks room, and which never do.
import { expect } from 'chai';
import type { Tabring, Transaction } from '../../../../src/index.ts';
import { asService, asUpkeep } from '../../../../src/kit/transactions.ts';
import { VaultServer } from '../../../../src/runtime/vault/server/vault-server.ts';
import { history, type HistoryPage } from '../../../../src/services/collections/history/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { noise } from '../../../runtime/vault/group-life/book.ts';
import { codeOf, DAY_MS, inHome, type Home } from '../../../runtime/vault/home.ts';
import { Stubs } from '../../../support/stubs.ts';
import { until } from '../../../support/world.ts';
import { entriesOf, newest } from './club.ts';

const QUOTA_BYTES = 200_000;

type Page = ReturnType<typeof openPage>;

function openPage(ring: Tabring, indexes = {}) {
  const rows = collection(ring, 'rows', { indexes });
  return { ring, rows, log: history(ring, { of: [rows], author: 'Ann' }) };
}

/** Ann's page, in a vault with a small quota. */
async function open(home: Home): Promise<Page> {
  home.sim.vault.log.dataBytesMax = QUOTA_BYTES;
  return openPage(await home.open());
}

/** Leaves 20 entries of 4 kB, which are two fifths of the quota. The newest is the deletion of the row `rent`. */
async function live({ rows }: Page): Promise<void> {
  for (let count = 0; count < 9; count++) {
    await rows.insert({ id: count, scan: noise(count, 4_000) });
    await rows.delete(count);
  }
  await rows.insert({ id: 'rent', scan: noise(99, 4_000) });
  await rows.delete('rent');
}

/** The server lowers the vault's limit, and the vault's own quota stays. */
async function press({ sim }: Home, bytesMax: number | null): Promise<void> {
  sim.vault.log.usualBytesMax = bytesMax === null ? null : QUOTA_BYTES;
  sim.vault.log.dataBytesMax = bytesMax ?? QUOTA_BYTES;
  await sim.sleep(5_000);
}

/** Writes keys that have no entries until the vault refuses one, and resolves to their number. */
async function fill({ ring }: Page): Promise<number> {
  for (let count = 0; count < 100; count++) {
    const code = await codeOf(ring.put(`key ${count}`, noise(1_000 + count, 5_000)));
    if (code === 'store-full') return count;
  }
  throw new Error('the vault takes more than its quota');
}

const scans = (count: number) =>
  Array.from({ length: count }, (_, at) => ({ id: `r${at}`, scan: noise(500 + at, 1_000) }));

describe('the history under pressure from outside', () => {
  for (const [cause, bytesMax] of [
    ["the server's disk is low", 0],
    ['the server is full', 30_000],
  ] as const) {
    it(
      `loses no entry while ${cause}, and records the edits that pass`,
      inHome(async home => {
        const page = await open(home);
        const { ring, rows, log } = page;
        await live(page);
        await rows.insert({ id: 'kitty', cents: 100 });
        await rows.insert({ id: 'photo', scan: noise(1, 4_000) });
        const before = await entriesOf(log);

        await press(home, bytesMax);
        expect(await codeOf(rows.insert({ id: 'new' }))).to.equal('store-full');
        expect(await codeOf(rows.insertAll(scans(3)))).to.equal('store-full');
        expect(await codeOf(ring.put('key', 'value'))).to.equal('store-full');
        await rows.update('kitty', { cents: 101 });
        await rows.delete('photo');
        await press(home, null);

        const { entries, droppedUntilMs } = await log.page();
        const [deletion, update, ...others] = entries;
        expect([others, droppedUntilMs]).to.eql([before, undefined]);
        expect(update!.changes[0]!.after).to.eql({ cents: 101 });
        expect(deletion!.canRevert, 'it is short only if that makes room').to.equal(bytesMax === 0);
      }),
    );
  }

  it(
    'loses no entry at a server that does not name the quota',
    inHome(async home => {
      const stubs = new Stubs();
      const { add } = Object.getOwnPropertyDescriptors(VaultServer.prototype);
      stubs.replace(VaultServer.prototype, 'add', function (this: VaultServer, tab) {
        const send = tab.send.bind(tab);
        tab.send = frame => {
          Reflect.deleteProperty(frame, 'quotaBytes');
          send(frame);
        };
        return add.value!.call(this, tab);
      });
      const page = await open(home).finally(() => stubs.restore());

      await live(page);
      await fill(page);
      expect(await entriesOf(page.log)).to.have.length(20);
    }),
  );

  it(
    'loses no entry to a visit that only reads, even above the quota',
    inHome(async home => {
      const ann = await open(home);
      await live(ann);
      await home.night(ann.ring);
      home.sim.vault.log.dataBytesMax = 50_000;

      const bob = openPage(await home.open(), { byName: ['name'] });
      await bob.rows.ready();
      // The library writes in such a visit too, also while a transaction of the application reads.
      const claim = async (tx: Transaction) => tx.put('claim', true);
      expect(await codeOf(asService(bob.ring).transaction(claim))).to.equal('store-full');
      await bob.ring.transaction(() => asUpkeep(bob.ring).transaction(claim));
      await home.sim.sleep(60_000);
      expect(bob.ring.snapshot().vault).to.include({ status: 'full', quotaBytes: 50_000 });
      expect(await entriesOf(bob.log)).to.have.length(20);
    }),
  );
});

describe("the history at the vault's own quota", () => {
  it(
    'keeps its newest tenth, and says that it has dropped the rest until that would have expired',
    inHome(async home => {
      const page = await open(home);
      const { log } = page;
      await live(page);
      const before = await entriesOf(log);
      let observed: HistoryPage | undefined;
      log.observe(shown => (observed = shown));

      expect(await fill(page), 'the other writes get the rest').to.be.within(32, 38);
      const { entries, droppedUntilMs } = await log.page();
      expect(entries).to.eql(before.slice(0, 5));
      expect(droppedUntilMs).to.be.closeTo(before[5]!.atMs, 1);
      await home.sim.sleep(2_000);
      expect(observed!.droppedUntilMs).to.equal(droppedUntilMs);

      await home.night(page.ring);
      await home.sim.sleep(91 * DAY_MS);
      const later = openPage(await home.open());
      await home.sim.sleep(10_000);
      expect(await later.log.page()).to.eql({ entries: [], end: null });
    }),
  );

  it(
    'shortens the entry of an import, and not the tenth before it',
    inHome(async home => {
      const page = await open(home);
      const { rows, log } = page;
      await live(page);
      const tenth = (await entriesOf(log)).slice(0, 5);

      // With a check, an import commits about 20 rows at a time. The quota is reached before its last commit.
      const items = collection(page.ring, 'items', { checks: { any: () => {} } });
      history(page.ring, { of: [items] });
      expect(await items.insertAll(scans(140))).to.equal(140);
      const [imported, ...others] = await entriesOf(log);
      expect(imported).to.include({ rowCount: 140, canRevert: false });
      expect(others).to.eql(tenth);

      await log.revert(tenth[0]!.id);
      expect(await rows.get('rent')).to.include({ id: 'rent' });
    }),
  );

  it(
    'keeps the tenth before an import that has filled the vault in one commit',
    inHome(async home => {
      const page = await open(home);
      const { rows, log } = page;
      await live(page);
      const tenth = (await entriesOf(log)).slice(0, 4);
      await rows.insertAll(scans(110));
      expect(await newest(log)).to.include({ canRevert: true });

      await rows.insert({ id: 'next' });
      const [, imported, ...others] = await entriesOf(log);
      expect(imported).to.include({ rowCount: 110, canRevert: false });
      expect(others.slice(0, 4)).to.eql(tenth);
    }),
  );

  it(
    'takes back an import that has filled the vault, and shortens only the entry of the revert',
    inHome(async home => {
      const { ring, rows, log } = await open(home);
      await rows.insertAll(scans(110));
      await until(home.sim, () => ring.snapshot().vault?.status === 'full');
      const imported = await newest(log);

      expect(await log.revert(imported.id)).to.equal(true);
      expect(await rows.where({}).count()).to.equal(0);
      const [revert, ...others] = await entriesOf(log);
      expect(revert).to.include({ reverts: imported.id, rowCount: 110, canRevert: false });
      expect(others).to.eql([imported]);
    }),
  );

  it(
    'drops newer entries for the revert of the oldest one',
    inHome(async home => {
      const page = await open(home);
      const { ring, rows, log } = page;
      await rows.insert({ id: 'first' });
      const oldest = await newest(log);
      await live(page);
      await ring.put('ballast', noise(1, 130_000));
      await until(home.sim, () => ring.snapshot().vault?.status === 'full');

      expect(await log.revert(oldest.id)).to.equal(true);
      const { entries, droppedUntilMs } = await log.page();
      expect(droppedUntilMs).to.be.above(oldest.atMs);
      expect(entries.at(-1)).to.eql(oldest);
    }),
  );

  it(
    'gives a deletion a short entry if only that makes room',
    inHome(async home => {
      const page = await open(home);
      const { rows, log } = page;
      await rows.insert({ id: 'lunch', cents: 900 });
      // Its entry fits into the tenth, so no later write could shorten it.
      await rows.insert({ id: 'video', scan: noise(1, 18_000) });
      await fill(page);

      await rows.delete('lunch');
      await rows.delete('video');
      await rows.insert({ id: 'next' });
      const entries = await entriesOf(log);
      expect(entries.map(({ changes, canRevert }) => `${changes[0]!.id} ${canRevert}`)).to.eql([
        'next true',
        'video false',
        'lunch true',
        'video true',
        'lunch true',
      ]);
    }),
  );
});
