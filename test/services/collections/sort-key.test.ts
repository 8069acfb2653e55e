import { expect } from 'chai';
import * as fc from 'fast-check';
import { CollectionError } from '../../../src/services/collections/model/errors.ts';
import {
  behind,
  behindAll,
  compareKeys,
  decodeKey,
  encodeBeginning,
  encodeKey,
  KEY_END,
  KEY_START,
  type KeyPart,
} from '../../../src/services/collections/model/sort-key.ts';

const encoder = new TextEncoder();

/** As a store compares keys: by the bytes of their UTF-8. */
function compareBytes(a: string, b: string): number {
  const [left, right] = [encoder.encode(a), encoder.encode(b)];
  for (let at = 0; at < Math.min(left.length, right.length); at++) {
    if (left[at] !== right[at]) return left[at]! - right[at]!;
  }
  return left.length - right.length;
}

const TYPES = ['null', 'false', 'true', 'number', 'string'];
const typeOf = (part: KeyPart): number =>
  TYPES.indexOf(typeof part === 'boolean' || part === null ? String(part) : typeof part);

/** What the order of keys is to be, said without them. */
function compareParts(a: readonly KeyPart[], b: readonly KeyPart[]): number {
  for (let at = 0; at < Math.min(a.length, b.length); at++) {
    const [left, right] = [a[at]!, b[at]!];
    if (typeOf(left) !== typeOf(right)) return typeOf(left) - typeOf(right);
    if (typeof left === 'number' && left !== right) return left < Number(right) ? -1 : 1;
    if (typeof left === 'string' && left !== right) return compareBytes(left, String(right));
  }
  return a.length - b.length;
}

const text = fc.oneof(
  fc.string({ unit: 'binary' }),
  fc.string({
    unit: fc.constantFrom('\0', '\u0001', '\u0002', '\u0003', '\u0004', 'a', '\uffff', '😀'),
  }),
);
const number = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true }),
  fc.integer(),
  fc.constantFrom(0, -0, Number.MIN_VALUE, -Number.MIN_VALUE, Number.MAX_VALUE),
);
const part: fc.Arbitrary<KeyPart> = fc.oneof(fc.constant(null), fc.boolean(), number, text);
const parts = fc.array(part, { maxLength: 4 });

async function forAll<Values extends [unknown, ...unknown[]]>(
  ...property: Parameters<typeof fc.property<Values>>
): Promise<void> {
  await fc.assert(fc.property<Values>(...property), { seed: 1, numRuns: 2_000 });
}

describe('a sort key', () => {
  it('has bytes that compare as its values do', async () => {
    await forAll(parts, parts, (a, b) => {
      const order = Math.sign(compareBytes(encodeKey(a), encodeKey(b)));
      expect(order).to.equal(Math.sign(compareParts(a, b)));
    });
  });

  it('orders texts of which one begins like the other', async () => {
    await forAll(text, text, part, part, (beginning, rest, a, b) => {
      const order = compareBytes(encodeKey([beginning, a]), encodeKey([beginning + rest, b]));
      if (rest !== '') expect(order).to.be.below(0);
    });
  });

  it('gives its values back, −0 as 0', async () => {
    await forAll(parts, values => {
      const expected = values.map(value => (value === 0 ? 0 : value));
      expect(decodeKey(encodeKey(values))).to.deep.equal(expected);
    });
    expect(Object.is(decodeKey(encodeKey([-0]))[0], 0)).to.equal(true);
  });

  it('is compared here as the bytes are', async () => {
    await forAll(text, text, (a, b) => {
      expect(Math.sign(compareKeys(a, b))).to.equal(Math.sign(compareBytes(a, b)));
    });
  });

  it('has nothing between itself and what is behind it', async () => {
    await forAll(parts, parts, (a, b) => {
      const [key, other] = [encodeKey(a), encodeKey(b)];
      expect(compareKeys(key, behind(key))).to.be.below(0);
      if (compareKeys(other, key) > 0) {
        expect(compareKeys(other, behind(key))).to.be.at.least(0);
      }
      if (a.length > 0) {
        expect(compareKeys(key, KEY_START)).to.be.at.least(0);
        expect(compareKeys(key, KEY_END)).to.be.below(0);
      }
    });
  });

  it('lies between the beginning of its text and what is behind all that begin so', async () => {
    await forAll(text, text, (beginning, other) => {
      const from = encodeBeginning(beginning);
      const isWithin = (key: string): boolean =>
        compareKeys(key, from) >= 0 && compareKeys(key, behindAll(from)) < 0;
      expect(isWithin(encodeKey([beginning + other]))).to.equal(true);
      expect(isWithin(encodeKey([other]))).to.equal(other.startsWith(beginning));
    });
  });

  it('is refused for what has no place in the order', () => {
    const refused = [Number.NaN, Infinity, -Infinity, '\ud800', 'a\udc00b', undefined, {}, 1n];
    for (const value of refused) {
      expect(() => encodeKey([value as KeyPart]), String(value)).to.throw(CollectionError);
    }
    expect(() => decodeKey('hello')).to.throw(CollectionError);
  });

  it('is short for small numbers', () => {
    expect(encodeKey([7])).to.have.length.at.most(6);
  });
});
