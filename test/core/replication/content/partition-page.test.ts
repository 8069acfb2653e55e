import { expect } from 'chai';
import type { TabringError } from '../../../../src/core/kernel/errors.ts';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import {
  partitionKey,
  ReadRanges,
} from '../../../../src/core/replication/content/partition-page.ts';
import type { RangeQuery } from '../../../../src/core/replication/content/partition-reader.ts';
import { LARGE_RANGES_MAX as RANGES_MAX } from '../../../../src/core/replication/locks/plan.ts';

const PARTITION = partitionKey('room');
const VALUE = Uint8Array.of(1);
const VERSION = { counter: 1, writer: 'peer' as PeerId, incarnation: 1 };

/** The ranges of a transaction in a partition with two rows. */
function readRanges() {
  const queries: RangeQuery[] = [];
  const ranges = new ReadRanges(async query => {
    queries.push(query);
    const rows = ['x', 'y'].map(element => {
      return { key: PARTITION + element, version: VERSION, value: VALUE };
    });
    return { type: 'rows', rows, isSnapshot: true, collected: 0 };
  });
  return { ranges, queries };
}

describe('the ranges that a transaction reads', () => {
  it('are limited to the number that a commit can carry, even if one query serves them all', async () => {
    const { ranges, queries } = readRanges();
    const writes = new Map<string, Uint8Array | null>();
    const results: string[] = [];
    // Each new row is before all others, and ends the page that is read again.
    for (let i = RANGES_MAX; i >= 0; i--) {
      const keys = [i + 1, i].map(row => `${PARTITION}a${String(row).padStart(4, '0')}`);
      writes.set(keys[1]!, VALUE);
      const reading = ranges.read(
        PARTITION,
        { limit: 1 },
        new Map(keys.filter(key => writes.has(key)).map(key => [key, VALUE])),
      );
      results.push(
        await reading.then(
          () => 'read',
          (error: TabringError) => error.code,
        ),
      );
    }
    expect(queries).to.have.length(1);
    const expected = [...Array.from({ length: RANGES_MAX }, () => 'read'), 'invalid-argument'];
    expect(results).to.deep.equal(expected);
    expect(ranges.items().map(item => item.ranges.length)).to.deep.equal([RANGES_MAX]);
    // What it has read before it may read again.
    const { entries } = await ranges.read(
      PARTITION,
      { limit: 1 },
      new Map([...writes].slice(0, 1)),
    );
    expect(entries).to.have.length(1);
  });
});
