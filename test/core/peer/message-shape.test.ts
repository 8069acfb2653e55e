// The limits on a received message bound the work of decoding it, and admit the largest real message.
import { Decoder } from '@msgpack/msgpack';
import { expect } from 'chai';
import * as fc from 'fast-check';
import { CODEC_VERSION, DEPTH_MAX, encode, isValue } from '../../../src/core/kernel/codec.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { prescan } from '../../../src/core/kernel/prescan.ts';
import type { Value } from '../../../src/core/kernel/value.ts';
import { decodeReceived } from '../../../src/core/peer/protocol.ts';
import { LARGE_ITEMS_MAX } from '../../../src/core/replication/locks/plan.ts';
import { Simulation } from '../../../src/simulation/index.ts';

/** How often `work` makes the library build a value. */
function decodeCount(work: () => void): number {
  const { decode } = Decoder.prototype;
  let count = 0;
  Decoder.prototype.decode = function (this: Decoder, bytes) {
    count += 1;
    return decode.call(this, bytes);
  };
  try {
    work();
  } finally {
    Decoder.prototype.decode = decode;
  }
  return count;
}

function partCountOf(value: Value): number {
  if (typeof value !== 'object' || value === null || value instanceof Uint8Array) return 1;
  const parts: Value[] = Array.isArray(value) ? value : Object.entries(value).flat(1);
  return parts.reduce((sum: number, part) => sum + partCountOf(part), 1);
}

const times = <T>(length: number, item: T): T[] => Array<T>(length).fill(item);

describe('a peer that receives', () => {
  const decodesOf = (bytes: Uint8Array): number => {
    const { peer } = new Simulation({ seed: 1 }).addPeer();
    return decodeCount(() => peer!.step({ type: 'message', from: 'visitor' as PeerId, bytes }));
  };

  it('endlessly nested lists does not decode them', () => {
    const bytes = new Uint8Array(2 ** 20).fill(0x91);
    bytes[0] = CODEC_VERSION;
    bytes[bytes.length - 1] = 0;
    expect(decodesOf(bytes)).to.equal(0);
  });

  it('millions of empty lists does not decode them', () => {
    expect(decodesOf(encode(times(3, times(2 ** 20, []))))).to.equal(0);
  });

  it('a value that is no message decodes it once', () => {
    expect(decodesOf(encode({ type: 'ring.join', nonce: [] }))).to.equal(1);
    expect(decodesOf(encode({ type: 'of a later release' }))).to.equal(1);
  });
});

describe('the limits of a message', () => {
  it('admit the largest plan with all its votes, even if no two items have the same owners', () => {
    const lineage = { foundedAtMs: 1, id: 'a' };
    const view = { lineage, epoch: 1, owners: times(8, 'a'), since: times(8, 1) };
    const item = { key: 'k', op: 'write', base: 1, wasAbsent: true, group: 1, writer: 'a' };
    const vote = { item: 1, replicas: [1], counter: 1 };
    const largest = {
      groups: times(LARGE_ITEMS_MAX, view),
      items: times(LARGE_ITEMS_MAX, item),
      votes: times(8 * LARGE_ITEMS_MAX, vote),
    };

    expect(decodeReceived(encode(largest))).not.to.equal(undefined);
  });

  it('are checked exactly, before decoding', async () => {
    const { value: anyValue } = fc.letrec<{ value: Value }>(tie => ({
      value: fc.oneof(
        { maxDepth: 5, depthSize: 'large' },
        fc.constantFrom(null, 1, 300, 1.5, 'text', new Uint8Array(2)),
        fc.array(tie('value'), { maxLength: 4 }),
        fc.dictionary(fc.constantFrom('a', 'b', 'c'), tie('value'), { noNullPrototype: true }),
      ),
    }));
    const depth = fc.constantFrom(0, 1, 2, 3, 4, DEPTH_MAX);

    await fc.assert(
      fc.property(
        anyValue,
        depth,
        fc.integer({ min: 1, max: 40 }),
        (value, depthMax, partCountMax) => {
          const verdict = prescan(encode(value).subarray(1), { depthMax, partCountMax });
          const fits = isValue(value, depthMax) && partCountOf(value) <= partCountMax;
          expect(verdict).to.equal(fits ? 'value' : 'malformed');
        },
      ),
      { seed: 1, numRuns: 2_000 },
    );
  });
});
