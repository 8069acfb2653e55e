import { expect } from 'chai';
import * as fc from 'fast-check';
import { distance, SPACE, toId } from '../../../src/core/kernel/identifier.ts';
import { IDEALS_MAX } from '../../../src/core/routing/finger-message.ts';
import {
  ARITY_MAX,
  ARITY_MIN,
  idealsOf,
  intervalStart,
  levelWidths,
} from '../../../src/core/routing/ideals.ts';

const anyId = fc.maxSafeNat().map(value => toId(value));
const anyArity = fc.integer({ min: ARITY_MIN, max: ARITY_MAX });
/** A reach of any magnitude, not only of the greatest. */
const anyReach = fc
  .tuple(fc.integer({ min: 0, max: 51 }), fc.double({ min: 1, max: 2, noNaN: true }))
  .map(([power, factor]) => Math.min(SPACE - 1, Math.floor(2 ** power * factor)));

describe('ideals', () => {
  it('have exact level widths, down to the last level', async () => {
    await fc.assert(
      fc.property(anyArity, arity => {
        const widths = levelWidths(arity);
        widths.forEach((width, i) => {
          expect(BigInt(width)).to.equal(BigInt(SPACE) / BigInt(arity) ** BigInt(i + 1));
        });
        expect(widths.at(-1)).to.be.within(1, arity - 1);
      }),
    );
  });

  it('lie at j·⌊SPACE/k^i⌋ beyond the successor, also across zero', async () => {
    await fc.assert(
      fc.property(anyId, anyArity, anyReach, (self, arity, reach) => {
        const distances = idealsOf(self, reach, arity).map(ideal => distance(self, ideal));
        const all = levelWidths(arity).flatMap(width =>
          Array.from({ length: arity - 1 }, (_, j) => (j + 1) * width),
        );
        const expected = all.filter(steps => steps > reach).sort((a, b) => b - a);
        expect(distances).to.deep.equal(expected);
      }),
    );
  });

  it('number at most k − 1 on each level, and fit into one message', async () => {
    await fc.assert(
      fc.property(anyId, anyArity, anyReach, (self, arity, reach) => {
        const ideals = idealsOf(self, reach, arity);
        const levels = Math.ceil(Math.log(SPACE / Math.max(1, reach)) / Math.log(arity)) + 1;
        expect(new Set(ideals).size).to.equal(ideals.length);
        expect(ideals.length).to.be.at.most(Math.min((arity - 1) * levels, IDEALS_MAX));
      }),
    );
  });

  it('start an interval for every key, and the key lies within its width', async () => {
    await fc.assert(
      fc.property(anyId, anyId, anyArity, (self, key, arity) => {
        fc.pre(distance(self, key) > 1);
        const widths = levelWidths(arity);
        const far = distance(self, key);
        const start = intervalStart(far, widths);
        expect(start).to.be.below(far);
        const width = widths.find(width => width < far);
        if (width === undefined) {
          expect(start, 'below the last level').to.equal(0);
          return;
        }
        const isIdeal = idealsOf(self, 0, arity).includes(toId(self + start));
        // Widths are rounded down: after k of them up to k - 1 points are left to the next ideal,
        // which on the last levels are more than one width.
        const isRest = start >= arity * width && start < arity * width + arity;
        expect(isIdeal || isRest, 'an ideal begins it').to.equal(true);
        expect(far - start).to.be.at.most(width);
      }),
      {
        numRuns: 2_000,
        // Of 8: widths 105, 13 and 1 at the end.
        examples: [[toId(0), toId(10), 8]],
      },
    );
  });
});
