import { expect } from 'chai';
import { runOverlay, type OverlayRunOptions } from './workloads/overlay-run.ts';
import { isLong, long, sample } from '../support/scale.ts';

/**
 * Goal: what no scenario thought of. Method: lists under transactions in storms of all faults, with
 * crashes at every step of commits; seeds that are known to be right with the source as it is.
 */
const STORMS = [
  { degree: 3, nodes: 5, all: [25, 31, 33, 45, 53] },
  { degree: 5, nodes: 6, all: [7, 19] },
  { degree: 4, nodes: 6, all: [10, 11] },
  { degree: 6, nodes: 8, all: [1, 2] },
] as const;

const FAULTS = ['crash', 'suspect', 'pause', 'churn', 'loss'] as const;

function expectSound(options: Omit<OverlayRunOptions, 'durationMs'>): void {
  const { found, work } = runOverlay({
    durationMs: 8_000,
    slotCount: 8,
    hasCodec: false,
    placement: 'auto',
    ...options,
  });
  expect(work['transactionsCommitted'], 'too mild a test').to.be.above(20);
  expect(found).to.deep.equal([]);
}

describe('storms over transactions', function () {
  this.timeout(120_000);
  for (const { degree, nodes, all } of STORMS) {
    for (const seed of isLong ? all : all.slice(0, 1)) {
      const test = degree === 6 ? it : long(it);

      test(`leave ${degree} replicas strictly serializable (seed ${seed})`, () => {
        // Only spread placement gives the keys of one transaction different owners.
        expectSound({
          nodes,
          seed,
          degree,
          faults: FAULTS,
          workload: 'append',
          placement: 'spread',
        });
      });
    }
  }
});

/** The same of partitions, whose rows are read by ranges. */
describe('storms over ranges', function () {
  this.timeout(120_000);
  for (const [degree, all] of [
    [3, [1, 2, 3]],
    [4, [4, 5, 6]],
  ] as const) {
    for (const seed of sample(all)) {
      const test = degree === 4 ? it : long(it);

      test(`let no phantom in, and lose no row, with ${degree} replicas (seed ${seed})`, () => {
        expectSound({ nodes: 6, seed, degree, faults: [...FAULTS, 'disk'], workload: 'range' });
      });
    }
  }
});
