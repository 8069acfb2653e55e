import { expect } from 'chai';
import * as fc from 'fast-check';
import { distance, SPACE, toId } from '../../../src/core/kernel/identifier.ts';
import type { PeerId, PeerRef } from '../../../src/core/kernel/machine.ts';
import { intervalStart, levelWidths } from '../../../src/core/routing/ideals.ts';
import { chooseHop, type HopChoice } from '../../../src/core/routing/next-hop.ts';

const ARITY = 4;
const widths = levelWidths(ARITY);
const self: PeerRef = { peer: 'self' as PeerId, incarnation: 1, position: toId(SPACE - 1_000) };

/** A peer at a share of the circle from `self`. */
function at(share: number): PeerRef {
  return {
    peer: `at-${share}` as PeerId,
    incarnation: 1,
    position: toId(self.position + Math.floor(share * SPACE)),
  };
}

function choose(
  known: readonly PeerRef[],
  keyShare: number,
  options: { roundTrips?: Record<string, number>; unusable?: readonly PeerRef[] } = {},
): PeerRef | null {
  const choice: HopChoice = {
    self,
    key: at(keyShare).position,
    widths,
    arity: ARITY,
    reach: SPACE / 1_000,
    isUsable: ref => !(options.unusable ?? []).includes(ref),
    roundTripMs: ref => options.roundTrips?.[ref.peer] ?? null,
  };
  return chooseHop(known, choice);
}

describe('chooseHop', () => {
  it('picks the closest peer before the key when round trips are unknown or equal', () => {
    const known = [0.1, 0.26, 0.4, 0.45, 0.5, 0.9].map(at);
    expect(choose(known, 0.49)?.peer).to.equal('at-0.45');
    const roundTrips = Object.fromEntries(known.map(ref => [ref.peer, 20]));
    expect(choose(known, 0.49, { roundTrips })?.peer).to.equal('at-0.45');
  });

  it('picks the peer with the shorter round trip within the interval of the key', () => {
    const known = [at(0.3), at(0.4)];
    const roundTrips = { 'at-0.3': 10, 'at-0.4': 200 };
    expect(choose(known, 0.49, { roundTrips })?.peer).to.equal('at-0.3');
  });

  it('picks a peer before that interval only if there is none in it', () => {
    const known = [at(0.24), at(0.3)];
    expect(choose(known, 0.49, { roundTrips: { 'at-0.24': 1, 'at-0.3': 900 } })?.peer).to.equal(
      'at-0.3',
    );
    expect(choose([at(0.24)], 0.49)?.peer, 'but when there is none').to.equal('at-0.24');
  });

  it('picks a peer at the position of the key, and never one beyond it', () => {
    const known = [at(0.3), at(0.49), at(0.6)];
    const roundTrips = { 'at-0.3': 1, 'at-0.49': 900, 'at-0.6': 1 };
    expect(choose(known, 0.49, { roundTrips })?.peer).to.equal('at-0.49');
    expect(choose([at(0.6), self], 0.49)).to.equal(null);
  });

  it('skips unusable peers', () => {
    const known = [at(0.3), at(0.4)];
    expect(choose(known, 0.49, { unusable: known.slice(1) })?.peer).to.equal('at-0.3');
    expect(choose(known, 0.49, { unusable: known })).to.equal(null);
  });

  it('advances at least as far as the finger for the key, for any round trips', async () => {
    const peers = fc.uniqueArray(fc.double({ min: 0.0001, max: 0.9999, noNaN: true }), {
      minLength: 1,
      maxLength: 30,
    });
    const roundTripMs = fc.array(fc.integer({ min: 1, max: 5_000 }), {
      minLength: 30,
      maxLength: 30,
    });
    await fc.assert(
      fc.property(
        peers,
        roundTripMs,
        fc.double({ min: 0.001, max: 1, noNaN: true }),
        (shares, ms, key) => {
          const known = shares.map(at);
          const roundTrips = Object.fromEntries(known.map((ref, i) => [ref.peer, ms[i] as number]));
          const chosen = choose(known, key, { roundTrips });
          const keyDistance = distance(self.position, at(key).position);
          const start = intervalStart(keyDistance, widths);
          const distances = known
            .map(ref => distance(self.position, ref.position))
            .filter(far => far > 0 && far <= keyDistance);
          expect(chosen === null).to.equal(distances.length === 0);
          if (!chosen) return;
          const far = distance(self.position, chosen.position);
          // With nobody in the interval, the one next before the key.
          expect(far).to.be.at.least(Math.min(start, Math.max(...distances)));
        },
      ),
    );
  });
});
