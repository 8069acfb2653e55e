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

  // The visits of a seed do not depend on the library. These two minutes have one departure, which no ring may die of.
  it('times the repair after a single crash', () => {
    const forMs = 120_000;
    const { isBlocked, livedMs, repairsMs } = runLife({ ...CROWD, degree: 6, forMs });
    assert.deepEqual({ isBlocked, livedMs }, { isBlocked: false, livedMs: forMs });
    assert.deepEqual([repairsMs.crash.length, repairsMs.close.length], [1, 0]);
    assert.ok(repairsMs.crash[0]! > 1_000, 'a crash cannot be noticed so soon');
  });
});
