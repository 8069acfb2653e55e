// A vault is created, filled, compacted and removed, in simulated tabs.
import { expect } from 'chai';
import { Absences } from '../../../src/core/replication/lineage/absences.ts';
import type { Tabring } from '../../../src/index.ts';
import { collection, outbox } from '../../../src/services/collections/index.ts';
import { olderCores } from '../../support/older-core.ts';
import { restoredStubs } from '../../support/stubs.ts';
import { codeOf, DAY_MS, HOME, inHome, isRunner, type Home } from './home.ts';

const logBytes = ({ sim }: Home): number =>
  [...sim.vault.log.records, ...sim.vault.log.blobs.values()].reduce(
    (sum, { length }) => sum + length,
    0,
  );

/** Bytes that cannot be compressed. */
const noise = ({ sim }: Home, length: number): Uint8Array =>
  new Uint8Array(length).map(() => sim.random.below(256));

describe('a vault', () => {
  const stubs = restoredStubs();

  it(
    'needs a secret, and room on the server',
    inHome(async home => {
      expect(await codeOf(home.open({ secret: undefined }))).to.equal('invalid-argument');
      home.sim.vault.log.noRoom = 'the server has too many vaults';
      expect(await codeOf(home.open())).to.equal('vault-refused');
    }),
  );

  it(
    'is created without a scan of all slots for each slot that its founder gives up',
    inHome(
      async home => {
        const { blocked } = Absences.prototype;
        let scanCount = 0;
        stubs.replace(Absences.prototype, 'blocked', function (this: Absences) {
          scanCount += 1;
          return blocked.call(this);
        });

        await home.open();
        await home.sim.sleep(5_000);

        expect(scanCount).to.be.below(256);
      },
      { slotCount: 256 },
    ),
  );

  it(
    'is not created beside an always-on peer',
    inHome(async home => {
      await home.open({ role: 'always-on', vault: false });
      const ann = await home.open();
      await ann.put('k', 1);
      await home.sim.sleep(5_000);
      home.sim.vault.log.noRoom = 'that does not matter here';
      await home.sim.join(HOME);
      expect(home.sim.vault.log.exists).to.equal(false);
      expect(ann.snapshot().vault).to.equal(undefined);
      expect(home.problems.map(({ message }) => message)).to.eql([
        'no vault is created: the network has an always-on peer',
      ]);
    }),
  );

  it(
    'takes the data of tabs of release 0.9.0, and gives it back',
    inHome(
      async home => {
        const old = await home.open({ vault: false });
        await old.put('old', 1);
        const ann = await home.open();
        await old.put('beside', 2);
        await home.night(old, ann);
        expect(await home.readAlone('old', 'beside')).to.eql([1, 2]);
        const [again, bob] = [
          await home.open({ role: 'member' }, ann),
          await home.open({ role: 'member' }),
        ];
        await bob.put('new', 3);
        await bob.detachVault();
        expect(home.sim.vault.log.records).to.have.length(1);
        const later = await home.open();
        home.sim.stopSignaling();
        await home.sim.sleep(2_000);
        for (const ring of [again, bob, later]) {
          expect(await Promise.all(['old', 'beside', 'new'].map(key => ring.get(key)))).to.eql([
            1, 2, 3,
          ]);
          expect(ring.snapshot().vault).to.equal(undefined);
        }
        expect(home.problems).to.eql([]);
      },
      { coreOf: olderCores('20463286', ({ number }) => number === 1) },
    ),
  );

  for (const options of [{}, { role: 'guest' }, { role: 'member', store: 'memory' }] as const) {
    it(
      `is not removed by a lone new device with ${JSON.stringify(options)}`,
      inHome(async home => {
        await home.night(await home.open());
        const visitor = await home.open(options);
        expect(await codeOf(visitor.detachVault())).to.equal('unreachable');
        await visitor.put('k', 1);
        await home.night(visitor);
        expect(await home.readAlone('k')).to.eql([1]);
      }),
    );
  }

  it(
    'refuses more data in every tab when it is full, and still reads and deletes',
    inHome(async home => {
      home.sim.vault.log.dataBytesMax = 300_000;
      const [ann, bob] = [await home.open(), await home.open()];
      const notes = collection(bob, 'notes', { indexes: { n: ['n'] } });
      await notes.insertAll(Array.from({ length: 200 }, (_, n) => ({ id: `r${n}`, n })));
      await ann.put('large', noise(home, 400_000));
      const writes = [ann.put('k', 1), bob.put('l', 1), notes.insert({ id: 'x', n: 0 })];
      expect(await Promise.all(writes.map(codeOf))).to.eql(writes.map(() => 'store-full'));
      await home.sim.sleep(2_000);
      expect(bob.snapshot().vault?.status).to.equal('full');
      await notes.delete('r0');
      await bob.transaction(async tx => {
        await Promise.all(Array.from({ length: 198 }, (_, n) => notes.in(tx).delete(`r${n + 1}`)));
      });
      await home.night(ann, bob);
      const later = await home.open();
      expect(
        await collection(later, 'notes', { indexes: { n: ['n'] } })
          .where({})
          .all(),
      ).to.have.length(1);
      await later.delete('large');
      await later.put('k', 1);
    }),
  );

  it(
    'takes an import that fits only when it is compressed',
    inHome(async home => {
      home.sim.vault.log.dataBytesMax = 1_500_000;
      const ann = await home.open();
      for (let i = 0; i < 100; i++) await ann.put(`k${i}`, 'row '.repeat(10_000));
      expect(ann.snapshot().vault?.status).to.equal('running');
    }),
  );

  it(
    'is detached by a member that has just joined, also under the former name of the call',
    inHome(async home => {
      await home.night(await home.open());
      await (await home.open({ role: 'member' })).detachVault();
      expect(home.sim.vault.log.isEnded).to.equal(true);
    }),
  );

  it(
    'rejects an offline edit when it is full, and commits the deletion behind it',
    inHome(async home => {
      home.sim.vault.log.dataBytesMax = 100_000;
      const ann = await home.open();
      const notes = collection(ann, 'notes', { offline: true });
      outbox(ann).listen(() => {}); // The page shows its rejected edits.
      const decided = async (edit: Promise<unknown>) => {
        await edit;
        await home.sim.sleep(3_000);
        expect(outbox(ann).state.pending).to.eql([]);
        return outbox(ann).state.rejected;
      };
      await decided(notes.insert({ id: 'large', bytes: noise(home, 120_000) }));
      const [rejected] = await decided(notes.insert({ id: 'small' }));
      expect(rejected?.error).to.deep.include({
        code: 'store-full',
        limit: { name: 'vault-bytes', max: 100_000 },
      });
      await decided(notes.delete('large'));
      expect(await decided(outbox(ann).retry(rejected!.id))).to.eql([]);
      expect(await notes.where({}).all()).to.eql([{ id: 'small' }]);
    }),
  );

  it(
    'keeps its log bounded although each runner leaves right after a write',
    inHome(async home => {
      let ring = await home.open();
      const bytes = noise(home, 50_000);
      for (let i = 0; i < 10; i++) await ring.put(`k${i}`, bytes);
      for (let i = 0; i < 50; i++) {
        await ring.put('k0', bytes.with(0, i));
        ring = await home.open({}, ring);
        expect(logBytes(home)).to.be.below(5 * 500_000);
      }
      await home.night(ring);
      expect(await home.readAlone('k0', 'k9')).to.eql([bytes.with(0, 49), bytes]);
    }),
  );

  it(
    'drops a deleted value from its log at the first visit a day later',
    inHome(async home => {
      const ann = await home.open();
      await ann.put('private', noise(home, 15_000)); // Too little to begin a compaction.
      await ann.delete('private');
      await home.sim.sleep(5_000);
      home.sim.close(ann);
      expect(logBytes(home)).to.be.above(15_000);
      await home.sim.sleep(DAY_MS);
      await home.open();
      await home.sim.sleep(2_000);
      expect(logBytes(home)).to.be.below(10_000);
    }),
  );

  it(
    'sends a returning browser only the new records',
    inHome(async home => {
      const ann = await home.open();
      await ann.put('large', noise(home, 500_000));
      await home.sim.sleep(5_000);
      await home.night(ann);
      const bob = await home.open();
      await bob.put('k', 1);
      await home.night(bob);
      const before = home.sim.vault.sentBytes;
      expect(await (await home.open({}, ann)).get('k')).to.equal(1);
      expect(home.sim.vault.sentBytes - before).to.be.below(50_000);
    }),
  );
});

describe('a vault on a slow line', () => {
  async function fill(home: Home, count: number): Promise<Tabring> {
    const ring = await home.open();
    const bytes = noise(home, 10_000);
    await Promise.all(Array.from({ length: count }, (_, i) => ring.put(`k${i}`, bytes)));
    await home.sim.sleep(5_000);
    return ring;
  }

  it(
    'commits writes during a compaction at 64 kbit/s, and keeps its runner',
    inHome(async home => {
      const { vault } = home.sim;
      const ann = await fill(home, 12);
      const bob = await home.open();
      vault.kbps.up = 64;
      const first = vault.log.first;
      await ann.put('large', noise(home, 130_000), { timeoutMs: 120_000 }); // It makes a compaction due.
      await bob.put('note', 'behind the large value', { timeoutMs: 120_000 });
      let count = 0;
      for (; vault.log.first === first; count++) {
        await bob.put('note', count, { timeoutMs: 10_000 });
        expect([isRunner(ann), count < 50]).to.eql([true, true]);
        await home.sim.sleep(1_000);
      }
      expect(count).to.be.above(2);
      expect(home.problems).to.eql([]);
    }),
  );

  it(
    "lets a new device join after a long download, shows its progress, and keeps the caller's timeout",
    inHome(async home => {
      await home.night(await fill(home, 80));
      home.sim.vault.kbps.down = 64;
      expect(await codeOf(home.open({ timeoutMs: 30_000 }))).to.equal('timeout');
      const [startMs, shares] = [home.sim.nowMs, [] as number[]];
      const bob = await home.open({ onProgress: share => shares.push(share) });
      expect(home.sim.nowMs - startMs).to.be.above(90_000);
      expect(shares).to.have.length.above(10);
      expect(shares.at(-1)).to.equal(1);
      expect(shares).to.eql(shares.toSorted((a, b) => a - b));
      expect(bob.snapshot().vault)
        .to.include({ status: 'running' })
        .and.not.have.property('progress');
      expect(await bob.get('k79')).to.have.length(10_000);
      expect(home.problems).to.eql([]);
    }),
  );
});
