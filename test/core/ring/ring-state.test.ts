import { expect } from 'chai';
import * as fc from 'fast-check';
import { distance, SPACE, type Id } from '../../../src/core/kernel/identifier.ts';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { BRANCH_HEIGHT_MAX } from '../../../src/core/ring/ring-message.ts';
import { RingState, SUCCESSOR_COUNT } from '../../../src/core/ring/ring-state.ts';
import { ref } from './recorder.ts';

const self = ref('self', 1_000);

describe('RingState', () => {
  it('discounts a sleep from the silence of the predecessor, but not beyond the present', () => {
    const state = new RingState(ref('x', 100));
    state.predConfirmedMs = 5_000;
    state.forgive(60_000, 65_500);
    expect(state.predConfirmedMs).to.equal(65_000);
    state.forgive(60_000, 65_500);
    expect(state.predConfirmedMs).to.equal(65_500);
  });

  it('keeps successors in clockwise order, each once in its newest run, without departed peers', async () => {
    const anyRef = fc
      .tuple(fc.nat(19), fc.integer({ min: 0, max: SPACE - 1 }), fc.integer({ min: 1, max: 3 }))
      .map(([name, position, incarnation]) => ref(`p${name}`, position, incarnation));
    await fc.assert(
      fc.property(fc.array(anyRef, { maxLength: 30 }), fc.nat(19), (refs, goneName) => {
        const state = new RingState(self);
        state.markGone(`p${goneName}` as PeerId, 2, Infinity);
        const kept = state.trimSuccessors([...refs, self]);
        expect(kept.length).to.be.at.most(SUCCESSOR_COUNT);
        expect(new Set(kept.map(({ peer }) => peer)).size).to.equal(kept.length);
        const steps = kept.map(({ position }) => distance(self.position, position));
        expect(steps).to.deep.equal([...steps].sort((x, y) => x - y));
        for (const one of kept) {
          expect(state.isSelf(one) || state.isGone(one)).to.equal(false);
          const runs = refs.filter(({ peer }) => peer === one.peer);
          expect(one.incarnation).to.equal(Math.max(...runs.map(run => run.incarnation)));
        }
        const usable = new Set(refs.filter(one => !state.isGone(one)).map(({ peer }) => peer));
        expect(kept.length).to.equal(Math.min(usable.size, SUCCESSOR_COUNT));
      }),
    );
  });

  it('suggests the nearest peer after a given one as a closer successor than itself', () => {
    const state = new RingState(self);
    for (const one of [ref('x', 300), ref('y', 600), ref('z', 900)]) {
      state.follow(one, 0);
    }
    state.pred = ref('z', 900);
    expect(state.closerThanSelf(ref('x', 300))?.peer).to.equal('y');
    expect(state.closerThanSelf(ref('q', 700))?.peer).to.equal('z');
    expect(state.closerThanSelf(ref('q', 950))).to.equal(null);
  });

  it('suggests neither a departed peer nor a suspected predecessor', () => {
    const state = new RingState(self);
    state.pred = ref('z', 900);
    expect(state.closerThanSelf(ref('q', 100))?.peer).to.equal('z');
    state.predDoubt = 'silent';
    expect(state.closerThanSelf(ref('q', 100))).to.equal(null);
    state.follow(ref('y', 600), 0);
    state.markGone('y' as PeerId, 1, 5_000);
    expect(state.closerThanSelf(ref('q', 100))).to.equal(null);
  });

  it('lets an inferred departure expire, but not an announced one', () => {
    const state = new RingState(self);
    state.markGone('x' as PeerId, 1, 5_000);
    state.markGone('y' as PeerId, 1, Infinity);
    state.forgetGone(4_999);
    expect(state.isGone(ref('x', 1))).to.equal(true);
    state.forgetGone(5_000);
    expect(state.isGone(ref('x', 1))).to.equal(false);
    state.markGone('y' as PeerId, 1, 6_000); // A conclusion does not shorten it.
    state.forgetGone(7_000);
    expect(state.isGone(ref('y', 1))).to.equal(true);
    expect(state.isGone(ref('y', 1, 2)), 'its next run').to.equal(false);
  });

  it('is responsible for (pred, self] as a member, and for nothing while idle or leaving', () => {
    const state = new RingState(self);
    state.pred = ref('z', 900);
    expect(state.isResponsible(1_000 as Id), 'idle').to.equal(false);
    state.standing = 'member';
    expect([900, 901, 1_000, 1_001].map(id => state.isResponsible(id as Id))).to.deep.equal([
      false,
      true,
      true,
      false,
    ]);
    state.standing = 'leaving';
    expect(state.isResponsible(1_000 as Id)).to.equal(false);
  });

  it('has branch height 1 after two rounds in which no peer uses it as successor', () => {
    const state = new RingState(self);
    state.noteRound();
    expect(state.branchHeight, 'perhaps somebody is about to').to.equal(0);
    state.noteRound();
    expect(state.branchHeight).to.equal(1);
    state.follow(ref('y', 600), 0);
    expect(state.branchHeight).to.equal(0);
    state.unfollow('y' as PeerId);
    expect(state.branchHeight, 'counted anew').to.equal(0);
  });

  it('has a branch height one above its followers if all of them are in a branch', () => {
    const state = new RingState(self);
    state.follow(ref('x', 500), 0, 1);
    state.follow(ref('y', 600), 0, 3);
    expect(state.branchHeight).to.equal(4);
    expect([state.isOnCore('x' as PeerId), state.isOnCore('z' as PeerId)]).to.deep.equal([
      false,
      true,
    ]);
    state.follow(ref('z', 700), 0);
    expect(state.branchHeight, 'one comes around').to.equal(0);
    state.unfollow('z' as PeerId);
    state.follow(ref('y', 600), 0, BRANCH_HEIGHT_MAX);
    expect(state.branchHeight, 'there are no branches so high').to.equal(0);
  });
});
