import { decode as unpack, encode as pack, ExtData } from '@msgpack/msgpack';
import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  CODEC_VERSION,
  decode,
  DEPTH_MAX,
  encode,
  isValue,
} from '../../../src/core/kernel/codec.ts';
import type { Value } from '../../../src/core/kernel/value.ts';

const text = fc.string({ unit: 'grapheme' });
const { value: anyValue } = fc.letrec<{ value: Value }>(tie => ({
  value: fc.oneof(
    { maxDepth: 4 },
    fc.constant(null),
    fc.boolean(),
    fc.double({ noNaN: true, noDefaultInfinity: true }).map(number => (number === 0 ? 0 : number)),
    fc.integer(),
    text,
    fc.uint8Array({ maxLength: 40 }),
    fc.array(tie('value'), { maxLength: 5 }),
    fc.dictionary(
      text.filter(key => key !== '__proto__'),
      tie('value'),
      { maxKeys: 5, noNullPrototype: true },
    ),
  ),
}));

describe('text that begins with U+FEFF', () => {
  const marked = fc
    .tuple(fc.nat(2), text, fc.constantFrom(0, 10, 197, 198, 300, 70_000))
    .map(([count, rest, length]) => '\ufeff'.repeat(count) + rest + 'x'.repeat(length));

  it('is decoded unchanged at any length, as a string and as the name of a member', async () => {
    await fc.assert(
      fc.property(marked, marked, anyValue, (one, other, rest) => {
        const bytes = new TextEncoder().encode(one);
        for (const value of [one, { [`${one}.`]: [other, bytes, rest], [`${other}!`]: one }]) {
          expect(decode(encode(value))).to.deep.equal({ value });
        }
      }),
      { seed: 7, numRuns: 200 },
    );
  });

  it('does not make the decoder accept an invalid value beside it', () => {
    for (const invalid of [NaN, nested(DEPTH_MAX), JSON.parse('{"__proto__": 1}')]) {
      expect(decode(Uint8Array.of(CODEC_VERSION, ...pack(['\ufeff', invalid])))).to.equal(null);
    }
  });
});

describe('a value that is nested exactly to the limit', () => {
  it('is encoded and decoded', () => {
    const value = nested(DEPTH_MAX);
    expect(decode(encode(value))).to.deep.equal({ value });
    expect(isValue([value])).to.equal(false);
  });
});

function nested(depth: number): Value {
  let value: Value = 1;
  for (let i = 0; i < depth; i++) value = [value];
  return value;
}

/** Bytes that mean much to MessagePack, to UTF-8 or to a float: chance alone seldom finds them. */
const tellingByte = fc.oneof(
  fc.integer({ min: 0xc0, max: 0xdf }),
  fc.constantFrom(0, 1, 0x7f, 0x80, 0x81, 0x91, 0xa0, 0xa3, 0xed, 0xf0, 0xf8, 0xff),
);

/** What decoding and then checking every part gives. */
function slowly(body: Uint8Array): { readonly value: Value } | null {
  try {
    const value = unpack(body, { maxArrayLength: body.length, maxExtLength: 0 });
    return isValue(value) ? { value } : null;
  } catch {
    return null;
  }
}

describe('codec', () => {
  it('decodes every encoded value unchanged', async () => {
    await fc.assert(
      fc.property(anyValue, value => {
        expect(isValue(value)).to.equal(true);
        expect(decode(encode(value))?.value).to.deep.equal(value);
      }),
    );
  });

  it('decodes members that have the names of built-in properties', () => {
    const value = { constructor: 'Ferrari', prototype: { constructor: 1, toString: 2 } };
    expect(JSON.stringify(decode(encode(value)))).to.equal(JSON.stringify({ value }));
  });

  it('writes its version first, and rejects another version', () => {
    const bytes = encode('hello');
    expect(bytes[0]).to.equal(CODEC_VERSION);
    bytes[0] = CODEC_VERSION + 1;
    expect(decode(bytes)).to.equal(null);
  });

  it('decodes random bytes to a valid value or to null, without throwing', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), noise => {
        const bytes = Uint8Array.of(CODEC_VERSION, ...noise);
        const decoded = decode(bytes);
        if (decoded) expect(isValue(decoded.value)).to.equal(true);
      }),
      { numRuns: 2_000 },
    );
  });

  it('decodes corrupted bytes as MessagePack with a full validation does', async () => {
    const changes = fc.array(fc.tuple(fc.nat(), tellingByte), { maxLength: 3 });
    await fc.assert(
      fc.property(anyValue, changes, (value, some) => {
        const bytes = encode(value);
        for (const [at, byte] of some) bytes[1 + (at % (bytes.length - 1))] = byte;
        expect(decode(bytes)).to.deep.equal(slowly(bytes.subarray(1)));
      }),
      { numRuns: 3_000, seed: 1 },
    );
  });

  it('rejects MessagePack that is not a valid value', () => {
    const bytesAt = (depth: number): unknown => (depth ? [bytesAt(depth - 1)] : new Uint8Array(1));
    const odd = [
      NaN,
      -Infinity,
      '\ud800',
      { ['\udc00']: 1 },
      JSON.parse('{ "__proto__": 1 }'),
      new Date(0),
      new ExtData(1, new Uint8Array(0)),
      nested(DEPTH_MAX),
      bytesAt(DEPTH_MAX - 1),
    ];
    for (const [at, value] of odd.entries()) {
      for (const forceFloat32 of [false, true]) {
        const body = pack([value], { forceFloat32 });
        expect(decode(Uint8Array.of(CODEC_VERSION, ...body)), `number ${at}`).to.equal(null);
      }
    }
  });

  it('rejects truncated input and trailing bytes', async () => {
    await fc.assert(
      fc.property(anyValue, fc.nat(), (value, at) => {
        const bytes = encode(value);
        if (bytes.length > 2) {
          expect(decode(bytes.subarray(0, 2 + (at % (bytes.length - 2))))).to.equal(null);
        }
        expect(decode(Uint8Array.of(...bytes, 0))).to.equal(null);
      }),
    );
  });

  it('rejects a declared length that exceeds the input', () => {
    // Each array claims two million elements, of which the next one is the first.
    const claims = Array.from({ length: 20_000 }, () => [0xdd, 0x00, 0x1f, 0xff, 0xff]).flat();
    expect(decode(new Uint8Array([CODEC_VERSION, ...claims]))).to.equal(null);
    for (const cut of [
      [0xdc],
      [0xdc, 0],
      [0xde, 0, 1],
      [0xdb, 0, 0],
      [0xc5, 0, 9, 1],
      [0xa5, 65],
    ]) {
      expect(decode(new Uint8Array([CODEC_VERSION, ...cut])), cut.join()).to.equal(null);
    }
  });

  it('reports unsupported JavaScript values as invalid', () => {
    const odd = [
      undefined,
      NaN,
      Infinity,
      10n,
      Symbol('x'),
      () => 1,
      new Date(),
      new Map(),
      '\ud800',
      [undefined],
      { a: undefined },
      { ['\udc00']: 1 },
      Array.from({ length: 4 }).fill(0, 1),
      new Float64Array(2),
      Object.defineProperty({}, '__proto__', { value: 1, enumerable: true }),
    ];
    for (const value of odd) expect(isValue(value), typeof value).to.equal(false);
  });

  it('accepts nesting up to the depth limit, and no deeper', () => {
    expect(isValue(nested(DEPTH_MAX))).to.equal(true);
    expect(isValue(nested(DEPTH_MAX + 1))).to.equal(false);
  });
});
