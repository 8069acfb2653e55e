// Beside a vault, a browser's cache of the log is its only copy. The tabs are simulated.
import { expect } from 'chai';
import { isStandbyRecord } from '../../../src/core/replication/standby/standby-key.ts';
import type { Tabring } from '../../../src/index.ts';
import { collection } from '../../../src/services/collections/index.ts';
import { SimulatedShelf } from '../../../src/simulation/world/simulated-shelf.ts';
import { readSnapshot } from '../../../src/snapshots/index.ts';
import { snapshotOfStore } from '../../../src/snapshots/store-snapshot.ts';
import { inContinuingHome, codeOf, HOME, inHome, type Home } from './home.ts';

const LOCAL = { consistency: 'local' } as const;
const MEMBER = { role: 'member' } as const;

const shelfOf = ({ sim }: Home, ring: Tabring) =>
  sim.tabOf(ring).serviceData.get('vault') as SimulatedShelf;

/** What the store of the tab's own peer has of the data. */
function storedBy({ sim }: Home, ring: Tabring): string[] {
  const { store, peer } = sim.tabOf(ring);
  const kinds = {
    cells: peer!.keeper!.cellsIn('active').length > 0,
    items: [...store.rows('items')].length > 0,
    standby: [...store.rows('meta')].some(isStandbyRecord),
  };
  return Object.keys(kinds).filter(kind => kinds[kind as keyof typeof kinds]);
}

const loadCount = ({ sim }: Home, ring: Tabring): number =>
  sim.tabOf(ring).peer!.counters.get('standby.logLoaded') ?? 0;

/** Incompressible, so that the log is compacted into blocks. */
function noise({ sim }: Home, length: number): Uint8Array {
  return Uint8Array.from({ length }, () => 256 * sim.random.next());
}

/** Ann is the runner. Bob has never been. Both are members, and the log has blocks. */
async function annAndBob(home: Home) {
  const ann = await home.open();
  for (let i = 0; i < 8; i++) await ann.put(`large ${i}`, noise(home, 60_000));
  await collection(ann, 'notes').insertAll([{ id: 'a' }, { id: 'b' }]);
  const bob = await home.open(MEMBER);
  await ann.put('k', 1);
  await home.sim.sleep(20_000);
  expect(home.sim.vault.log.blobs.size).to.be.above(0);
  return { ann, bob };
}

describe("a browser's copy of a vault", () => {
  it(
    'is its cache, which follows the log and stays on disk',
    inHome(async home => {
      const { ann, bob } = await annAndBob(home);
      expect(await bob.get('k', LOCAL)).to.equal(1);
      for (const ring of [ann, bob]) {
        expect(storedBy(home, ring)).to.eql([]);
        expect(ring.snapshot().standby).to.include({ isCurrent: true });
        expect(ring.snapshot().role).to.equal('member');
        expect(loadCount(home, ring)).to.equal(0);
      }
      await ann.put('k', 2);
      await home.sim.sleep(2_000);
      home.sim.vault.cutOff.add(ann.id).add(bob.id);
      expect(await bob.get('k', LOCAL)).to.equal(2);
      expect(home.problems).to.eql([]);
    }),
  );

  it(
    'serves local reads and a continuation on a day without the server',
    inContinuingHome(async home => {
      const { sim } = home;
      const { ann, bob } = await annAndBob(home);
      await home.night(bob, ann);
      sim.vault.cutOff.add(bob.id);
      const again = await home.open({ ...MEMBER, vault: false }, bob);
      sim.stopSignaling();
      expect(await again.get('k', LOCAL)).to.equal(1);
      const shown = await new Promise(resolve =>
        collection(again, 'notes')
          .where({})
          .observe(resolve, { localFirst: true, onError() {} }),
      );
      expect(shown).to.eql([{ id: 'a' }, { id: 'b' }]);
      expect(await codeOf(again.get('k'))).to.equal('no-majority');
      expect(again.missing?.peers.map(({ id }) => id.slice(0, 6))).to.eql(['vault-']);
      expect(again.missing?.copy).to.include({ lackingShare: 0 });
      await again.continueWithout();
      await again.transaction(async tx => tx.put('k', Number(await tx.get('k')) + 1));
      sim.vault.cutOff.clear();
      sim.startSignaling();
      await sim.sleep(60_000);
      await home.night(again);
      expect(await home.readAlone('k')).to.eql([2]);
    }),
  );

  it(
    "serves another browser's continuation, and the tab that has adopted its holder",
    inContinuingHome(async home => {
      const { sim } = home;
      const ann = await sim.join(HOME, { browser: 'ann' });
      const sibling = await sim.join(HOME, { browser: 'ann' });
      const visitor = await home.open({ store: 'memory' });
      await ann.put('k', 1);
      await sim.sleep(5_000);
      sim.close(ann);
      await sim.sleep(10_000);
      sim.stopSignaling();
      expect(await codeOf(visitor.get('k'))).to.equal('no-majority');
      expect(await sibling.get('k', LOCAL)).to.equal(1);
      await visitor.continueWithout();
      expect(await visitor.get('k')).to.equal(1);
    }),
  );

  it(
    'has a confirmed write whose outcome is not in the log yet',
    inHome(async home => {
      const ann = await home.open();
      await home.sim.sleep(20_000);
      await ann.put('k', 1);
      home.sim.stopSignaling();
      expect(await codeOf(ann.get('k'))).to.equal('no-majority');
      expect(await ann.get('k', LOCAL)).to.equal(1);
    }),
  );

  it(
    'replaces a cell and a standby copy only when it is complete',
    inHome(async home => {
      const { sim } = home;
      // Four are owners, and the fifth has a standby copy.
      const ann = await home.open({ vault: false, replicationDegree: 4 });
      const tabs = [ann];
      for (let i = 0; i < 4; i++) tabs.push(await home.open({ ...MEMBER, vault: false }));
      await ann.put('k', 1);
      await sim.sleep(30_000);
      const shelves = tabs.map(ring => {
        const shelf = Object.assign(new SimulatedShelf(), { fails: 'writes' });
        sim.tabOf(ring).serviceData.set('vault', shelf);
        return shelf;
      });
      await home.open();
      await sim.sleep(60_000);
      for (const ring of tabs) expect(storedBy(home, ring)).not.to.eql([]);
      expect(home.problems.map(({ code }) => code)).to.eql(tabs.map(() => 'store-failed'));
      for (const shelf of shelves) shelf.fails = 'never';
      await sim.sleep(120_000);
      for (const ring of tabs) expect(storedBy(home, ring)).to.eql([]);
    }),
  );

  it(
    'waits for a disk that fails, instead of continuing without the data',
    inContinuingHome(async home => {
      const { bob } = await annAndBob(home);
      home.sim.stopSignaling();
      expect(await codeOf(bob.get('k'))).to.equal('no-majority');
      shelfOf(home, bob).fails = 'always';
      home.sim.after(10_000, () => (shelfOf(home, bob).fails = 'never'));
      await bob.continueWithout();
      expect(await bob.get('k')).to.equal(1);
    }),
  );

  it(
    'is not served when it is damaged, and is fetched again',
    inHome(async home => {
      const { sim } = home;
      const { bob } = await annAndBob(home);
      const { pieces } = shelfOf(home, bob);
      pieces.set(
        [...pieces.keys()].find(key => key.startsWith('blob '))!,
        new Uint8Array(99),
      );
      // The vault's peer answers local reads until its runner notices that the server is gone.
      const stopVault = () => (sim.stopSignaling(), sim.sleep(1_000));
      await stopVault();
      expect(await codeOf(bob.get('k', LOCAL))).to.equal('no-majority');
      expect(home.problems.map(String).join()).to.match(/copy of the vault is damaged/);
      sim.startSignaling();
      await sim.sleep(30_000);
      await stopVault();
      expect(await bob.get('k', LOCAL)).to.equal(1);
    }),
  );

  it(
    'stays as it is beside an older log that has grown again',
    inHome(async home => {
      const { sim } = home;
      const { ann, bob } = await annAndBob(home);
      const earlier = [...sim.vault.log.records];
      await ann.put('k', 2);
      await sim.sleep(2_000);
      await home.night(bob, ann);
      const kept = new Map(shelfOf(home, bob).pieces);
      const { last } = sim.vault.log;
      sim.vault.log.records = earlier;
      while (sim.vault.log.last <= last) await home.readAlone('k');
      await home.open();
      const again = await home.open(MEMBER, bob);
      await sim.sleep(20_000);
      expect(shelfOf(home, again).pieces).to.eql(kept);
    }),
  );

  it(
    'drops what a compaction has replaced',
    inHome(async home => {
      const { ann, bob } = await annAndBob(home);
      for (let i = 0; i < 40; i++) await ann.put('large 0', noise(home, 60_000));
      await home.sim.sleep(5_000);
      const { log } = home.sim.vault;
      for (const ring of [ann, bob]) {
        const keys = [...shelfOf(home, ring).pieces.keys()];
        const blobs = keys.filter(key => key.startsWith('blob '));
        expect(blobs).to.have.members([...log.blobs.keys()].map(name => `blob ${name}`));
        expect(keys.filter(key => key.startsWith('record '))).to.have.length(log.records.length);
      }
    }),
  );

  it(
    'is in the file of an export',
    inHome(async home => {
      const { bob } = await annAndBob(home);
      const file = await bob.environment.external((await bob.export()).arrayBuffer());
      const snapshot = new Blob(snapshotOfStore(new Uint8Array(file)) as BlobPart[]);
      const read = async (): Promise<unknown[]> => {
        const entries = [];
        for await (const entry of readSnapshot(snapshot)) entries.push(entry);
        return entries;
      };
      expect(await bob.environment.external(read())).to.deep.include({
        type: 'key',
        key: 'k',
        value: 1,
      });
    }),
  );

  it(
    'is deleted after the removal of the vault, when the store has the data',
    inHome(async home => {
      const { ann, bob } = await annAndBob(home);
      const phone = await home.sim.join(HOME, { isLasting: false });
      await home.sim.sleep(5_000);
      await ann.detachVault();
      await home.sim.sleep(60_000);
      for (const ring of [ann, bob, phone]) {
        expect(storedBy(home, ring)).not.to.eql([]);
        expect([...shelfOf(home, ring).pieces.keys()]).to.have.members(['copies', 'revision']);
      }
    }),
  );
});

describe('a line of 64 kbit/s', () => {
  const network = { bulkBytesPerSecond: 8_000 };

  it(
    'carries the data of a vault that is removed, and of a tab that leaves, for longer than the default timeouts',
    inHome(
      async home => {
        const ann = await home.open();
        for (let i = 0; i < 6; i++) {
          await ann.put(`large ${i}`, noise(home, 100_000), { timeoutMs: 600_000 });
        }
        const startMs = home.sim.nowMs;
        await ann.detachVault();
        expect(home.sim.nowMs - startMs).to.be.above(65_000);
        const bob = await home.open(MEMBER);
        await ann.leave();
        expect(await bob.get('large 5')).to.have.length(100_000);
      },
      { network },
    ),
  );

  it(
    'carries a copy to a tab that continues, for longer than the default timeout',
    inContinuingHome(
      async home => {
        const timeoutMs = 600_000;
        const ann = await home.open();
        for (let i = 0; i < 6; i++) {
          await ann.put(`large ${i}`, noise(home, 100_000), { timeoutMs });
        }
        const visitor = await home.open({ store: 'memory' });
        home.sim.stopSignaling();
        expect(await codeOf(visitor.get('k'))).to.equal('no-majority');
        expect(await codeOf(visitor.continueWithout({ timeoutMs: 1_000 }))).to.equal('timeout');
        const startMs = home.sim.nowMs;
        await visitor.continueWithout();
        expect(home.sim.nowMs - startMs).to.be.above(65_000);
        expect(visitor.lineage.isContinuation).to.equal(true);
        expect(await visitor.get('large 5')).to.have.length(100_000);
      },
      { network },
    ),
  );

  it(
    'carries the data of a new owner once',
    inHome(
      async home => {
        const { sim } = home;
        const ann = await home.open({ vault: false });
        for (let i = 0; i < 8; i++) await ann.put(`large ${i}`, noise(home, 40_000));
        const before = sim.messageBytes;
        const bob = await home.open({ ...MEMBER, vault: false });
        await sim.sleep(100_000);
        expect(storedBy(home, bob)).to.eql(['cells', 'items']);
        expect(sim.messageBytes - before).to.be.within(320_000, 480_000);
      },
      { network, hasCodec: true },
    ),
  );
});
