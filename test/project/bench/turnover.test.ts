import assert from 'node:assert/strict';
import { describe, it } from 'mocha';
import { runLife } from '../../../bench/turnover/life.ts';

const CROWD = { seed: 1, size: 6, slotCount: 1 };

describe('the benchmark of turnover', function () {
  this.timeout(120_000);

  it('ends a run at the block that a single replica must meet', () => {
    const forMs = 3_600_000;
    const { isBlocked, livedMs } = runLife({ ...CROWD, degree: 1, forMs });
    assert.ok(isBlocked);
    assert.ok(livedMs < forMs);
  });

  it('times the repairs of a crowd that lives on', () => {
    const forMs = 240_000;
    const { isBlocked, livedMs, repairsMs } = runLife({ ...CROWD, degree: 6, forMs });
    assert.deepEqual({ isBlocked, livedMs }, { isBlocked: false, livedMs: forMs });

    const timesMs = [...repairsMs.crash, ...repairsMs.close];
    assert.ok(timesMs.length > 0, 'no owner has left');
    // A change of a view takes at least two round trips.
    assert.ok(Math.min(...timesMs) > 80, timesMs.join());
  });
});
