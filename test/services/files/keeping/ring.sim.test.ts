import { expect } from 'chai';
import { TabringError } from '../../../../src/index.ts';
import type { MemoryVolume } from '../../../../src/services/files/index.ts';
import { codesOf } from '../../../support/errors.ts';
import { seedsTo } from '../../../support/scale.ts';
import { bytesOf, codeOf, isSame, sample, simulateFiles } from '../world.ts';
import { runOnRing } from './on-ring.ts';

describe('keeping files (simulated)', () => {
  for (const seed of seedsTo(2)) {
    it(`survives a merge and faults, and leaves no garbage (seed ${seed})`, async () => {
      const { violations, counts } = await runOnRing(seed);
      expect(violations).to.eql([]);
      expect(counts).to.include.keys('merges', 'droppedApart', 'survivors', 'deleted');
      expect(counts).to.include.keys('wrongClocks', 'departures');
    });
  }

  it('pins with the transaction of the application, or not at all', () =>
    simulateFiles(
      1,
      async ({ simulation, files: [files] }) => {
        const { ring } = files!;
        const [kept, dropped] = [
          await files!.add(sample(3_000, 1), { pin: 'draft' }),
          await files!.add(sample(3_000, 2), { pin: 'draft' }),
        ];
        await ring.transaction(tx => files!.in(tx).pin(kept.id, 'post/1'));
        const failing = ring.transaction(async tx => {
          await files!.in(tx).pin(dropped.id, 'post/2');
          await files!.in(tx).unpin(kept.id, 'post/1');
          tx.put('post/2', dropped.id);
          await files!.in(tx).pin('0'.repeat(64), 'post/2');
        });
        expect(await codeOf(failing)).to.equal('not-found');
        const unawaited = ring.transaction(tx => {
          tx.put('post/2', dropped.id);
          void files!.in(tx).pin(dropped.id, 'post/2');
        });
        expect(await codesOf(TabringError)(unawaited)).to.equal('invalid-argument');
        await simulation.sleep(10_000);
        expect([await files!.has(kept.id), await files!.has(dropped.id)]).to.eql([true, false]);
        expect(await ring.get('post/2')).to.equal(undefined);
      },
      {
        files: { timing: { addedMs: 1_000, releasedMs: 1_000, collectMs: 1_000, auditMs: 1_000 } },
      },
    ));

  it('rejects a read with away within 3 s, and waits for the keeper if asked to', () =>
    simulateFiles(4, async ({ simulation, files, volumes, crash, open }) => {
      const [reader, keeper] = [files[0]!, files[3]!];
      const { id } = await keeper.add(sample(3_000), { copies: 1 });
      crash(keeper);
      const startMs = simulation.nowMs;
      expect(await codeOf(reader.blob(id))).to.equal('away');
      expect(simulation.nowMs - startMs).to.be.below(3_000);
      const waiting = bytesOf(reader.read(id, { wait: true }));
      await open({}, volumes[3]);
      expect(isSame(await waiting, sample(3_000))).to.equal(true);
    }));

  it('names an absent keeper that has answered just before its crash', () =>
    simulateFiles(4, async ({ files, crash }) => {
      const [reader, keeper] = [files[0]!, files[3]!];
      const { id } = await keeper.add(sample(3_000), { copies: 1 });
      await reader.status(id);
      crash(keeper);
      expect(await reader.blob(id).catch(String)).to.include(`absent disks: ${keeper.diskId}`);
    }));

  it('touches only the row of each disk, once, in five idle minutes', () =>
    simulateFiles(2, async ({ simulation, files, rings }) => {
      const added = await Promise.all(
        // Without the name of a pin, add would look for one after a minute.
        [1, 2, 3].map(n => files[0]!.add(sample(3_000, n), { copies: 2, pin: 'draft' })),
      );
      await Promise.all(added.map(({ id }) => files[0]!.kept(id)));
      await simulation.sleep(10_000);
      const started = (kind: 'reads' | 'writes'): number =>
        rings.reduce((sum, ring) => {
          const { normal, background } = ring.metrics({ slots: false }).calls;
          return sum + normal[kind].started + background[kind].started;
        }, 0);
      const [reads, writes] = [started('reads'), started('writes')];
      await simulation.sleep(300_000);
      // Each write of a disk's row reads that row first.
      expect([started('reads') - reads, started('writes') - writes]).to.eql([2, 2]);
    }));

  it('finds its files again in a network that has begun anew', async () => {
    let id = '';
    let volume!: MemoryVolume;
    await simulateFiles(1, async ({ files, volumes, crash }) => {
      ({ id } = await files[0]!.add(sample(3_000)));
      volume = volumes[0]!;
      crash(files[0]!);
    });
    await simulateFiles(
      2,
      async ({ simulation, files, open }) => {
        expect(await codeOf(files[0]!.pin(id, 'post/1'))).to.equal('not-found');
        await open({}, volume);
        await simulation.sleep(40_000);
        await files[0]!.pin(id, 'post/1');
        expect((await files[0]!.status(id)).state).to.equal('kept');
      },
      { simulation: { seed: 2 } },
    );
  });
});
