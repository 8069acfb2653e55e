import assert from 'node:assert/strict';
import * as fc from 'fast-check';
import { flip } from '../../member/store/checksum.ts';
import { unlessMalformed } from '../../member/store/cursor.ts';
import { readLog } from '../../member/store/log-file.ts';
import { versionsOf } from '../../member/store/manifest.ts';
import { checkTable } from '../../member/store/table-file.ts';
import { logOf, tableOf } from './leveldb-files.ts';

const RUNS = { seed: 1, numRuns: 60 };

function logOfSizes(sizes: readonly number[]): ReturnType<typeof logOf> {
  return logOf(sizes.map(size => Buffer.alloc(size, 'abc')));
}

describe("the checks of the browser's files", () => {
  const logs = fc
    .array(fc.integer({ min: 1, max: 40_000 }), { minLength: 2, maxLength: 4 })
    .map(logOfSizes);

  it('take a log that is cut anywhere for its complete writes', async () => {
    const property = fc.property(logs, fc.nat(), ({ file, ends }, at) => {
      const length = at % (file.length + 1);
      const { validBytes, end } = readLog(file.subarray(0, length));
      assert.equal(validBytes, ends.findLast(one => one <= length) ?? 0);
      assert.notEqual(end.type, 'damaged');
    });
    await fc.assert(property, RUNS);
  });

  it('find a flipped bit of a log, also in a length or in the last write', async () => {
    const property = fc.property(logs, fc.nat(), fc.boolean(), ({ file, ends }, at, isInHeader) => {
      const bit = isInHeader ? 8 * ends.at(-2)! + (at % 56) : at % (8 * file.length);
      flip(file, bit);
      const { end } = readLog(file);
      assert.equal(end.type === 'damaged' && end.bit, bit);
    });
    await fc.assert(property, RUNS);
  });

  it('take zeros for a torn write only at the end, and only if they are few', () => {
    const endAfter = (from: number, to?: number): string =>
      readLog(logOfSizes(Array<number>(20).fill(1_000)).file.fill(0, from, to)).end.type;
    assert.deepEqual(
      [endAfter(19_500), endAfter(18_500, 18_600), endAfter(5_000)],
      ['torn', 'damaged', 'damaged'],
    );
  });

  it('find each flipped bit of a table with a compressed index', () => {
    // A literal with the entry and one zero, three copies of that zero, and a literal with the count.
    const file = tableOf(Buffer.of(14, 24, 0, 1, 2, 107, 0, 20, 0, 10, 1, 0, 12, 1, 0, 0, 0), 1);
    assert.equal(checkTable(file), null);
    const padding = [file.length - 44, file.length - 8] as const;
    for (let bit = 0; bit < 8 * file.length; bit++) {
      if (bit >= 8 * padding[0] && bit < 8 * padding[1]) continue;
      flip(file, bit);
      const fault = checkTable(file);
      flip(file, bit);
      // A continuation bit before the padding changes nothing.
      if (bit !== 8 * padding[0] - 1) assert.equal(fault?.bit, bit);
    }
  });

  it('end for any bytes', async () => {
    const property = fc.property(fc.uint8Array({ maxLength: 100 }), fc.nat(2), (bytes, kind) => {
      assert.equal(readLog(bytes).validBytes, 0);
      assert.notEqual(checkTable(bytes), null);
      checkTable(tableOf(Buffer.from(bytes), kind));
      unlessMalformed(() => [...versionsOf(readLog(logOf([Buffer.from(bytes)]).file))]);
    });
    await fc.assert(property, { ...RUNS, numRuns: 300 });
  });
});
