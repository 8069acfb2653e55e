import { expect } from 'chai';
import * as fc from 'fast-check';
import { utf8Length } from '../../../../src/core/kernel/bytes.ts';
import { KEY_BYTES_MAX } from '../../../../src/core/kernel/schema.ts';
import { isItemOf, partitionOf } from '../../../../src/core/replication/content/partition-key.ts';
import {
  behindPrefix,
  compareTexts,
  isElement,
  next,
  partitionKey,
  SORT_KEY_BYTES_MAX,
  toElement,
  toldKey,
  toSortKey,
} from '../../../../src/core/replication/content/sort-key.ts';
import { elementKey, setKey } from '../../../../src/core/replication/content/set-key.ts';

/** Texts in which the characters meet whose order or storage is special. */
const text = fc.string({
  unit: fc.constantFrom(
    '\0',
    '\u0001',
    '\u0002',
    ' ',
    '.',
    '/',
    '0',
    'a',
    'ß',
    '\ud7ff',
    '\ue000',
    '\uffff',
    '😀',
    '\u{10ffff}',
  ),
  maxLength: 6,
});

/** As the bytes of their UTF-8 are ordered. */
function compareBytes(a: string, b: string): number {
  const [one, other] = [a, b].map(each => new TextEncoder().encode(each)) as [
    Uint8Array,
    Uint8Array,
  ];
  const at = one.findIndex((byte, i) => byte !== other[i]);
  return at < 0 ? one.length - other.length : (one[at] ?? 0) - (other[at] ?? -1);
}

describe('sort keys', () => {
  it('are ordered by their UTF-8 bytes, and decode unchanged', async () => {
    await fc.assert(
      fc.property(text, text, (a, b) => {
        const order = Math.sign(compareBytes(a, b));
        expect(Math.sign(compareTexts(a, b))).to.equal(order);
        expect(Math.sign(compareTexts(toElement(a), toElement(b)))).to.equal(order);
        expect(toElement(a)).not.to.include('/');
        expect(toSortKey(toElement(a))).to.equal(a);
      }),
      { numRuns: 2_000 },
    );
  });

  it('have tight upper bounds for a single key and for a prefix', async () => {
    await fc.assert(
      fc.property(text, text, (prefix, other) => {
        expect(compareTexts(next(prefix), prefix)).to.be.above(0);
        if (compareTexts(other, prefix) > 0) {
          expect(compareTexts(other, next(prefix))).to.be.at.least(0);
        }
        const [begin, key] = [toElement(prefix), toElement(other)];
        const end = behindPrefix(begin);
        const isBetween =
          compareTexts(key, begin) >= 0 && (end === null || compareTexts(key, end) < 0);
        expect(isBetween).to.equal(other.startsWith(prefix));
      }),
      { numRuns: 2_000 },
    );
    expect(behindPrefix('')).to.equal(null);
  });
});

describe('keys of partitions', () => {
  const names = ['a', 'a/', '/', 'a/b', '+a', 'x'.repeat(32), 'x'.repeat(33), 'ü'.repeat(512)];

  it('identify the partition of an item, for any name and sort key', () => {
    const keys = new Set<string>();
    for (const name of names) {
      const partition = partitionKey(name);
      for (const sortKey of [
        'a',
        '/',
        'a/b',
        '2026-12-21T18:00/ann',
        'x'.repeat(SORT_KEY_BYTES_MAX),
      ]) {
        const key = partition + toElement(sortKey);
        keys.add(key);
        expect(partitionOf(key)).to.equal(partition);
        expect(isItemOf(partition, key)).to.equal(true);
        expect(isItemOf(partition, partition)).to.equal(false);
        expect(utf8Length(key)).to.be.at.most(KEY_BYTES_MAX);
      }
    }
    expect(keys.size).to.equal(5 * names.length);
  });

  it('differ from the keys of sets with the same name', () => {
    for (const name of names) {
      expect(partitionKey(name)).not.to.equal(setKey(name));
      expect(isElement(partitionKey(name))).to.equal(false);
      expect(isElement(elementKey(setKey(name), Uint8Array.of(1)))).to.equal(true);
    }
    expect(isElement('tags')).to.equal(false);
  });

  it('are shown to applications with name and sort key', () => {
    const key = partitionKey('room/7') + toElement('18:00/ann');
    expect(toldKey(key)).to.equal('\0tabring/partition/room/7/18:00/ann');
    expect(toldKey('room')).to.equal('room');
  });
});
