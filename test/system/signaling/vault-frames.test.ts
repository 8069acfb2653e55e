import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { frameRecord, parseRecords } from '../../../signaling/vaults/records.ts';
import { encode } from '../../../src/core/kernel/codec.ts';
import type { Value } from '../../../src/core/kernel/value.ts';
import { parseServerFrame, parseTabFrame } from '../../../src/runtime/vault/frames.ts';
import { blobNameOf, helloOf } from '../../../scripts/lab/vault-client.ts';

const RUNS = { seed: 1, numRuns: 300 };

const [count, flag, text] = [fc.nat(), fc.boolean(), fc.string()];
const record = fc.uint8Array({ minLength: 1 });
const object = (fields: Record<string, fc.Arbitrary<Value>>) =>
  fc.record(fields, { noNullPrototype: true });
const frameOf = (type: string, fields = {}) => object({ type: fc.constant(type), ...fields });
const requestOf = (type: string, fields = {}) =>
  frameOf(type, { id: count, term: count, ...fields });
const name = fc.nat().map(blobNameOf);
const pieceName = name.map(half => half + half);
const note = fc.option(
  object({
    status: fc.constantFrom('starting', 'unusable'),
    runner: fc.constant(null),
    cause: fc.option(text),
    log: fc.constant(null),
  }),
);

const tabFrame = fc.oneof(
  text.map(helloOf),
  frameOf('renew', { rank: count, note }),
  frameOf('claim'),
  requestOf('confirm'),
  requestOf('open'),
  requestOf('read', { from: count }),
  requestOf('append', { number: count, record, beginsSegment: flag, isDurable: flag }),
  requestOf('trim', { first: count }),
  requestOf('replace', { record, isEnd: flag }),
  requestOf('stage'),
  requestOf('commit', { replaces: fc.option(fc.uint8Array({ minLength: 16, maxLength: 16 })) }),
  requestOf('deleteBlobs', { names: fc.array(name) }),
  frameOf('putBlob', { id: count, name, bytes: record }),
  frameOf('getBlobs', { id: count, names: fc.array(name) }),
  frameOf('listBlobs', { id: count, after: text }),
  frameOf('follow', { id: count, from: count }),
  frameOf('putPiece', { id: count, name: pieceName, bytes: record }),
  frameOf('getPiece', { id: count, name: pieceName }),
  frameOf('listPieces', { id: count, prefix: name, after: pieceName }),
  frameOf('deletePieces', { id: count, names: fc.array(pieceName), peer: fc.constant('vault-a') }),
  frameOf('deleteVault', { id: count }),
);

const serverFrame = fc.oneof(
  frameOf('state', {
    term: fc.option(count),
    note,
    hasLog: flag,
    isWanted: flag,
    noRoom: fc.option(text),
    dataBytesMax: count,
  }),
  frameOf('done', { id: count, first: count, last: count, records: fc.array(record) }),
  frameOf('refused', {
    id: fc.option(count),
    code: fc.constantFrom('full', 'damaged'),
    message: text,
  }),
);

function check<Input>(
  inputs: fc.Arbitrary<Input>,
  test: (input: Input, place: number) => void,
): void {
  fc.assert(fc.property(inputs, fc.nat(), test), RUNS);
}

function flipped<Bytes extends Uint8Array>(bytes: Bytes, bit: number): Bytes {
  bytes[(bit >> 3) % bytes.length]! ^= 1 << (bit % 8);
  return bytes;
}

for (const [parse, frames] of [
  [parseTabFrame, tabFrame],
  [parseServerFrame, serverFrame],
] as const) {
  describe(parse.name, () => {
    it('returns what was encoded, without unknown fields', () => {
      check(frames, frame => assert.deepEqual(parse(encode({ ...frame, later: 1 })), frame));
    });

    it('returns null for a frame that is cut, or has a missing or invalid field', () => {
      check(frames, (frame, place) => {
        const bytes = encode(frame);
        assert.equal(parse(bytes.subarray(0, place % bytes.length)), null);
        for (const key of Object.keys(frame)) {
          const others = Object.fromEntries(Object.entries(frame).filter(([name]) => name !== key));
          assert.equal(parse(encode(others)), null);
          for (const value of [-1, 0.5, {}]) {
            assert.equal(parse(encode({ ...others, [key]: value })), null);
          }
        }
      });
    });

    it('returns null or a valid frame for any bytes', () => {
      check(
        fc.oneof(
          record,
          frames.map(frame => encode(frame)),
        ),
        (bytes, bit) => {
          const frame = parse(flipped(bytes.slice(), bit));
          if (frame) assert.deepEqual(parse(encode(frame)), frame);
        },
      );
    });
  });
}

describe('parseRecords', () => {
  const logs = fc.array(
    record.map(bytes => Buffer.from(bytes)),
    { minLength: 2 },
  );
  const FIRST = 2 ** 32 - 2;
  const framed = (log: Buffer[]): Buffer[] => log.map((bytes, i) => frameRecord(bytes, FIRST + i));

  it('returns exactly the whole records of any prefix', () => {
    check(logs, (log, place) => {
      const parts = framed(log);
      const bytes = Buffer.concat(parts);
      const length = place % (bytes.length + 1);
      const whole = log.filter((_, i) => Buffer.concat(parts.slice(0, i + 1)).length <= length);
      assert.deepEqual(parseRecords(bytes.subarray(0, length), FIRST), whole);
    });
  });

  it('detects any flipped bit', () => {
    check(logs, (log, bit) => {
      assert.throws(
        () => parseRecords(flipped(Buffer.concat(framed(log)), bit), FIRST),
        /wrong checksum/,
      );
    });
  });

  it('detects any record that has moved', () => {
    check(logs, (log, place) => {
      const parts = framed(log);
      parts.push(...parts.splice(place % (parts.length - 1), 1));
      assert.throws(() => parseRecords(Buffer.concat(parts), FIRST), /out of order/);
    });
  });
});
