import assert from 'node:assert/strict';
import type { Tabring } from '../../../src/index.ts';
import { isLong } from '../../support/scale.ts';
import { withRings } from '../../support/world.ts';

const network = { latency: { type: 'uniform', minMs: 10, maxMs: 150 } } as const;

function bookIfFree(ring: Tabring): Promise<boolean> {
  return ring.transaction(async tx => {
    const room = tx.partition('room');
    const { entries } = await room.range({ prefix: 'noon/' });
    if (entries.length === 0) room.put(`noon/${ring.id}`, true);
    return entries.length === 0;
  });
}

describe('32 tabs that insert a row if a range is empty', () => {
  for (const seed of isLong ? [1, 2, 3, 4, 5] : [2]) {
    it(`all finish, and one of them inserts (seed ${seed})`, () =>
      withRings({ seed, count: 32, network }, async rings => {
        const results = await Promise.all(rings.map(bookIfFree));
        assert.equal(results.filter(Boolean).length, 1);
      }));
  }
});
