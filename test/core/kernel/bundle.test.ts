import { expect } from 'chai';
import * as fc from 'fast-check';
import { bundle, sizeInBundle, unbundle } from '../../../src/core/kernel/bundle.ts';
import { encode } from '../../../src/core/kernel/codec.ts';

const part = fc
  .oneof(fc.string(), fc.integer(), fc.uint8Array({ maxLength: 300 }))
  .map(value => encode(value));

describe('a bundle of messages', () => {
  it('unbundles to its parts in order, and has the size that sizeInBundle predicts', async () => {
    await fc.assert(
      fc.property(fc.array(part, { minLength: 1, maxLength: 20 }), parts => {
        const bytes = bundle(parts);
        const size = parts.reduce((sum, one) => sum + sizeInBundle(one), 1);
        if (parts.length > 1) expect(bytes.length).to.equal(size);
        else expect(bytes).to.equal(parts[0]);
        expect(unbundle(bytes)).to.deep.equal(parts);
      }),
      { seed: 1 },
    );
  });

  it('is rejected as a whole when it is truncated inside a part', () => {
    const bytes = bundle([encode('one'), encode('two'), encode('three')]);
    const end = 1 + sizeInBundle(encode('one')) + sizeInBundle(encode('two'));
    for (let length = 0; length < bytes.length; length++) {
      const parts = unbundle(bytes.subarray(0, length));
      // Between two parts nothing shows that more was to come; the link keeps messages whole.
      if (length === end) expect(parts).to.have.length(2);
      else expect(parts, `cut after ${length} bytes`).to.equal(null);
    }
  });

  it('never throws on random bytes, and yields no more bytes than it has', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ maxLength: 200 }), bytes => {
        const parts = unbundle(bytes) ?? [];
        expect(parts.reduce((sum, { length }) => sum + length, 0)).to.be.at.most(bytes.length);
      }),
      { seed: 1, numRuns: 1_000 },
    );
  });
});
