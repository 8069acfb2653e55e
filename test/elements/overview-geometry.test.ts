import { expect } from 'chai';
import { CrowdLayout, type Layout } from '../../src/elements/ring-overview/layout.ts';
import { indexAfterKey } from '../../src/elements/ring-overview/crowd-keyboard.ts';
import { CrowdMotion } from '../../src/elements/ring-overview/crowd-motion.ts';
import { findRings } from '../../src/elements/ring-overview/rings.ts';
import { id, overviewOf, twoRings } from './overview-fixtures.ts';

const WIDTH_PX = 600;

function radiusOf(layout: Layout, number: number): number {
  return layout.byId.get(id(number))!.radiusPx;
}

describe('finding rings by following successors', () => {
  it('finds one ring of everybody', () => {
    const { rings, branchCount } = findRings(overviewOf(5));
    expect(rings.map(({ core }) => core.length)).to.deep.equal([5]);
    expect(rings[0]!.turnCount).to.equal(1);
    expect(branchCount).to.equal(0);
  });

  it('finds two rings that run side by side, the larger one first', () => {
    const peers = overviewOf(7, number => [3, 2, 4, 5, 6, 0, 1][number]!);
    const { rings } = findRings(peers);
    expect(rings.map(({ core }) => core.map(peer => peer.name).sort())).to.deep.equal([
      ['1', '2', '4', '6'],
      ['0', '3', '5'],
    ]);
  });

  it('tells branches from the ring, and how deep they are', () => {
    // 1 and 2 follow each other to 3, which 0 follows, too.
    const { rings, standings, branchCount } = findRings(
      overviewOf(6, number => (number === 0 ? 3 : (number + 1) % 6)),
    );
    expect(rings[0]!.core.map(peer => peer.name).sort()).to.deep.equal(['0', '3', '4', '5']);
    expect(branchCount).to.equal(2);
    expect([1, 2, 3].map(number => standings.get(id(number))!.depth)).to.deep.equal([2, 1, 0]);
  });

  it('counts how often a loopy ring is wound', () => {
    const { rings } = findRings(overviewOf(5, number => (number + 2) % 5));
    expect(rings.map(({ turnCount }) => turnCount)).to.deep.equal([2]);
  });

  it('goes on at the next in the list where the successor has gone, and says so', () => {
    const overview = overviewOf(4);
    const [first, second, third, fourth] = overview.peers;
    const peers = [{ ...first!, successors: [second!.ref, third!.ref] }, third!, fourth!];
    const { rings, standings } = findRings({ peers });
    expect(rings.map(({ core }) => core.length)).to.deep.equal([3]);
    expect(standings.get(id(0))!.isBroken).to.equal(true);
    expect(standings.get(id(2))!.isBroken).to.equal(false);
  });

  it('takes a peer that knows nobody for a ring of its own, and one without a place for none', () => {
    const overview = overviewOf(
      4,
      number => [1, 0, 2, 3][number]!,
      number => ({ isOnRing: number !== 3, ...(number === 2 && { successors: [] }) }),
    );
    const { rings, standings } = findRings(overview);
    expect(rings.map(({ core }) => core.length)).to.deep.equal([2, 1]);
    expect(standings.has(id(3))).to.equal(false);
  });
});

describe('laying out a crowd', () => {
  it('puts one ring on one circle, clockwise from the top', () => {
    const layout = new CrowdLayout().lay(overviewOf(8), WIDTH_PX);
    expect(layout.strandsPx).to.deep.equal([layout.stage.radiusPx]);
    for (const spot of layout.spots) expect(spot.radiusPx).to.equal(layout.stage.radiusPx);
    const angles = layout.spots.map(({ angle }) => angle);
    expect(angles).to.deep.equal(angles.toSorted((a, b) => a - b));
  });

  it('puts branches off the circle, farther out the deeper they are, within the drawing', () => {
    const layout = new CrowdLayout().lay(
      overviewOf(12, number => (number === 0 ? 4 : (number + 1) % 12)),
      WIDTH_PX,
    );
    const radii = [4, 3, 2, 1].map(number => radiusOf(layout, number));
    expect(radii[0]).to.equal(layout.stage.radiusPx);
    expect(radii).to.deep.equal(radii.toSorted((a, b) => a - b));
    expect(new Set(radii).size).to.equal(4);
    expect(radii[3]! + layout.stage.dotPx).to.be.below(layout.stage.sizePx / 2);
  });

  it('puts two rings on two circles', () => {
    const layout = new CrowdLayout().lay(twoRings(20), WIDTH_PX);
    expect(layout.strandsPx).to.have.length(2);
    const even = new Set([0, 2, 4].map(number => radiusOf(layout, number)));
    const odd = new Set([1, 3, 5].map(number => radiusOf(layout, number)));
    expect(even.size).to.equal(1);
    expect(odd.size).to.equal(1);
    expect([...even][0]).to.not.equal([...odd][0]);
  });

  it('keeps each ring on its circle, whichever is the larger one', () => {
    const crowd = new CrowdLayout();
    const before = crowd.lay(twoRings(20), WIDTH_PX);
    // The even ones lose two, 18 goes on at 4, and the odd ones are more from now on.
    const { peers: all } = twoRings(20);
    const peers = all
      .filter(({ name }) => name !== '0' && name !== '2')
      .map(peer => (peer.name === '18' ? { ...peer, successors: [all[4]!.ref] } : peer));
    const after = crowd.lay({ peers }, WIDTH_PX);
    for (const number of [1, 4, 6]) {
      const isOutside = (layout: Layout) => radiusOf(layout, number) === layout.stage.radiusPx;
      expect(isOutside(after)).to.equal(isOutside(before));
    }
  });

  it('lets go of the inner circle when it is the only one left', () => {
    const crowd = new CrowdLayout();
    const inner = crowd.lay(twoRings(20), WIDTH_PX).spots.filter(({ strand }) => strand === 1);
    const peers = twoRings(20).peers.filter(peer =>
      inner.some(spot => spot.peer.name === peer.name),
    );
    const { spots, stage } = crowd.lay({ peers }, WIDTH_PX);
    for (const { radiusPx } of spots) expect(radiusPx).to.equal(stage.radiusPx);
  });

  it('leaves a ring on its circle that a merge has just hung onto the other one', () => {
    const crowd = new CrowdLayout();
    const before = crowd.lay(twoRings(20), WIDTH_PX);
    // 4 is the first of the even ones to point at an odd one.
    const merging = overviewOf(20, number => (number === 4 ? 5 : (number + 2) % 20));
    const during = crowd.lay(merging, WIDTH_PX);
    expect(during.rings).to.have.length(1);
    expect(during.branchCount).to.equal(10);
    for (const number of [2, 3, 4, 5, 6]) {
      expect(radiusOf(during, number)).to.equal(radiusOf(before, number));
    }
    const after = crowd.lay(overviewOf(20), WIDTH_PX);
    expect(after.strandsPx).to.deep.equal([after.stage.radiusPx]);
  });

  it('takes peers along to their own ring whose circle is another ring’s now', () => {
    const crowd = new CrowdLayout();
    crowd.lay(overviewOf(40), WIDTH_PX);
    // Two rings, and eight of the even ones on a branch of the ring that moves to a circle of its own.
    const next = (number: number): number => (number === 0 ? 18 : (number + 2) % 40);
    const layout = crowd.lay(overviewOf(40, next), WIDTH_PX);
    const strandOf = (number: number): number => layout.byId.get(id(number))!.strand;
    expect(layout.branchCount).to.equal(8);
    expect(strandOf(4)).to.equal(strandOf(20));
    expect(strandOf(4)).to.not.equal(strandOf(21));
    expect(radiusOf(layout, 4)).to.be.above(radiusOf(layout, 20));
  });

  it('tells the parts of a cut network apart until their rings are one', () => {
    const crowd = new CrowdLayout();
    crowd.lay(twoRings(20), WIDTH_PX);
    const sides = (layout: Layout) => new Set(layout.spots.map(({ side }) => side)).size;
    const healed = overviewOf(20, number => (number + 2) % 20);
    expect(sides(crowd.lay(healed, WIDTH_PX)), 'healed, and two rings').to.equal(2);
    expect(sides(crowd.lay(overviewOf(20), WIDTH_PX)), 'one ring').to.equal(1);
  });

  for (const widthPx of [200, 360, 1400]) {
    it(`draws 500 peers inside ${widthPx} px`, () => {
      const { stage, spots } = new CrowdLayout().lay(overviewOf(500), widthPx);
      expect(stage.sizePx).to.be.at.most(widthPx);
      for (const { radiusPx } of spots) {
        expect(radiusPx + stage.dotPx).to.be.below(stage.sizePx / 2);
      }
    });
  }

  it('draws nobody without a fault', () => {
    const layout = new CrowdLayout().lay({ peers: [] }, WIDTH_PX);
    expect(layout.spots).to.deep.equal([]);
    expect(layout.rings).to.deep.equal([]);
  });
});

describe('moving a crowd', () => {
  const layouts = () => {
    const crowd = new CrowdLayout();
    return [crowd.lay(overviewOf(20), WIDTH_PX), crowd.lay(twoRings(20), WIDTH_PX)] as const;
  };

  it('takes peers to another circle on a way that can be followed, and comes to rest there', () => {
    const [one, two] = layouts();
    const motion = new CrowdMotion();
    motion.advance(one, { nowMs: 0, isMotionWelcome: true });
    const moved = two.spots.find(({ strand }) => strand === 1)!.peer.ref.peer;
    const radii = Array.from({ length: 200 }, (_, frame) => {
      const nowMs = (frame + 1) * 16;
      return motion.advance(two, { nowMs, isMotionWelcome: true }).get(moved)!.radiusPx;
    });
    expect(new Set(radii).size).to.be.above(10);
    expect(radii.at(-1)).to.equal(two.byId.get(moved)!.radiusPx);
    expect(motion.isStill).to.equal(true);
  });

  it('goes there at once where less motion is wished', () => {
    const [one, two] = layouts();
    const motion = new CrowdMotion();
    motion.advance(one, { nowMs: 0, isMotionWelcome: false });
    const drawn = motion.advance(two, { nowMs: 16, isMotionWelcome: false });
    for (const spot of two.spots) {
      expect(drawn.get(spot.peer.ref.peer)!.radiusPx).to.equal(spot.radiusPx);
    }
    expect(motion.isStill).to.equal(true);
  });

  it('remembers for a moment where somebody has gone', () => {
    const crowd = new CrowdLayout();
    const motion = new CrowdMotion();
    const overview = overviewOf(5);
    motion.advance(crowd.lay(overview, WIDTH_PX), { nowMs: 0, isMotionWelcome: true });
    const rest = crowd.lay({ peers: overview.peers.slice(1) }, WIDTH_PX);
    motion.advance(rest, { nowMs: 16, isMotionWelcome: true });
    expect(motion.ghosts).to.have.length(1);
    for (let nowMs = 32; nowMs < 3_000; nowMs += 16) {
      motion.advance(rest, { nowMs, isMotionWelcome: true });
    }
    expect(motion.ghosts).to.have.length(0);
  });
});

describe('the keys that lead through a crowd', () => {
  it('go round, leap, and begin at either end', () => {
    expect(indexAfterKey('ArrowRight', 5, -1)).to.equal(0);
    expect(indexAfterKey('ArrowLeft', 5, -1)).to.equal(4);
    expect(indexAfterKey('ArrowDown', 5, 4)).to.equal(0);
    expect(indexAfterKey('ArrowUp', 5, 0)).to.equal(4);
    expect(indexAfterKey('PageDown', 100, 95)).to.equal(5);
    expect(indexAfterKey('PageUp', 100, 5)).to.equal(95);
    expect(indexAfterKey('Home', 5, 3)).to.equal(0);
    expect(indexAfterKey('End', 5, 3)).to.equal(4);
    expect(indexAfterKey('x', 5, 3)).to.equal(undefined);
    expect(indexAfterKey('Home', 0, -1)).to.equal(undefined);
  });
});
