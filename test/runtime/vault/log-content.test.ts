import { concatBytes } from '@noble/hashes/utils.js';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { contentsOf, entriesIn, entryOf } from '../../../src/runtime/vault/log/log-content.ts';
import { CONTENT_BYTES_MAX } from '../../../src/runtime/vault/log/record-cipher.ts';

const SEEDED = { seed: 1, numRuns: 100 };

const value = fc.oneof(
  fc.constant(undefined),
  fc.constant(null),
  fc.string(),
  fc.nat(100_000).map(length => new Uint8Array(length)),
);
const entries = fc.array(
  fc.tuple(fc.string(), fc.string({ unit: 'grapheme' }), value).map(parts => entryOf(...parts)),
  { minLength: 1, maxLength: 4 },
);

const writeOf = (contents: Uint8Array[]) => concatBytes(...contents.map(one => one.subarray(1)));

describe("a write in a vault's log", () => {
  it('fits into records, and is read back unchanged', async () => {
    const property = fc.property(entries, written => {
      const contents = contentsOf(written);
      for (const { length } of contents) expect(length).to.be.at.most(CONTENT_BYTES_MAX);
      expect(entriesIn(writeOf(contents))).to.eql(written);
    });
    await fc.assert(property, SEEDED);
  });

  it('is refused with up to four bytes too few or too many', async () => {
    const property = fc.property(
      entries,
      fc.uint8Array({ minLength: 1, maxLength: 4 }),
      (written, more) => {
        const write = writeOf(contentsOf(written));
        expect(entriesIn(write.subarray(0, -more.length))).to.equal(null);
        expect(entriesIn(concatBytes(write, more))).to.equal(null);
      },
    );
    await fc.assert(property, SEEDED);
  });
});
