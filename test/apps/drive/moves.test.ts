import { expect } from 'chai';
import { drive, type Drive } from '../../../src/apps/drive/index.ts';
import { Tree } from '../../../src/apps/drive/tree.ts';
import { codeOf, range, until } from '../../services/queues/world.ts';
import { long, seedsTo } from '../../support/scale.ts';
import { CONTINUING, FORKING } from '../../support/world.ts';
import { collect, expectTree, pathsOf, rowsOf, textOf, withDrives, withPins } from './world.ts';

/*
 * Goal: the rows of a drive always form a tree. Method: tabs move folders into each other at the same moment, on one
 * ring and on two that merge. The stored rows are then checked without the drive's own code.
 */

const EXPECTED = [
  'no error',
  'not-found',
  'cycle',
  'exists',
  'conflict',
  'timeout',
  'outcome-unknown',
  'no-majority',
];

async function foldersOf(team: Drive): Promise<{ path: string; name: string }[]> {
  return (await collect(team.walk())).filter(({ kind }) => kind === 'folder');
}

describe('crossing moves', () => {
  for (const seed of seedsTo(40)) {
    it(`make no cycle and lose nothing (seed ${seed})`, () =>
      withDrives(
        3,
        async (drives, { simulation }) => {
          const [team] = drives;
          const { random } = simulation;
          for (const n of range(6)) await team.mkdir(`${n}`);
          for (const each of drives) await each.mkdir('');
          let refusedCount = 0;
          for (const round of range(6)) {
            // Two or three tabs try to close a circle of folders.
            const circle = random.sample(await foldersOf(team), 2 + (round % 2));
            const moves = circle.map(async ({ path, name }, i) => {
              await simulation.sleep(random.next() * 60);
              const into = circle[(i + 1) % circle.length]!;
              return codeOf(drives[i]!.move(path, `${into.path}/${name}`));
            });
            if (round === 4) simulation.pause(drives[1].files.ring, 1_500);
            const codes = await Promise.all(moves);
            for (const code of codes) expect(code).to.be.oneOf(EXPECTED);
            refusedCount += codes.filter(code => code === 'not-found').length;
            await expectTree(team);
          }
          expect(refusedCount, 'no moves crossed').to.be.above(0);
          expect(await foldersOf(team)).to.have.length(6);
        },
        { simulation: { seed } },
      ));
  }

  for (const seed of range(10)) {
    long(it)(`of a network that continued apart end in found/ (seed ${seed})`, () =>
      withDrives(
        4,
        async (_, { simulation, files }) => {
          const { team: alone } = withPins(files[0]!);
          const { team: ann, pinned } = withPins(files[1]!);
          await ann.write('draft.txt', 'draft');
          for (const name of ['a', 'b', 'gone']) await ann.write(`${name}/${name}.txt`, name);
          await simulation.sleep(3_000);
          simulation.partition([[alone.files.ring.id]]);
          await simulation.sleep(12_000);
          await alone.files.ring.continueWithout();

          await ann.move('a', 'b/a');
          await alone.move('b', 'a/b');
          await ann.remove('gone');
          await ann.emptyTrash();
          await alone.write('gone/orphan.txt', 'orphan');
          await ann.move('draft.txt', 'final.txt');
          await alone.remove('draft.txt');
          await alone.emptyTrash();
          await ann.write('same.txt', 'majority');
          await alone.write('same.txt', 'minority');
          // The repair must not depend on the tab that saw the merge.
          await alone.close();

          simulation.heal();
          await new Promise(resolve => alone.files.ring.on('lineagechange', resolve));
          await until(simulation, async () => (await ann.stat('same (2).txt')) !== undefined);
          const lineages = ann.files.ring.partition(`tabring/drive-lineages/${ann.name}`);
          await until(simulation, async () => (await lineages.size()).rows === 1);
          await expectTree(ann);
          const paths = await pathsOf(ann);
          const [top, inner] = paths.includes('found/a/') ? ['a', 'b'] : ['b', 'a'];
          expect(paths).to.have.members([
            ...['found/', 'found/orphan.txt', 'same.txt', 'same (2).txt', 'final.txt'],
            ...[`found/${top}/`, `found/${top}/${top}.txt`],
            ...[`found/${top}/${inner}/`, `found/${top}/${inner}/${inner}.txt`],
          ]);
          const texts = [await textOf(ann, 'same.txt'), await textOf(ann, 'same (2).txt')];
          expect(texts).to.have.members(['majority', 'minority']);
          expect(await textOf(ann, 'found/orphan.txt')).to.equal('orphan');
          const needed = (await rowsOf(ann)).flatMap(row => row.versions.map(({ file }) => file));
          expect(await pinned()).to.have.members(needed);
        },
        { simulation: { seed, join: CONTINUING } },
      ),
    );
  }
});

describe('drives of networks that were founded apart', () => {
  it('keep the folders of both after the merge, and move a cycle to found/', () =>
    withDrives(
      1,
      async ([old], { simulation, open }) => {
        simulation.partition([[old.files.ring.id], []]);
        const young = drive(await open(), 'team');
        await old.write('docs/a.txt', 'old');
        await young.write('docs/a.txt', 'young');
        await young.write('only/deep/b.txt', 'b');
        await young.write('x/y/c.txt', 'c');
        // What crossing moves leave after a merge; the long tests above produce it for real.
        const [x, y] = [await young.stat('x'), await young.stat('x/y')];
        const { rows } = new Tree(young.files, 'team');
        await rows.update(x!.id, { parent: y!.id, place: `${y!.id}/x` });

        simulation.heal();
        await young.files.ring.merge(old.files.ring.snapshot().self!);
        await until(simulation, async () => (await old.stat('docs (2)')) !== undefined);
        await simulation.sleep(2_000);
        await expectTree(young);
        expect(await pathsOf(old)).to.have.length(11);
        expect((await pathsOf(old)).join()).to.match(/found\/(x\/)?y\/c\.txt/);
        const paths = ['docs/a.txt', 'docs (2)/a.txt', 'only/deep/b.txt'];
        expect(await Promise.all(paths.map(path => textOf(old, path)))).to.eql([
          'old',
          'young',
          'b',
        ]);
        const conflicts = () => new Tree(old.files, 'team').rows.conflicts();
        expect(await conflicts()).to.have.length(1);
        await until(simulation, async () => (await conflicts()).length === 0);
      },
      { simulation: { hasManyFounders: true, join: FORKING } },
    ));
});
