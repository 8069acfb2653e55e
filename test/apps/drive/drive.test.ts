import { expect } from 'chai';
import { drive, zip, type ItemFailure } from '../../../src/apps/drive/index.ts';
import { sharedTime } from '../../../src/kit/time/index.ts';
import { long } from '../../support/scale.ts';
import { EPOCH_MS } from '../../support/storm.ts';
import { bytesOf, isSame, sample } from '../../services/files/world.ts';
import { codeOf, range, until } from '../../services/queues/world.ts';
import {
  dataOf,
  ODD_NAMES,
  pathsOf,
  rowsOf,
  textOf,
  unzip,
  withDrives,
  withPins,
} from './world.ts';

const DAY_MS = 86_400_000;

describe('a drive', () => {
  it('shares folders and files, also empty ones, and refuses what would lose data', () =>
    withDrives(2, async ([ann, bob]) => {
      await ann.write('/docs/2027/plan.bin', sample(300_000));
      await ann.write('docs/empty.txt', '');
      await bob.mkdir('docs/none/');
      expect(await textOf(bob, 'docs/empty.txt')).to.equal('');
      await bob.move('docs/2027', 'archive');
      expect(isSame(await bytesOf(await bob.read('archive/plan.bin')), sample(300_000))).to.equal(
        true,
      );
      const paths = ['archive/', 'archive/plan.bin', 'docs/', 'docs/empty.txt', 'docs/none/'];
      const refused: [string, () => Promise<unknown>][] = [
        ['exists', () => ann.move('archive', 'docs')],
        ['cycle', () => ann.move('docs', 'docs/none/docs')],
        ['cycle', () => ann.move('docs', 'docs/docs')],
        ['not-found', () => ann.move('docs', 'nowhere/docs')],
        ['not-found', () => ann.remove('docs/2027')],
        ['not-found', () => ann.list('docs/2027')],
        ['not-a-file', () => ann.write('docs', 'x')],
        ['not-a-file', () => ann.read('docs')],
        ['not-a-folder', () => ann.write('docs/empty.txt/a', 'x')],
        ['not-a-folder', () => ann.mkdir('docs/empty.txt')],
        ['invalid-name', () => ann.remove('/')],
        ['invalid-argument', () => ann.write('a', 'x', { ifVersion: 1 as never })],
        ['invalid-argument', () => ann.writeAll('', [{ path: 'a', data: 'x' as never }])],
      ];
      for (const [code, call] of refused) expect(await codeOf(call), String(call)).to.equal(code);
      expect(await pathsOf(ann)).to.deep.equal(paths);
    }));

  it('keeps odd names as text, and both Unicode forms as one name', () =>
    withDrives(1, async ([team]) => {
      for (const name of ODD_NAMES) await team.write(`${name}/${name}`, name);
      expect((await team.list()).map(({ name }) => name)).to.have.members(ODD_NAMES);
      for (const name of ODD_NAMES) expect(await textOf(team, `${name}/${name}`)).to.equal(name);
      expect(await textOf(team, 'Cafe\u0301.txt/Cafe\u0301.txt')).to.equal('Caf\u00e9.txt');
      const deep = 'a/'.repeat(48);
      for (const path of [
        '..',
        'a/../b',
        'a//b',
        './a',
        'a\0',
        '\ud800',
        'x'.repeat(256),
        `${deep}a`,
      ]) {
        expect(await codeOf(team.write(path, 'x')), path).to.equal('invalid-name');
      }
      expect(await team.list()).to.have.length(ODD_NAMES.length);
    }));

  long(it)('moves between two paths of the greatest depth', async () => {
    await withDrives(1, async ([team]) => {
      const [from, to] = ['a/'.repeat(48), 'b/'.repeat(47)];
      await team.write(from, 'deepest');
      await team.mkdir(to);
      await team.move(from, `${to}moved`);
      expect(await textOf(team, `${to}moved`)).to.equal('deepest');
    });
  });

  it('rejects a stale version, or keeps both', () =>
    withDrives(2, async ([ann, bob]) => {
      const { version: ifVersion } = await ann.write('a.txt', 'first', { ifVersion: null });
      const writes = [ann, bob].map((team, i) =>
        codeOf(team.write('a.txt', `${i}`, { ifVersion })),
      );
      expect(await Promise.all(writes)).to.have.members(['no error', 'changed']);
      const kept = await bob.write('a.txt', 'late', { ifVersion, keepBoth: true });
      expect(kept.path).to.equal('a (2).txt');
      await ann.remove('a.txt');
      await ann.write('a.txt', 'first');
      expect(await codeOf(bob.write('a.txt', 'x', { ifVersion }))).to.equal('changed');
    }));

  it('pins exactly the last 20 versions, and nothing after the trash is emptied', () =>
    withDrives(1, async (_, { files }) => {
      const { team, pinned } = withPins(files[0]!);
      for (const n of [...range(22), 21, 3]) await team.write('a/b/n.txt', `${n}`);
      const versions = await team.versions('a/b/n.txt');
      expect(versions).to.have.length(20);
      await team.restore('a/b/n.txt', versions[2]!.version);
      expect(await textOf(team, 'a/b/n.txt')).to.equal('20');
      expect(await codeOf(team.restore('a/b/n.txt', versions[19]!.version))).to.equal('not-found');
      const needed = new Set((await team.versions('a/b/n.txt')).map(({ file }) => file));
      expect(await pinned()).to.have.members([...needed]);

      for (const n of range(10)) await team.write(`a/${n}`, 'same');
      const kept = await team.write('kept', 'same');
      await team.remove('a');
      expect(await pinned()).to.have.length(needed.size + 11);
      expect(await team.emptyTrash()).to.equal(1);
      expect(await pinned()).to.deep.equal([kept.file]);
      expect(await rowsOf(team)).to.have.length(1);
    }));

  it('deletes only the entries of the trash that it is given, as they were listed', () =>
    withDrives(2, async ([ann, bob], { simulation }) => {
      let shown: string[] = [];
      ann.observeTrash(entries => (shown = entries.map(({ path }) => path)));
      for (const name of ['seen', 'again', 'later']) await ann.write(name, name);
      await ann.remove('seen');
      const { id } = await ann.remove('again');
      const listed = await ann.trash();

      await bob.undelete(id);
      await bob.write('again', 'new work');
      await bob.remove('again');
      await bob.remove('later');
      expect(await ann.emptyTrash({ only: listed })).to.equal(1);
      expect(await codeOf(ann.emptyTrash({ only: [id] as never }))).to.equal('invalid-argument');

      await simulation.sleep(2_000);
      expect(shown).to.deep.equal(['later', 'again']);
    }));

  it('puts an entry back into its folder wherever that is now, unless it was removed', () =>
    withDrives(1, async ([team]) => {
      for (const name of ['one', 'two']) await team.write(`a/b/${name}`, name);
      const [one, two] = [await team.remove('a/b/one'), await team.remove('a/b/two')];

      await team.move('a', 'renamed');
      expect((await team.undelete(one.id)).path).to.equal('renamed/b/one');
      expect((await team.list('')).map(({ name }) => name)).to.deep.equal(['renamed']);

      await team.remove('renamed');
      expect((await team.undelete(two.id)).path).to.equal('a/b/two');
    }));

  it('deletes nothing from the trash if the selection is undefined or in the wrong place', () =>
    withDrives(1, async ([team]) => {
      await team.write('thesis', 'text');
      const entry = await team.remove('thesis');

      for (const options of [{ only: undefined }, [], [entry], entry, entry.id, new Set([entry])]) {
        expect(await codeOf(team.emptyTrash(options as never))).to.equal('invalid-argument');
      }
      expect(await team.trash()).to.have.length(1);
    }));

  it('restores from the trash beside a newer entry, and empties it after 30 days', () =>
    withDrives(2, async ([team], { simulation, rings }) => {
      await team.write('a/n.txt', 'old');
      const { id } = await team.remove('a/n.txt');
      await team.write('a/n.txt', 'new');
      expect((await team.undelete(id)).path).to.equal('a/n (2).txt');
      expect(await codeOf(team.undelete(id))).to.equal('not-found');

      const setDay = async (day: number): Promise<void> => {
        for (const ring of rings) simulation.setClockOffset(ring, day * DAY_MS);
        await simulation.sleep(1_000);
        await Promise.all(rings.map(ring => sharedTime(ring).ready()));
      };
      await team.remove('a/n.txt');
      await setDay(2);
      await team.remove('a');
      await setDay(31);
      expect((await team.trash()).map(({ path }) => path)).to.deep.equal(['a', 'a/n.txt']);
      await simulation.sleep(125_000);
      const [left, ...others] = await team.trash();
      expect(others).to.deep.equal([]);
      await team.undelete(left!.id, { to: 'b' });
      expect(await textOf(team, 'b/a/n (2).txt')).to.equal('old');
    }));

  for (const [days, name] of [
    [400, 'is set ahead'],
    [-400, 'was behind, when others arrive'],
  ] as const) {
    it(`keeps its trash when the clock of a lone browser ${name}`, () =>
      withDrives(
        1,
        async ([team], { simulation, rings: [ring], open }) => {
          await team.write('a.txt', 'text');
          simulation.setClockOffset(ring!, Math.min(days, 0) * DAY_MS);
          await sharedTime(ring!).ready();
          await team.remove('a.txt');
          simulation.setClockOffset(ring!, Math.max(days, 0) * DAY_MS);
          if (days < 0) await open();
          await simulation.sleep(125_000);
          expect(await team.trash()).to.have.length(1);
        },
        { simulation: { epochMs: EPOCH_MS } },
      ));
  }

  it('frees the contents of its trash on every disk, except those that have another pin', () =>
    withDrives(
      2,
      async ([team, bob], { volumes }) => {
        const names = ['only', 'small', 'in another drive', 'just added'];
        const contents = names.map((name, i) => sample(name === 'small' ? 10 : 5_000 + i, i));
        for (const [i, name] of names.entries()) {
          await team.files.kept((await team.write(`old/${name}`, contents[i]!)).file);
        }
        await drive(bob.files, 'other').write('copy', contents[2]!);
        await bob.files.add(contents[3]!);
        await team.remove('old');
        await team.emptyTrash();
        for (const volume of volumes) {
          expect(volume.files().map(({ size }) => size)).to.have.members([5_002, 5_003]);
        }
      },
      { files: { copies: 2 } },
    ));

  it('loses no content that is written again while the trash is emptied', () =>
    withDrives(
      2,
      async ([ann, bob], { simulation }) => {
        for (let delayMs = 0; delayMs <= 1_200; delayMs += 150) {
          const content = sample(3_000, delayMs);
          await ann.files.kept((await ann.write('old', content)).file);
          await ann.remove('old');
          const writing = simulation.sleep(delayMs).then(() => bob.write('new', content));
          const [{ file }] = await Promise.all([writing, ann.emptyTrash()]);
          await bob.files.kept(file, { timeoutMs: 20_000 });
          expect([await ann.files.has(file), await bob.files.has(file)]).to.eql([true, true]);
        }
      },
      { files: { copies: 2 } },
    ));

  it('zips and copies the files that it can read, and names the rest', () =>
    withDrives(
      2,
      async ([ann, bob]) => {
        await bob.write('in/line\nbreak', sample(5_000));
        for (const name of ['a', 'z']) await ann.write(`in/${name}`, sample(5_000, 2));
        await bob.files.close();
        const failures: ItemFailure[] = [];
        const onFailure = (failure: ItemFailure): void => void failures.push(failure);
        const entries = unzip(await bytesOf(zip(ann.readAll('in'), { onFailure })));
        expect([...entries.keys()]).to.eql(['a', 'z', 'MISSING FILES.txt']);
        expect(String(entries.get('MISSING FILES.txt'))).to.match(/^"line\\nbreak" is missing: /);
        const copied = await ann.writeAll('out', ann.readAll('in'));
        expect(copied.fileCount).to.equal(2);
        for (const [failure] of [failures, copied.failures]) {
          expect(failure).to.nested.include({ path: 'line\nbreak', 'error.code': 'away' });
        }
        const signal = AbortSignal.abort();
        const aborted = { stream: () => ann.files.read('0'.repeat(64), { signal }) };
        expect(await codeOf(bytesOf(zip([{ path: 'a', data: aborted }])))).to.equal('aborted');
      },
      { files: { copies: 1 } },
    ));

  it('ends a zip entry where a large file breaks off, and says so', async () => {
    let leftCount = 33;
    const pull = (stream: ReadableStreamDefaultController<Uint8Array>): void =>
      leftCount-- > 0 ? stream.enqueue(new Uint8Array(2 ** 20)) : stream.error(new Error('broken'));
    const data = { stream: () => new ReadableStream<Uint8Array>({ pull }, { highWaterMark: 0 }) };
    const entries = unzip(await bytesOf(zip([{ path: 'film', data }, { path: 'next' }])));
    expect([entries.get('film')?.length, entries.has('next/')]).to.eql([33 * 2 ** 20, true]);
    expect(String(entries.get('MISSING FILES.txt'))).to.equal('"film" is cut short: broken\r\n');
  });

  it('observes a path in pages, also when a folder above it is moved', () =>
    withDrives(1, async ([team], { simulation }) => {
      const seen: Record<string, string> = {};
      const follow = (key: string, options: object) =>
        team.observe(
          'a/b',
          (entries, { hasMore }) =>
            (seen[key] = `${entries?.map(({ name }) => name).join()} ${hasMore}`),
          options,
        );
      follow('first', { size: 1 });
      follow('rest', { after: 'x' });
      const shows = (first: string, rest: string) =>
        until(simulation, () => seen['first'] === first && seen['rest'] === rest);
      await shows('undefined false', 'undefined false');
      for (const name of ['x', 'x y', 'z']) await team.write(`a/b/${name}`, name);
      await shows('x true', 'x y,z false');
      await team.move('a', 'c');
      await shows('undefined false', 'undefined false');
      await team.write('a/b/new', '');
      await shows('new false', ' false');
    }));

  it('writes a folder, reports the items that it cannot take, and zips it', () =>
    withDrives(1, async ([team]) => {
      const items = [
        ...range(12).map(n => ({ path: `many/${n}`, data: dataOf(`${n}`) })),
        { path: 'Caf\u00e9', data: dataOf('composed') },
        { path: 'Cafe\u0301', data: dataOf('decomposed') },
        { path: '../outside', data: dataOf('x') },
        { path: 'empty', data: dataOf('') },
        { path: 'none/inner' },
      ];
      const { fileCount, bytes, renamed, failures } = await team.writeAll('in', items);
      expect([fileCount, bytes]).to.deep.equal([15, 32]);
      expect(renamed.map(({ path }) => path)).to.deep.equal(['in/Caf\u00e9 (2)']);
      expect(failures.map(({ path }) => path)).to.deep.equal(['../outside']);
      expect((await team.list()).map(({ name }) => name)).to.deep.equal(['in']);

      const entries = unzip(await bytesOf(zip(team.readAll('in'))));
      expect(entries.size).to.equal(18);
      const names = ['Caf\u00e9', 'Caf\u00e9 (2)', 'empty', 'none/inner/', 'many/11'];
      const texts = names.map(name => entries.get(name)?.toString());
      expect(texts).to.deep.equal(['composed', 'decomposed', '', '', '11']);
    }));

  it('writes into new folders without conflicts between its own transactions', () =>
    withDrives(2, async ([team]) => {
      const { ring } = team.files;
      await team.mkdir('');
      let runCount = 0;
      const transaction = ring.transaction.bind(ring);
      const counting: typeof transaction = (work, options) =>
        transaction(tx => ((runCount += 1), work(tx)), options);
      Object.assign(ring, { transaction: counting });
      const items = range(12).map(n => ({ path: `x/y/${n % 3}/${n}`, data: dataOf(`${n}`) }));
      expect((await team.writeAll('', items)).fileCount).to.equal(12);
      // One for each content and each row, and a few for the folders.
      expect(runCount).to.be.at.most(2 * 12 + 8);
    }));

  it('stops writing a folder when the disk is full, and keeps what it wrote', () =>
    withDrives(
      1,
      async ([team]) => {
        await team.write('first', sample(5_000));
        const items = range(30).map(n => ({ path: `${n}`, data: dataOf(sample(400_000, n)) }));
        expect(await codeOf(team.writeAll('', items))).to.equal('no-space');
        for (const { path, ...entry } of await team.list()) {
          expect({ size: (await bytesOf(await team.read(path))).length }).to.deep.equal({
            size: entry.kind === 'file' && entry.size,
          });
        }
      },
      { capacityBytes: 1e6 },
    ));
});
