import assert from 'node:assert/strict';
import fc from 'fast-check';
import { flip, maskedOf } from '../../member/store/checksum.ts';
import { BLOCK_BYTES, readLog } from '../../member/store/log-file.ts';
import { checkTable } from '../../member/store/table-file.ts';
import { crc32c } from '../../src/runtime/store/crc32c.ts';

const RUNS = { seed: 1, numRuns: 60 };

function checksumOf(bytes: Uint8Array): Buffer {
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(maskedOf(crc32c(bytes)));
  return checksum;
}

/** A log with writes of these sizes, and the offsets at which they end. */
function logOf(sizes: readonly number[]): { file: Buffer; ends: number[] } {
  let file = Buffer.alloc(0);
  const ends = sizes.map(size => {
    for (let [left, isFirst] = [size, true]; left > 0;) {
      const room = BLOCK_BYTES - (file.length % BLOCK_BYTES) - 7;
      if (room < 0) {
        file = Buffer.concat([file, Buffer.alloc(room + 7)]);
        continue;
      }
      const length = Math.min(left, room);
      const type = length === left ? (isFirst ? 1 : 4) : isFirst ? 2 : 3;
      const body = Buffer.alloc(1 + length, 'abc').fill(type, 0, 1);
      file = Buffer.concat([file, checksumOf(body), Buffer.of(length & 255, length >> 8), body]);
      [left, isFirst] = [left - length, false];
    }
    return file.length;
  });
  return { file, ends };
}

/** A table with one data block, whose index is `index`, and an empty list of filters. */
function tableOf(index: Buffer, compression: number): Buffer {
  const sealed = (content: Buffer, kind = 0): Buffer => {
    const body = Buffer.concat([content, Buffer.of(kind)]);
    return Buffer.concat([body, checksumOf(body)]);
  };
  const footer = Buffer.alloc(48);
  footer.set([25, 4, 34, index.length]);
  footer.write('57fb808b247547db', 40, 'hex');
  const blocks = [
    sealed(Buffer.alloc(20, 'a')),
    sealed(Buffer.alloc(4)),
    sealed(index, compression),
  ];
  return Buffer.concat([...blocks, footer]);
}

describe("the checks of the browser's files", () => {
  const logs = fc
    .array(fc.integer({ min: 1, max: 40_000 }), { minLength: 2, maxLength: 4 })
    .map(logOf);

  it('take a log that is cut anywhere for its complete writes', () => {
    const property = fc.property(logs, fc.nat(), ({ file, ends }, at) => {
      const length = at % (file.length + 1);
      const { validBytes, end } = readLog(file.subarray(0, length));
      assert.equal(validBytes, ends.findLast(one => one <= length) ?? 0);
      assert.notEqual(end.type, 'damaged');
    });
    fc.assert(property, RUNS);
  });

  it('find a flipped bit of a log, also in a length or in the last write', () => {
    const property = fc.property(logs, fc.nat(), fc.boolean(), ({ file, ends }, at, isInHeader) => {
      const bit = isInHeader ? 8 * ends.at(-2)! + (at % 56) : at % (8 * file.length);
      flip(file, bit);
      const { end } = readLog(file);
      assert.equal(end.type === 'damaged' && end.bit, bit);
    });
    fc.assert(property, RUNS);
  });

  it('take zeros for a torn write only at the end, and only if they are few', () => {
    const endAfter = (from: number, to?: number): string =>
      readLog(logOf(Array<number>(20).fill(1_000)).file.fill(0, from, to)).end.type;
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

  it('end for any bytes', () => {
    const property = fc.property(fc.uint8Array({ maxLength: 100 }), fc.nat(2), (bytes, kind) => {
      assert.equal(readLog(bytes).validBytes, 0);
      assert.notEqual(checkTable(bytes), null);
      checkTable(tableOf(Buffer.from(bytes), kind));
    });
    fc.assert(property, { ...RUNS, numRuns: 300 });
  });
});
