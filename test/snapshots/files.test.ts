import assert from 'node:assert/strict';
import type { Tabring } from '../../src/index.ts';
import { collection } from '../../src/services/collections/index.ts';
import {
  MemoryDisk,
  MemoryVolume,
  openFiles,
  type Files,
  type FilesError,
} from '../../src/services/files/index.ts';
import { backUp, restoreFiles, verifySnapshot } from '../../src/snapshots/index.ts';
import { JOIN, World } from '../support/world.ts';
import { bytesOf, entriesOf, restoredTab } from './world.ts';

const content = (fill: number, size = 600_000): Uint8Array => new Uint8Array(size).fill(fill);

interface Office {
  readonly world: World;
  /** The only browser that has the two files. */
  readonly keeper: Files;
  readonly ids: readonly string[];
  /** It has not opened the files. */
  readonly ring: Tabring;
}

function run(test: (office: Office) => Promise<void>): Promise<void> {
  const world = new World();
  return world.sim.drive(
    async () => {
      const ring = await world.join({ role: 'always-on' });
      const keeper = await openFiles(await world.join());
      const ids: string[] = [];
      for (const fill of [1, 2]) {
        const { id } = await keeper.add(content(fill), { copies: 1 });
        await keeper.pin(id, 'mine');
        ids.push(id);
      }
      await test({ world, keeper, ids, ring });
    },
    { withinMs: 900_000 },
  );
}

describe('the files of a backup', () => {
  it('are included unless the caller says otherwise', () =>
    run(async ({ world: { sim }, keeper, ids, ring }) => {
      const without = await verifySnapshot(await bytesOf(backUp(ring, { files: false })));
      assert.deepEqual([without.hasFiles, without.fileCount], [false, 0]);
      const bytes = await bytesOf(backUp(ring));
      for (const lost of [ring, keeper.ring]) sim.destroy(lost);
      const files = await openFiles(await sim.join(JOIN, await restoredTab(sim, bytes)));
      assert.deepEqual(await bytesOf(files.read(ids[1]!)), content(2));

      const other = await openFiles(await sim.join(JOIN));
      assert.deepEqual(await bytesOf(other.read(ids[0]!)), content(1));
    }));

  it('can be left out of a restore, and be added later', () =>
    run(async ({ world: { sim }, keeper, ids, ring }) => {
      const bytes = await bytesOf(backUp(ring));
      for (const lost of [ring, keeper.ring]) sim.destroy(lost);
      const restored = await restoredTab(sim, bytes, { replace: true, files: false });
      const files = await openFiles(await sim.join(JOIN, restored));
      assert.equal(await files.has(ids[1]!), false);

      assert.deepEqual(await restoreFiles(files, bytes), { fileCount: 2, missingFiles: [] });
      assert.deepEqual(await bytesOf(files.read(ids[1]!)), content(2));
    }));

  it('leave the disk as it was if they do not fit', () =>
    run(async ({ world: { sim }, keeper, ring }) => {
      const bytes = await bytesOf(backUp(ring));
      for (const lost of [ring, keeper.ring]) sim.destroy(lost);
      const restored = await sim.join(JOIN, await restoredTab(sim, bytes));
      const { environment } = restored;
      const volume = new MemoryVolume({ environment, isDurable: true, capacityBytes: 1_000_000 });
      const codes: unknown[] = [];
      const onError = (error: unknown): void => void codes.push((error as FilesError).code);

      await openFiles(restored, { disk: new MemoryDisk(volume), onError });
      assert.deepEqual([codes, volume.files()], [['no-space'], []]);
    }));

  it('take no room on the disk, and do not make the browser a keeper', () =>
    run(async ({ world, ids, ring }) => {
      await bytesOf(backUp(ring));
      assert.equal((await ring.partition('tabring/files/disks').range()).entries.length, 1);
      const files = await openFiles(ring, { space: 0 });
      assert.equal((await verifySnapshot(await bytesOf(backUp(ring)))).fileCount, 2);
      await world.sim.sleep(10_000);
      assert.deepEqual(await Promise.all(ids.map(id => files.has(id))), [false, false]);
      await files.prefetch(ids[0]!);
      assert.equal(await files.has(ids[0]!), true);
    }));

  it('are read whole while the application opens and closes the files with its own options', () =>
    run(async ({ ring }) => {
      const chunks: Uint8Array[] = [];
      const spaces: number[] = [];
      let files: Files | undefined;
      for await (const chunk of backUp(ring)) {
        if (chunks.push(chunk) < 4) continue;
        await files?.close();
        files = await openFiles(ring, spaces.length === 0 ? {} : { space: spaces.length });
        spaces.push(files.space);
      }
      assert.deepEqual(spaces.slice(0, 3), [1e9, 1, 2]);
      const { fileCount, missingFiles } = await verifySnapshot(new Blob(chunks as BlobPart[]));
      assert.deepEqual([fileCount, missingFiles], [2, []]);
    }));

  it('are all read from a keeper on a slow line', () =>
    run(async ({ world, keeper, ring }) => {
      for (let fill = 3; fill <= 8; fill++) {
        await keeper.add(content(fill), { copies: 1, pin: 'draft' });
      }
      world.sim.setBandwidth(keeper.ring, { uplinkKbps: 200, downlinkKbps: 20_000 });
      const { fileCount, missingFiles } = await verifySnapshot(await bytesOf(backUp(ring)));
      assert.deepEqual([fileCount, missingFiles], [8, []]);
    }));

  it('are named, and are a problem, if they do not fit or their keeper is away', () =>
    run(async ({ world, keeper, ring }) => {
      const problems: string[] = [];
      ring.on('problem', ({ error }) => problems.push(error.code));
      const lackOf = async (bytesMax?: number): Promise<string[]> => {
        const { missingFiles, bytes } = await verifySnapshot(
          await bytesOf(backUp(ring, { bytesMax })),
        );
        assert.ok(bytes <= (bytesMax ?? Infinity));
        return missingFiles.map(({ code }) => code);
      };
      assert.deepEqual([await lackOf(1_300_000), problems], [[], []]);
      assert.deepEqual(await lackOf(1_200_000), ['no-space']);
      world.sim.close(keeper.ring);
      assert.deepEqual(await lackOf(), ['away', 'away']);
      assert.deepEqual(problems, ['incomplete-backup', 'incomplete-backup']);
    }));
});

describe('a backup in a page', () => {
  it('has the offline edits that the page has awaited', () =>
    run(async ({ ring }) => {
      const notes = collection(ring, 'notes', { offline: true });
      for (const id of [1, 2, 3]) await notes.insert({ id });
      const entries = await entriesOf(await bytesOf(backUp(ring, { files: false })));
      assert.equal(entries.filter(({ type }) => type === 'row').length, 3);
    }));
});
