import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  createBackup,
  openBackup,
  type Backup,
  type SavedSnapshot,
  type Snapshot,
} from '../../../src/apps/backup/index.ts';
import { drive, zip, type ItemFailure } from '../../../src/apps/drive/index.ts';
import { chunksOf } from '../../../src/kit/chunks.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { collect, dataOf, ODD_NAMES, unzip } from '../drive/world.ts';
import {
  bytesOf,
  isSame,
  sample,
  simulateFiles,
  type FilesWorld,
  type WorldOptions,
} from '../../services/files/world.ts';
import { codeOf } from '../../services/queues/world.ts';
import { isLong } from '../../support/scale.ts';

/** Several chunks, or with `--long` several packs. */
const LARGE = isLong ? 20_000_000 : 1_100_000;

/** Contents by path. A folder has null. */
type Contents = ReadonlyMap<string, Uint8Array | null>;

const folderOf = (contents: Contents) =>
  Array.from(contents, ([path, bytes]) => (bytes ? { path, data: dataOf(bytes) } : { path }));

async function expectRestores(
  simulation: Simulation,
  backup: Backup,
  snapshot: Snapshot,
  contents: Contents,
): Promise<void> {
  const items = await collect(backup.restore(snapshot));
  expect(items.map(({ path }) => path)).to.have.members([...contents.keys()]);
  for (const { path, data } of items) {
    const bytes = data && new Uint8Array(await simulation.external(data.arrayBuffer()));
    const expected = contents.get(path);
    expect(bytes && expected ? isSame(bytes, expected) : !bytes && !expected, path).to.equal(true);
  }
}

type World = FilesWorld & Awaited<ReturnType<typeof createBackup>>;

/** The owner's browser and one keeper. */
const scenario =
  (test: (world: World) => Promise<void>, options: WorldOptions = {}) =>
  (): Promise<string> =>
    simulateFiles(
      2,
      async world =>
        test({ ...world, ...(await createBackup(world.files[0]!, { account: 'ann' })) }),
      { files: { copies: 1 }, simulation: { slotCount: 4, hasCodec: false }, ...options },
    );

const rowCountOf = async ({ rings }: World): Promise<number> =>
  (await rings[0]!.partition('tabring/backup/ann').size()).rows;

function listed({ failures, ...snapshot }: SavedSnapshot): Snapshot {
  expect(failures).to.eql([]);
  return snapshot;
}

const keptBytesOf = ({ volumes }: World): number[] => volumes.map(one => one.usage().keptBytes);

/** A save that is aborted when it has stored everything, and waits for the keepers. */
async function interrupt(backup: Backup, contents: Contents, label = ''): Promise<void> {
  const lid = new AbortController();
  const saving = backup.save(folderOf(contents), {
    label,
    signal: lid.signal,
    onProgress: progress => progress.phase === 'keeping' && progress.keptCount > 0 && lid.abort(),
  });
  expect(await codeOf(saving)).to.equal('aborted');
}

describe('a backup', () => {
  it(
    'restores odd names, empty files and folders, and a large file, in a new browser',
    scenario(async ({ simulation, files, open, backup, passphrase }) => {
      const contents = new Map<string, Uint8Array | null>([
        ...[...ODD_NAMES, 'Cafe\u0301.txt'].map(
          (name, i) => [`${name}/${name}`, sample(50, i)] as const,
        ),
        ['empty file', new Uint8Array()],
        ['empty/folder', null],
        ['large', sample(LARGE, 99)],
      ]);
      const first = await backup.save(folderOf(contents), { label: 'Home' });
      expect(first).to.include({ label: 'Home', fileCount: 16, size: LARGE + 700 });

      const changed = new Map(contents).set('new', sample(3_000, 77));
      const second = await backup.save(folderOf(changed), { label: 'Home' });
      expect(second.addedBytes).to.be.within(3_000, first.addedBytes / 100);
      await backup.forget(first);
      expect(await codeOf(collect(backup.restore(first)))).to.equal('not-found');

      await files[0]!.close();
      const typed = ` ${passphrase.toUpperCase().replaceAll(' ', ',\n')} `;
      const again = await openBackup(await open({ space: 0 }), {
        account: 'ann',
        passphrase: typed,
      });
      expect(await again.snapshots()).to.deep.equal([listed(second)]);
      await expectRestores(simulation, again, second, changed);
      expect(await collect(again.restore(second, { path: 'empty' }))).to.eql([
        { path: 'empty/folder' },
      ]);
    }),
  );

  it(
    'refuses wrong passphrases, taken accounts and bad paths, and ignores foreign records',
    scenario(async ({ rings, files: [files], backup, passphrase }) => {
      const words = passphrase.split(' ');
      expect(words).to.have.length(8);
      const wrong = [words.toReversed(), words.slice(1), words.with(3, 'qqq')];
      for (const each of wrong) {
        const opening = openBackup(files!, { account: 'ann', passphrase: each.join(' ') });
        expect(await codeOf(opening)).to.equal('wrong-passphrase');
      }
      expect(await codeOf(openBackup(files!, { account: 'bob', passphrase }))).to.equal(
        'not-found',
      );
      expect(await codeOf(createBackup(files!, { account: 'ann' }))).to.equal('exists');
      for (const paths of [['../a'], ['/a'], ['a//b'], ['a/.'], [''], ['a', 'a']]) {
        const saving = backup.save(paths.map(path => ({ path })));
        expect(await codeOf(saving), paths.join()).to.equal('invalid-argument');
      }

      const empty = await backup.save([]);
      const partition = rings[1]!.partition('tabring/backup/ann');
      await partition.put('snapshot/copy', (await partition.get(`snapshot/${empty.id}`))!);
      await partition.put('snapshot/other', 'a.b.c.d.e');
      expect(await backup.snapshots()).to.deep.equal([listed(empty)]);
      expect(await collect(backup.restore(empty))).to.deep.equal([]);
    }),
  );

  it(
    'waits for another browser, lists no unfinished snapshot, and stores again what is away',
    scenario(async world => {
      const { simulation, files, open, backup } = world;
      const contents = new Map([['a', sample(50_000)]]);
      await backup.save(folderOf(contents));
      await files[1]!.close();
      await simulation.sleep(5_000);

      const signal = files[0]!.ring.environment.timeout(15_000);
      const other = folderOf(new Map([['b', sample(50_000, 2)]]));
      expect(await codeOf(backup.save(other, { signal }))).to.equal('aborted');
      expect(await backup.snapshots()).to.have.length(1);
      // The key, the snapshot, and the part that a retry would use.
      expect(await rowCountOf(world)).to.equal(3);

      await open();
      const again = await backup.save(folderOf(contents));
      await expectRestores(simulation, backup, again, contents);
    }),
  );

  it(
    'stays within the space that its browser offers',
    scenario(
      async ({ backup }) => {
        const save = (seed: number) =>
          backup.save(folderOf(new Map([['a', sample(60_000, seed)]])));
        const first = await save(1);
        expect(await codeOf(save(2))).to.equal('over-quota');
        await backup.forget(first.id);
        await save(2);
        expect(await codeOf(backup.forget(first))).to.equal('not-found');
      },
      { files: index => ({ copies: 1, space: index === 0 ? 100_000 : 1e9 }) },
    ),
  );

  it(
    'waits for another browser also for a few bytes, and for packs that this browser keeps',
    scenario(async ({ files, volumes, open, backup, passphrase }) => {
      const contents = new Map([['codes', sample(100)]]);
      await backup.save(folderOf(contents));
      await files[0]!.close();
      const second = await openBackup(files[1]!, { account: 'ann', passphrase });
      const alone = second.save(folderOf(contents), { timeoutMs: 10_000 });
      expect(await codeOf(alone)).to.equal('timeout');
      await open();
      const { addedBytes: indexBytes } = await second.save(folderOf(contents));
      const [pack] = volumes[1]!.files();
      expect(volumes[2]!.file(pack!.id)).to.include({ retention: 'kept', missing: 0 });
      expect(indexBytes).to.be.below(400);
    }),
  );

  it(
    'reuses what an interrupted save has sent, and frees what no snapshot needs',
    scenario(
      async world => {
        const { simulation, files, open, backup, passphrase } = world;
        const contents = new Map([['a', sample(60_000)]]);
        await interrupt(backup, contents);
        await files[0]!.close();
        const reloaded = await open({}, world.volumes[0]);
        const again = await openBackup(reloaded, { account: 'ann', passphrase });
        const saved = await again.save(folderOf(contents));
        expect(saved.addedBytes).to.be.below(1_000);
        expect(await rowCountOf(world)).to.equal(2);
        await expectRestores(simulation, again, saved, contents);
        await again.forget(saved);

        await interrupt(again, new Map([['b', sample(60_000, 2)]]), 'another folder');
        await again.forget(await again.save(folderOf(contents)));
        expect([...keptBytesOf(world), await rowCountOf(world)]).to.eql([0, 0, 0, 1]);
      },
      { files: index => ({ copies: 1, space: index === 1 ? 100_000 : 1e9 }) },
    ),
  );

  it(
    'loses no pack of a running save when the snapshot that had it is forgotten',
    scenario(async ({ simulation, backup }) => {
      const contents = new Map([['a', sample(5_000)]]);
      const first = await backup.save(folderOf(contents));
      async function* folder(): AsyncGenerator<ReturnType<typeof folderOf>[number]> {
        yield* folderOf(contents);
        await backup.forget(first);
      }
      const second = await backup.save(folder());
      expect(second.addedBytes).to.be.below(1_000);
      await expectRestores(simulation, backup, second, contents);
    }),
  );

  it(
    'skips and names a file that has changed, and lists its paths',
    scenario(async ({ simulation, backup }) => {
      const changed = new DOMException('changed', 'NotReadableError');
      const failing = (error: Error) => ({
        stream: () => new ReadableStream<Uint8Array>({ pull: stream => stream.error(error) }),
      });
      const shrunk = Object.defineProperty(new Blob(['ab']), 'size', { value: 3 });
      const saved = await backup.save([
        { path: 'a/changed', data: failing(changed) },
        { path: 'a/good', data: dataOf('good'), modifiedAt: 5 },
        { path: 'shrunk', data: shrunk },
        { path: 'b' },
      ]);
      expect(saved).to.include({ fileCount: 1, size: 4, skippedCount: 2 });
      expect(saved.failures[0]).to.eql({ path: 'a/changed', error: changed });
      expect(await backup.list(saved, { path: 'a' })).to.eql([
        { path: 'a/changed', kind: 'skipped', size: 0 },
        { path: 'a/good', kind: 'file', size: 4, modifiedAt: 5 },
      ]);
      expect((await backup.list(saved)).map(({ kind }) => kind).slice(2)).to.eql([
        'folder',
        'skipped',
      ]);
      const good = new TextEncoder().encode('good');
      await expectRestores(
        simulation,
        backup,
        saved,
        new Map([
          ['a/good', good],
          ['b', null],
        ]),
      );
      expect(await codeOf(collect(backup.restore(saved, { path: 'shrunk' })))).to.equal(
        'not-found',
      );
    }),
  );

  it(
    'restores all that it can reach and names the rest, also into a zip or a drive',
    scenario(
      async ({ simulation, files, volumes, open, backup, passphrase }) => {
        const contents = new Map([['old', sample(9_000)]]);
        await backup.save(folderOf(contents));
        await open();
        await simulation.sleep(2_000);
        const saved = await backup.save(folderOf(contents.set('new', sample(9_000, 2))));
        await Promise.all([files[0]!.close(), files[1]!.close()]);
        const again = await openBackup(files[2]!, { account: 'ann', passphrase });
        const paths: string[] = [];
        const restore = async (options = {}): Promise<void> => {
          for await (const { path } of again.restore(saved, options)) paths.push(path);
        };
        const error = await restore().catch((thrown: unknown) => thrown);
        const pathsOf = (failures: readonly ItemFailure[]) => failures.map(({ path }) => path);
        expect(error).to.include({ name: 'FilesError', code: 'away' });
        expect(String(error)).to.include('"old" could not be restored');
        const { failures } = error as { failures: ItemFailure[] };
        expect([paths.splice(0), pathsOf(failures)]).to.eql([['new'], ['old']]);

        const folders = async function* () {
          for await (const { path } of again.restore(saved)) yield { path };
        };
        const entries = unzip(await bytesOf(zip(folders())));
        expect([...entries.keys()]).to.eql(['new/', 'MISSING FILES.txt']);
        const written = await drive(files[2]!, 'team').writeAll('', folders());
        expect(pathsOf(written.failures)).to.eql(['old']);

        const waiting = restore({ wait: true });
        await simulation.sleep(10_000);
        expect(paths).to.eql(['new']);
        await open({}, volumes[1]);
        await waiting;
        expect(paths).to.eql(['new', 'old']);
      },
      { files: index => ({ copies: 1, space: index === 1 ? 9_600 : 1e9 }) },
    ),
  );

  it(
    'lists the last snapshot first, also after the clocks were set back',
    scenario(async ({ simulation, rings, backup }) => {
      for (const ring of rings) simulation.setClockOffset(ring, 1e10);
      await backup.save([], { label: 'first' });
      for (const ring of rings) simulation.setClockOffset(ring, 0);
      await backup.save([], { label: 'second' });
      expect((await backup.snapshots()).map(({ label }) => label)).to.eql(['second', 'first']);
    }),
  );

  it('cuts any stream into the same chunks (seeded)', async () => {
    const parts = fc.array(fc.uint8Array({ maxLength: 12 }), { maxLength: 6 });
    const property = fc.property(parts, async given => {
      const stream = new ReadableStream<Uint8Array>({
        start: controller => (given.forEach(part => controller.enqueue(part)), controller.close()),
      });
      const chunks = await collect(chunksOf(stream, 4));
      expect(Buffer.concat(chunks)).to.deep.equal(Buffer.concat(given));
      expect(chunks.slice(0, -1).every(({ length }) => length === 4)).to.equal(true);
      expect(chunks.at(-1)?.length ?? 1).to.be.within(1, 4);
    });
    await fc.assert(property, { seed: 1, numRuns: 100 });
  });
});
