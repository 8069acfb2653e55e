import { expect } from 'chai';
import { isLong, long } from '../support/scale.ts';
import { CASE_COUNT, explore } from './explorer.ts';

/** Both strides are prime to the numbers of events, peers and messages. */
const STRIDE = isLong ? 7 : 89;

describe('a backup that meets a goodbye, a view change, a crash or a pause', () => {
  // storm.test.ts takes backups under such faults at random moments.
  long(it)('is right or refused, at whichever message that happens', async () => {
    let snapshotCount = 0;
    for (let number = 1; number <= CASE_COUNT; number += STRIDE) {
      const { violations, counts } = await explore(number);
      expect(violations, `case ${number}`).to.deep.equal([]);
      snapshotCount += counts['faults']! * counts['snapshots']!;
    }
    expect(snapshotCount).to.be.above(CASE_COUNT / STRIDE / 2);
  }).timeout(300_000);
});
