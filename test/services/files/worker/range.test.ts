import { expect } from 'chai';
import * as fc from 'fast-check';
import { parseFilePath } from '../../../../src/services/files/worker/file-path.ts';
import { parseRange } from '../../../../src/services/files/worker/range.ts';
import { fileUrl, headersOf } from '../../../../src/services/files/worker/tab-side.ts';

const RUNS = { seed: 1, numRuns: 500 };
const ID = 'ab'.repeat(32);

describe('a Range header', () => {
  it('selects the bytes that RFC 9110 says', async () => {
    const position = fc.option(fc.nat(24), { nil: undefined });
    const selects = (size: number, first?: number, last?: number): void => {
      const all = Array.from({ length: size }, (_, i) => i);
      const range = parseRange(`bytes=${first ?? ''}-${last ?? ''}`, size);
      const isInvalid = first === undefined ? last === undefined : (last ?? first) < first;
      if (isInvalid || (size === 0 && first === undefined && last !== 0)) {
        return void expect(range).to.equal(null);
      }
      const wanted = all.filter(i =>
        first === undefined ? i >= size - last! : i >= first && i <= (last ?? i),
      );
      const expected = { from: wanted[0], to: wanted.at(-1)! + 1 };
      expect(range).to.deep.equal(wanted.length === 0 ? 'unsatisfiable' : expected);
    };
    await fc.assert(fc.property(fc.nat(20), position, position, selects), RUNS);
  });

  it('never selects a byte outside the file, whatever it says', async () => {
    const part = fc.constantFrom('-', ',', ' ', '0', '7', '9'.repeat(400), '1e3', '.', '+', '٣');
    const header = fc.array(part, { maxLength: 5 }).map(parts => `bytes=${parts.join('')}`);
    const staysInside = (text: string, size: number): boolean => {
      const range = parseRange(text, size);
      if (range === null || range === 'unsatisfiable') return true;
      const { from, to } = range;
      return Number.isInteger(from) && Number.isInteger(to) && from >= 0 && from < to && to <= size;
    };
    await fc.assert(fc.property(fc.oneof(header, fc.string()), fc.nat(), staysInside), RUNS);
  });

  it('is ignored if it has several ranges or another unit', () => {
    for (const header of ['bytes=0-1,3-4', 'items=0-1', null]) {
      expect(parseRange(header, 10)).to.equal(null);
    }
  });
});

describe('the URL of a file', () => {
  it('carries any download name into one valid header', async () => {
    const text = fc.string({ unit: 'binary' });
    const carries = (network: string, download: string): void => {
      const url = new URL(fileUrl({ network }, ID, { download }), 'http://localhost');
      expect(parseFilePath(url)?.id).to.equal(ID);
      const header = new Headers(headersOf(url)).get('content-disposition')!;
      const [, name] = /^attachment; filename\*=UTF-8''([\w%.!~-]*)$/.exec(header)!;
      expect(decodeURIComponent(name!)).to.equal(download);
    };
    await fc.assert(fc.property(text, fc.oneof(text, fc.string()), carries), RUNS);
  });

  it('refuses a type that is no media type', () => {
    for (const type of ['video', 'text/html\r\nset-cookie: a', 'vidéo/mp4']) {
      expect(() => fileUrl({ network: 'a' }, ID, { type })).to.throw(/must be a media type/);
    }
  });
});
