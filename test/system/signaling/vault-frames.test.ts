import assert from 'node:assert/strict';
import { describe, it, mock } from 'node:test';
import { Decoder } from '@msgpack/msgpack';
import * as fc from 'fast-check';
import * as v from 'valibot';
import {
  MESSAGE_VALUE_COUNT_MAX,
  parsePageMessage,
  parseRequest,
} from '../../../signaling/protocol.ts';
import { frameRecord, parseRecords } from '../../../signaling/vaults/records.ts';
import { encode } from '../../../src/core/kernel/codec.ts';
import { prescan } from '../../../src/core/kernel/prescan.ts';
import type { Value } from '../../../src/core/kernel/value.ts';
import {
  BEACON_VALUE_COUNT_MAX,
  FRAME_VALUE_COUNT_MAX,
  parseLastFrames,
  parsePageFrame,
} from '../../../src/runtime/tunnel/frames.ts';
import {
  BLOB_NAME_COUNT_MAX,
  parseServerFrame,
  parseTabFrame,
  REQUEST_VALUE_COUNT_MAX,
} from '../../../src/runtime/vault/frames.ts';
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
  // A sample has only required fields.
  text
    .map(helloOf)
    .map(({ type, network, token, isWanted }) => ({ type, network, token, isWanted })),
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

async function check<Input>(
  inputs: fc.Arbitrary<Input>,
  test: (input: Input, place: number) => void,
): Promise<void> {
  await fc.assert(fc.property(inputs, fc.nat(), test), RUNS);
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
    it('returns what was encoded, without unknown fields', async () => {
      await check(frames, frame => assert.deepEqual(parse(encode({ ...frame, later: 1 })), frame));
    });

    it('returns null for a frame that is cut, or has a missing or invalid field', async () => {
      await check(frames, (frame, place) => {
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

    it('returns null or a valid frame for any bytes', async () => {
      await check(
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

/** The values and containers in a value. MessagePack also has each key as a value. */
function countOf(value: unknown, keyCount: 0 | 1): number {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return 1;
  const ownCount = Array.isArray(value) ? 0 : keyCount;
  return Object.values(value).reduce<number>(
    (sum, one) => sum + ownCount + countOf(one, keyCount),
    1,
  );
}

/** The number of values that a parser has decoded, and of the issues that its validator has reported. */
function workOf(parse: () => unknown): { valueCount: number; issueCount: number } {
  let issueCount = 0;
  v.setGlobalMessage(() => `issue ${++issueCount}`);
  const binary = mock.method(Decoder.prototype, 'decode');
  const json = mock.method(JSON, 'parse');
  try {
    parse();
    const counts = [
      ...binary.mock.calls.map(({ result }) => countOf(result, 1)),
      ...json.mock.calls.map(({ result }) => countOf(result, 0)),
    ];
    return { valueCount: counts.reduce((a, b) => a + b, 0), issueCount };
  } finally {
    mock.reset();
    v.deleteGlobalMessage();
  }
}

// A validator also reports one issue for each other type of frame that it tries. So it has at most as many as types.
describe('the work for a malformed frame', () => {
  const FEWER_RUNS = { ...RUNS, numRuns: 60 };

  /** Lists of wrong values, on both sides of each limit: flat, or as a list of lists. */
  const wrongLists = fc
    .record({
      item: fc.constantFrom<Value>(0, false, [], {}, [[0]], { a: [] }),
      length: fc.constantFrom(2, 60, 200, 900, 3_000, 20_000),
      rowCount: fc.constantFrom(0, 2, 50),
    })
    .map(({ item, length, rowCount }): Value => {
      const row = Array<Value>(Math.ceil(length / (rowCount || 1))).fill(item);
      return rowCount === 0 ? row : Array<Value>(rowCount).fill(row);
    });

  /** Frames with such a list in some of their fields. The type stays, so that the validator gets to them. */
  const malformed = (frames: fc.Arbitrary<object>) =>
    frames.chain(frame => {
      const keys = Object.keys(frame).filter(key => key !== 'type' && key !== 'action');
      const someKeys = fc.subarray(keys, { minLength: Math.min(1, keys.length) });
      return fc.tuple(someKeys, wrongLists).map(([spoiled, list]) => ({
        ...frame,
        ...Object.fromEntries(spoiled.map(key => [key, list])),
      }));
    });

  it("is a fixed number of values and issues on a vault's websocket", async () => {
    const property = fc.property(malformed(tabFrame), frame => {
      const bytes = encode(frame);
      const { valueCount, issueCount } = workOf(() => parseTabFrame(bytes));
      assert.ok(valueCount <= REQUEST_VALUE_COUNT_MAX, `${valueCount} values`);
      assert.ok(issueCount <= 21, `${issueCount} issues`);
    });
    await fc.assert(property, FEWER_RUNS);
  });

  it('is a fixed number of issues in an answer of the server', async () => {
    const property = fc.property(malformed(serverFrame), frame => {
      const bytes = encode(frame);
      const { issueCount } = workOf(() => parseServerFrame(bytes));
      assert.ok(issueCount >= 1 && issueCount <= 3, `${issueCount} issues`);
    });
    await fc.assert(property, FEWER_RUNS);
  });

  const key = 'ab'.repeat(32);
  const texts = [
    {
      route: "a page's websocket",
      parse: parsePageMessage,
      frame: { type: 'OFFER', dst: 'page', payload: 'text' },
      valueCountMax: MESSAGE_VALUE_COUNT_MAX,
      typeCount: 1,
    },
    {
      route: "a tunnel's websocket",
      parse: parsePageFrame,
      frame: { type: 'call', id: 1, network: 'net', to: 'page/a', key },
      valueCountMax: FRAME_VALUE_COUNT_MAX,
      typeCount: 4,
    },
    {
      route: 'the route of beacons',
      parse: parseLastFrames,
      frame: { secret: 'secret', frames: [] },
      valueCountMax: BEACON_VALUE_COUNT_MAX,
      typeCount: 1,
    },
  ];

  for (const { route, parse, frame, valueCountMax, typeCount } of texts) {
    it(`is a fixed number of values and issues on ${route}`, async () => {
      // Quotes and escapes in a text must not hide the values behind it.
      const decoy = fc.string({ unit: fc.constantFrom('"', '\\', '[', ',') });
      const property = fc.property(decoy, malformed(fc.constant(frame)), (first, rest) => {
        const json = JSON.stringify({ first, ...rest });
        const { valueCount, issueCount } = workOf(() => parse(json));
        assert.ok(valueCount <= valueCountMax, `${valueCount} values`);
        assert.ok(issueCount <= typeCount, `${issueCount} issues`);
      });
      await fc.assert(property, FEWER_RUNS);
    });
  }

  it('is a fixed number of issues at the rendezvous', async () => {
    const request = { action: 'register', network: 'net', id: 'a', token: 't', failed: [] };
    const property = fc.property(malformed(fc.constant(request)), frame => {
      const json = JSON.stringify(frame);
      const { issueCount } = workOf(() => assert.throws(() => parseRequest(json)));
      assert.ok(issueCount >= 1 && issueCount <= 6, `${issueCount} issues`);
    });
    await fc.assert(property, FEWER_RUNS);
  });

  it('is bounded by an exact count of the values in MessagePack', async () => {
    const long = fc
      .constantFrom(31, 32, 256, 70_000)
      .chain(length =>
        fc.constantFrom<Value>(
          '\u0001'.repeat(length),
          new Uint8Array(length),
          Array(length).fill(0),
        ),
      );
    const leaf = fc.oneof(fc.maxSafeInteger(), fc.integer(), fc.nat(70_000), fc.jsonValue(), long);
    const property = fc.property(fc.array(leaf, { maxLength: 5 }), value => {
      const bytes = encode(value as Value).subarray(1);
      const verdictAt = (partCountMax: number) =>
        prescan(bytes, { depthMax: Infinity, partCountMax });
      assert.notEqual(verdictAt(countOf(value, 1)), 'malformed');
      assert.equal(verdictAt(countOf(value, 1) - 1), 'malformed');
    });
    await fc.assert(property, FEWER_RUNS);
  });

  it('leaves room for the largest frames of a tab', () => {
    const names = Array.from({ length: BLOB_NAME_COUNT_MAX }, (_, i) => blobNameOf(i).repeat(2));
    const deletion = { type: 'deletePieces', id: 1, names, peer: 'vault-a' };
    assert.deepEqual(parseTabFrame(encode(deletion)), deletion);

    const peers = Array.from({ length: 128 }, (_, i) => [`peer${i}`, i]);
    const listen = { type: 'LISTEN', payload: { network: '[,'.repeat(64), peers } };
    assert.deepEqual(parsePageMessage(JSON.stringify(listen)), listen);
  });
});

describe('parseRecords', () => {
  const logs = fc.array(
    record.map(bytes => Buffer.from(bytes)),
    { minLength: 2 },
  );
  const FIRST = 2 ** 32 - 2;
  const framed = (log: Buffer[]): Buffer[] => log.map((bytes, i) => frameRecord(bytes, FIRST + i));

  it('returns exactly the whole records of any prefix', async () => {
    await check(logs, (log, place) => {
      const parts = framed(log);
      const bytes = Buffer.concat(parts);
      const length = place % (bytes.length + 1);
      const whole = log.filter((_, i) => Buffer.concat(parts.slice(0, i + 1)).length <= length);
      assert.deepEqual(parseRecords(bytes.subarray(0, length), FIRST), whole);
    });
  });

  it('detects any flipped bit', async () => {
    await check(logs, (log, bit) => {
      assert.throws(
        () => parseRecords(flipped(Buffer.concat(framed(log)), bit), FIRST),
        /wrong checksum/,
      );
    });
  });

  it('detects any record that has moved', async () => {
    await check(logs, (log, place) => {
      const parts = framed(log);
      parts.push(...parts.splice(place % (parts.length - 1), 1));
      assert.throws(() => parseRecords(Buffer.concat(parts), FIRST), /out of order/);
    });
  });
});
