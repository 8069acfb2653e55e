import { expect } from 'chai';
import fc from 'fast-check';
import {
  createBackup,
  openBackup,
  type Backup,
  type Snapshot,
} from '../../../src/apps/backup/index.ts';
import { chunksOf } from '../../../src/kit/chunks.ts';
import type { Simulation } from '../../../src/simulation/index.ts';
import { collect, dataOf, ODD_NAMES } from '../drive/world.ts';
import {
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
      expect(await again.snapshots()).to.deep.equal([second]);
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
      expect(await backup.snapshots()).to.deep.equal([empty]);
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
      expect(await rowCountOf(world)).to.equal(2);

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

  it('cuts any stream into the same chunks (seeded)', async () => {
    const parts = fc.array(fc.uint8Array({ maxLength: 12 }), { maxLength: 6 });
    const property = fc.asyncProperty(parts, async given => {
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
