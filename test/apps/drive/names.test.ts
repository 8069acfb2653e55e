import { posix, win32 } from 'node:path';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { DriveError, zip } from '../../../src/apps/drive/index.ts';
import { parsePath } from '../../../src/apps/drive/names.ts';
import { bytesOf } from '../../services/files/world.ts';
import { isLong } from '../../support/scale.ts';
import { dataOf, ODD_NAMES, unzip } from './world.ts';

const PIECES = [
  '/',
  '/',
  '.',
  '..',
  '\\',
  ' ',
  'a',
  'A',
  'e\u0301',
  '\u00e9',
  '\0',
  '\ud800',
  'lpt1',
];
const anyPath = fc
  .array(fc.constantFrom(...PIECES, ...ODD_NAMES), { minLength: 1, maxLength: 6 })
  .map(pieces => pieces.join(''));

describe('names in a drive', () => {
  it('are refused, or stay below the root (seeded)', async () => {
    const property = fc.property(anyPath, path => {
      let names: string[];
      try {
        names = parsePath(path);
      } catch (error) {
        return void expect(error).to.be.instanceOf(DriveError);
      }
      const joined = `/${names.join('/')}`;
      expect(posix.resolve(joined)).to.equal(joined);
      expect(parsePath(joined.normalize('NFD'))).to.deep.equal(names);
    });
    await fc.assert(property, { seed: 1, numRuns: 500 });
  });
});

describe('a zip', () => {
  it('has every file under a distinct name that all systems extract inside the target (seeded)', async () => {
    const property = fc.property(fc.array(anyPath, { maxLength: 8 }), async paths => {
      const items = [...paths, ...paths].map((path, i) => ({ path, data: dataOf(`${i}`) }));
      const entries = unzip(await bytesOf(zip(items)));
      expect([...entries.values()].map(String)).to.deep.equal(items.map((_, i) => `${i}`));
      const folded = [...entries.keys()].map(path => path.normalize().toLowerCase());
      expect(new Set(folded).size).to.equal(items.length);
      for (const path of folded) {
        expect(folded.some(other => other.startsWith(`${path}/`))).to.equal(false);
        expect(posix.resolve('/out', path)).to.equal(`/out/${path}`);
        expect(win32.resolve('D:\\out', path)).to.equal(`D:\\out\\${path.replaceAll('/', '\\')}`);
      }
      for (const name of [...entries.keys()].flatMap(path => path.split('/'))) {
        expect(name).not.to.match(/[<>:"|?*\p{Cc}]|[. ]$|^(con|nul|lpt1) *(\.|$)/iu);
        expect(Buffer.byteLength(name)).to.be.within(1, 255);
      }
    });
    await fc.assert(property, { seed: 1, numRuns: isLong ? 500 : 10 });
  });

  it('leaves ordinary names alone', async () => {
    const paths = ['.config/Caf\u00e9 🎉.tar.gz', 'console.log', 'none/'];
    const items = paths.map(path => (path.endsWith('/') ? { path } : { path, data: dataOf('') }));
    expect([...unzip(await bytesOf(zip(items))).keys()]).to.deep.equal(paths);
  });

  it('fails when a read is aborted, and cancels the file when it is cancelled', async () => {
    const problem = new DOMException('aborted', 'AbortError');
    const failing = { stream: () => new ReadableStream({ pull: each => each.error(problem) }) };
    const result = await bytesOf(zip([{ path: 'a', data: failing }])).catch(
      (error: unknown) => error,
    );
    expect(result).to.equal(problem);

    await new Promise(resolve => {
      const pull = (): void => void archive.cancel();
      const stream = () => new ReadableStream({ pull, cancel: resolve });
      const archive = zip([{ path: 'a', data: { stream } }]);
    });
  });
});
