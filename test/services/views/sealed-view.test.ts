// Whatever bytes a reader gets, it has exactly what a member has sealed, or the error `invalid-view`.
import { Decoder } from '@msgpack/msgpack';
import { concatBytes } from '@noble/hashes/utils.js';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { zlibSync } from 'fflate';
import { encode } from '../../../src/core/kernel/codec.ts';
import { VIEW_BYTES_MAX } from '../../../src/runtime/vault/view-protocol.ts';
import { ReadLinkError } from '../../../src/services/views/index.ts';
import { accessOf, secretOf, type ReadAccess } from '../../../src/services/views/read-secret.ts';
import {
  newSigningKeys,
  sealView,
  signAndSeal,
  unsealView,
  type SigningKeys,
} from '../../../src/services/views/sealed-view.ts';
import {
  BODY_BYTES_MAX,
  BODY_PART_COUNT_MAX,
  encodeBody,
  isWithinLimits,
  parseBody,
  type Body,
} from '../../../src/services/views/view-body.ts';

const RUNS = { seed: 130, numRuns: 100 };
const HEADER = { number: 7, atMs: 1.8e12 };

/** Format 1, with the number and the time 0. */
const RAW_HEADER = Uint8Array.from({ length: 17 }, (_, at) => (at === 0 ? 1 : 0));

const name = fc.stringMatching(/^[a-z]{1,8}$/);
const leaf = fc.oneof(
  fc.string({ unit: 'grapheme' }),
  fc.integer(),
  fc.boolean(),
  fc.constant(null),
  fc.uint8Array(),
);
const record = <T>(value: fc.Arbitrary<T>) =>
  fc.dictionary(name, value, { noNullPrototype: true, maxKeys: 4 });
const row = record(fc.oneof(leaf, fc.array(leaf), record(leaf)));
const bodies = fc.record(
  {
    tables: record(fc.array(row, { maxLength: 4 })),
    files: record(fc.oneof(fc.uint8Array(), fc.constant(['a'.repeat(64)]))),
  },
  { noNullPrototype: true },
) as fc.Arbitrary<Body>;

const damages = fc.record({
  kind: fc.constantFrom('flip', 'cut', 'insert'),
  at: fc.nat(),
  byte: fc.integer({ min: 1, max: 255 }),
});

function damage(bytes: Uint8Array, { kind, at, byte }: { kind: string; at: number; byte: number }) {
  const index = at % bytes.length;
  if (kind === 'cut') return bytes.slice(0, index);
  if (kind === 'insert') {
    return concatBytes(bytes.subarray(0, index), Uint8Array.of(byte), bytes.subarray(index));
  }
  return bytes.map((old, each) => (each === index ? old ^ byte : old));
}

describe('a sealed view', () => {
  let keys: SigningKeys;
  let access: ReadAccess;
  before(async () => {
    keys = await newSigningKeys();
    const membership = { network: 'closed club', keyId: '', token: new Uint8Array(32) };
    access = await accessOf(await secretOf(membership, keys.publicKey));
  });

  /** Null for `invalid-view`. Any other error fails the test. */
  const open = (bytes: Uint8Array) =>
    unsealView(access, bytes).catch((error: unknown) => {
      if (error instanceof ReadLinkError && error.code === 'invalid-view') return null;
      throw error;
    });
  const openSigned = async (packed: Uint8Array, header: Uint8Array = RAW_HEADER) =>
    open(await signAndSeal(access, keys, concatBytes(header, packed)));

  it('opens as what was sealed, and not after any damage (seed 130)', () =>
    fc.assert(
      fc.property(bodies, damages, async (body, change) => {
        const sealed = await sealView(access, keys, HEADER, encodeBody(body));
        expect(await open(sealed)).to.eql({ ...HEADER, ...body });
        expect(await open(damage(sealed, change))).to.equal(null);
      }),
      RUNS,
    ));

  it('has a valid body or none, even if a member has signed damaged bytes (seed 130)', () =>
    fc.assert(
      fc.property(bodies, damages, fc.boolean(), async (body, change, isPackedFirst) => {
        const plain = encodeBody(body);
        const packed = isPackedFirst
          ? damage(zlibSync(plain), change)
          : zlibSync(damage(plain, change));
        const content = await openSigned(packed);
        for (const rows of Object.values(content?.tables ?? {})) {
          for (const each of rows) expect(each).to.be.an('object');
        }
      }),
      RUNS,
    ));

  it('is never made of arbitrary bytes (seed 130)', () =>
    fc.assert(
      fc.property(fc.uint8Array({ maxLength: 300, size: 'max' }), async bytes => {
        expect(await open(bytes)).to.equal(null);
        expect(parseBody(bytes)).to.equal(null);
      }),
      RUNS,
    ));

  it('is refused with another shape, format or number', async () => {
    const empty = { tables: {}, files: {} };
    expect(await openSigned(zlibSync(encode(empty)))).to.eql({ number: 0, atMs: 0, ...empty });
    const shapes = [
      null,
      [],
      { tables: {} },
      { ...empty, tables: { a: [[]] } },
      { ...empty, tables: { a: {} } },
      { ...empty, files: { a: ['key'] } },
    ];
    for (const shape of shapes) expect(await openSigned(zlibSync(encode(shape)))).to.equal(null);
    for (const header of [
      RAW_HEADER.with(0, 2),
      RAW_HEADER.with(1, 0x7f),
      RAW_HEADER.slice(0, 3),
    ]) {
      expect(await openSigned(zlibSync(encode(empty)), header)).to.equal(null);
    }
  });

  it('is not decoded by its publisher, even if a field looks like the head of a long one', () => {
    const rows = Array.from({ length: 3_000 }, (_, id) => ({ id, text: 'x'.repeat(1_000) }));
    const likeHead = { id: -1, bytes: Uint8Array.of(0xc6, 0, 0x20, 0, 1) };
    const original = Object.getOwnPropertyDescriptor(Decoder.prototype, 'decode')!;
    let count = 0;
    Decoder.prototype.decode = function (...args) {
      count += 1;
      return Reflect.apply(original.value as Decoder['decode'], this, args);
    };

    try {
      const body = encodeBody({ tables: { rows: [likeHead, ...rows] }, files: {} });
      expect(isWithinLimits(body)).to.equal(true);
      expect(count).to.equal(0);
    } finally {
      Object.defineProperty(Decoder.prototype, 'decode', original);
    }
  });

  it('is refused above 1 MiB, above 16 MiB unpacked, and above two million parts', async () => {
    const bodyOf = (count: number, value: unknown) =>
      encodeBody({
        tables: { a: Array.from({ length: count }, () => ({ value })) },
        files: {},
      } as Body);
    const openBody = async (body: Uint8Array) => open(await sealView(access, keys, HEADER, body));
    const fitting = bodyOf(16, new Uint8Array(BODY_BYTES_MAX / 16 - 100));
    expect([isWithinLimits(fitting), (await openBody(fitting)) !== null]).to.eql([true, true]);

    const manyParts = bodyOf(
      2,
      Array.from({ length: BODY_PART_COUNT_MAX / 2 }, () => 0),
    );
    const longFields = ['x'.repeat(2 ** 21 + 1), new Uint8Array(2 ** 21 + 1)].map(value =>
      bodyOf(1, value),
    );
    const tooLong = bodyOf(16, new Uint8Array(BODY_BYTES_MAX / 16));
    for (const body of [tooLong, manyParts, ...longFields]) {
      expect([isWithinLimits(body), await openBody(body)]).to.eql([false, null]);
    }

    const noise = new Uint8Array(VIEW_BYTES_MAX);
    for (let at = 0; at < noise.length; at += 65_536) {
      crypto.getRandomValues(noise.subarray(at, at + 65_536));
    }
    expect(await openBody(bodyOf(1, noise))).to.equal(null);
  });
});
