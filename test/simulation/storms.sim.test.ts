import { expect } from 'chai';
import { runOverlay } from './workloads/overlay-run.ts';
import type { FaultKind } from '../../src/simulation/index.ts';
import { long, sample } from '../support/scale.ts';

/**
 * Goal: what no scenario thought of. Method: small rings in storms of each kind of fault, with
 * lookups, checked after every step and again once the faults are over; seeds that are known to be
 * right with the source as it is.
 */
const STORMS: readonly { faults: FaultKind[]; seeds: number[] }[] = [
  { faults: ['suspect', 'pause'], seeds: [1, 2] },
  { faults: ['crash', 'churn'], seeds: [1, 2] },
  { faults: ['partition'], seeds: [1, 2] },
  { faults: ['link', 'flash'], seeds: [1] },
];

const FIFTH_MISSING = {
  config: { hasRelays: false },
  durationMs: 5_000,
  hasCodec: false,
  network: { latency: { type: 'uniform', minMs: 1, maxMs: 20 }, unlinkableShare: 0.2 },
} as const;

describe('storms', () => {
  for (const { faults, seeds } of STORMS) {
    for (const seed of sample(seeds)) {
      it(`of ${faults.join(' and ')} end in one perfect ring (seed ${seed})`, () => {
        const { found } = runOverlay({
          nodes: 12,
          seed,
          faults,
          durationMs: 15_000,
          workload: 'lookup',
          hasCodec: false,
          healMsMax: 60_000,
          fingerMsMax: 60_000,
        });
        expect(found).to.deep.equal([]);
      });
    }
  }

  // The seeds are arbitrary. test/core/ring/missing-links.test.ts scripts the faults that such storms have found.
  for (const { faults, seed, workload } of [
    { faults: ['crash'], seed: 12, workload: 'none' },
    { faults: ['crash'], seed: 20, workload: 'lookup' },
    { faults: ['churn'], seed: 10, workload: 'none' },
    { faults: ['churn'], seed: 23, workload: 'lookup' },
  ] as const) {
    const test = workload === 'lookup' ? it : long(it);

    test(`of ${faults[0]} where a fifth of the pairs never have a link leave each range one owner (seed ${seed})`, () => {
      const { found } = runOverlay({ ...FIFTH_MISSING, nodes: 24, seed, faults, workload });
      expect(found).to.deep.equal([]);
    });
  }

  it('leave a range to the peer that two others have lost their way to', () => {
    const options = { nodes: 16, seed: 75, faults: ['churn'], workload: 'none' } as const;
    const { found, overlaps } = runOverlay({ ...FIFTH_MISSING, ...options });
    expect([found, overlaps]).to.deep.equal([[], 0]);
  });
});
