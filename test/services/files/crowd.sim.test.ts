import { expect } from 'chai';
import { median } from '../../../bench/quantile.ts';
import { isLong, long } from '../../support/scale.ts';
import { runCrowd } from '../../../bench/files/crowd.ts';

describe('a crowd of readers', () => {
  const six = { seed: 1, readerCount: 6, pieceCount: isLong ? 128 : 12, uplinkKbps: 8_000 };

  for (const isStream of [false, true]) {
    const declare = isStream ? long(it) : it;
    declare(
      `passes on what the seed has sent once${isStream ? ', also in streams' : ''}`,
      async () => {
        const { seedCopies, uploaders, receivedCopies } = await runCrowd({ ...six, isStream });
        expect(seedCopies).to.be.within(1, 1.5);
        expect(Math.max(...uploaders)).to.be.within(1, 2);
        expect(receivedCopies).to.be.within(1, 1.1);
      },
    );
  }

  long(it)('is served whole by a seed that has too few pipes, if no reader uploads', async () => {
    const options = { seed: 1, readerCount: 24, pieceCount: 4, uplinkKbps: 8_000 };
    const { seedCopies } = await runCrowd({ ...options, freeRiderRatio: 1 });
    expect(seedCopies).to.be.within(24, 25);
  });

  long(it)('is faster than its free riders, but only with choking', async function () {
    this.timeout(600_000);
    const options = { seed: 1, readerCount: 40, pieceCount: 48, uplinkKbps: 4_000 };
    const ratioWith = async (isChoking: boolean): Promise<number> => {
      const more = { seedKbps: 16_000, freeRiderRatio: 0.25, leaves: true, isChoking };
      const { uploaders, freeRiders } = await runCrowd({ ...options, ...more });
      return median(freeRiders) / median(uploaders);
    };
    expect(await ratioWith(true)).to.be.above(1.25);
    expect(await ratioWith(false)).to.be.below(1.15);
  });
});
