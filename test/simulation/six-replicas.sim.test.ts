// Six replicas are the default, so every layer runs its storm with them. More seeds:
// `npm run sim -- LAYER --seed 101 --count 25`.
import { expect } from 'chai';
import { runStorm as transactions } from '../core/transaction/storm.ts';
import { runStorm as outage } from '../runtime/outage/storm.ts';
import { runLife } from '../runtime/vault/group-life/life.ts';
import { runMishaps } from '../runtime/vault/mishaps.ts';
import { runStorm as vault } from '../runtime/vault/storm.ts';
import { runStorm as access } from '../services/access/storm/storm.ts';
import { runStorm as offline } from '../services/collections/offline/storm/storm.ts';
import { runStorm as queries } from '../services/collections/rules/storm/storm.ts';
import { runStorm as collections } from '../services/collections/simulated/storm.ts';
import { runOnRing } from '../services/files/keeping/on-ring.ts';
import { runStorm as management } from '../services/management/built-in/storm.ts';
import { runStorm as objects } from '../services/objects/storm/storm.ts';
import { runStorm as queues } from '../services/queues/simulated/storm.ts';
import { runStorm as snapshots } from '../snapshots/storm.ts';
import { degreeOf, SIX_REPLICAS_SEED } from '../support/degree.ts';
import { long } from '../support/scale.ts';
import type { StormReport } from '../support/storm.ts';
import { allowWarning } from '../support/warnings.ts';
import { runStorm as merges } from '../system/merges/storm.ts';
import { runMeetings } from '../system/month/meetings.ts';
import { runMonth } from '../system/month/storm.ts';

type Report = Pick<StormReport, 'violations'>;

const STORMS: Record<string, (seed: number) => Report | Promise<Report>> = {
  transactions,
  collections,
  queries,
  offline,
  access,
  keeping: runOnRing,
  objects,
  queues,
  snapshots,
  month: runMonth,
  meetings: runMeetings,
  merges,
  outage,
  vault,
  mishaps: runMishaps,
  life: seed => runLife(seed, { visitCount: 16 }),
  management: seed => management(seed, { isShort: true }),
};

describe('six replicas', function () {
  this.timeout(600_000);
  allowWarning(/rows of cards have lost to other rows with the same keys/);

  it('are the degree of the first quarter of each hundred seeds after the first', () => {
    const degrees = [1, 25, 100, 101, 125, 126, 200, 201].map(seed => degreeOf(seed, 3));
    expect(degrees).to.deep.equal([3, 3, 3, 6, 6, 3, 3, 6]);
  });

  for (const [name, run] of Object.entries(STORMS)) {
    // The tests of each layer run its storm with fewer replicas, and `transaction-storms.sim.test.ts` has one with six.
    long(it)(`pass the storm of ${name} (seed ${SIX_REPLICAS_SEED})`, async () => {
      const { violations } = await run(SIX_REPLICAS_SEED);
      expect(violations).to.deep.equal([]);
    });
  }
});
