import { expect } from 'chai';
import * as fc from 'fast-check';
import { distance, inOpenOpen, SPACE, type Id } from '../../../src/core/kernel/identifier.ts';
import { Placement, type CellRun } from '../../../src/core/replication/views/placement.ts';
import { splitPoint } from '../../../src/core/ring/split.ts';

const id = fc.integer({ min: 0, max: SPACE - 1 }) as fc.Arbitrary<Id>;
const terms = fc.record({
  degree: fc.integer({ min: 1, max: 8 }),
  slotCount: fc.integer({ min: 0, max: 16 }).map(log => 2 ** log),
});
const chance = fc.double({ min: 0, max: 1, maxExcluded: true, noNaN: true });

describe('the position of a joiner', () => {
  it('lies inside the range, and halves its cells', async () => {
    await fc.assert(
      fc.property(id, id, terms, chance, (from, to, network, random) => {
        const placement = new Placement(network);
        const size = (run: CellRun | null) => (run ? placement.size(run) : 0);
        const cells = size(placement.cellsIn(from, to));
        const place = splitPoint(from, to, network, () => random);
        if (place === null) {
          expect(distance(from, to)).to.equal(1);
          return;
        }
        expect(inOpenOpen(place, from, to)).to.equal(true);
        const first = size(placement.cellsIn(from, place));
        const second = size(placement.cellsIn(place, to));
        expect(first + second).to.equal(cells);
        if (cells < 2) return;
        if (cells < 2 * network.slotCount) {
          expect(first).to.equal(Math.floor(cells / 2));
          return;
        }
        // A whole number of sectors, and neither part has less than a third.
        expect(first % network.slotCount).to.equal(0);
        expect(Math.min(first, second)).to.be.at.least(Math.floor(cells / 3));
      }),
      { seed: 1, numRuns: 2_000 },
    );
  });

  it('varies with the random number', () => {
    const network = { degree: 4, slotCount: 1_024 };
    for (const width of [SPACE / 2, SPACE / 4_096, SPACE / 100_000]) {
      const to = Math.floor(width) as Id;
      const places = [0, 0.3, 0.6].map(random => splitPoint(0 as Id, to, network, () => random));
      expect(new Set(places).size, `${width}`).to.equal(3);
    }
  });

  it('is null in a range without a free identifier', () => {
    const network = { degree: 4, slotCount: 1_024 };
    const place = (from: number, to: number) =>
      splitPoint(from as Id, to as Id, network, () => 0.5);
    expect(place(7, 8)).to.equal(null);
    expect(place(SPACE - 1, 0)).to.equal(null);
    expect(place(7, 9)).to.equal(8);
  });
});
