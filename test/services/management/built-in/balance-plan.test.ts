import { expect } from 'chai';
import * as fc from 'fast-check';
import { SPACE } from '../../../../src/index.ts';
import {
  Circle,
  SLOT_COUNT,
  type Member,
} from '../../../../src/services/management/built-in/balance/circle.ts';
import { planRelocation } from '../../../../src/services/management/built-in/balance/plan.ts';
import { SlotLoads } from '../../../../src/services/management/built-in/balance/slot-loads.ts';
import { Random } from '../../../../src/simulation/index.ts';
import { isLong } from '../../../support/scale.ts';

const LIMITS = { spreadMax: 1.4, moveCost: 0.05 };
const EVEN = Array.from({ length: SLOT_COUNT }, () => 1);

function membersAt(shares: readonly number[], browserOf = (i: number) => `browser ${i}`): Member[] {
  return shares.map((share, i) => ({
    peer: `peer ${i}`,
    position: Math.floor(share * SPACE),
    browser: browserOf(i),
  }));
}

function scattered(count: number, random: Random): Member[] {
  return membersAt(Array.from({ length: count }, () => random.next()));
}

function spreadOf(members: readonly Member[], weights: readonly number[]): number {
  const sorted = [...members].sort((a, b) => a.position - b.position);
  return Math.max(...new Circle(weights, 4, members.length).ownedLoads(sorted));
}

const plan = (members: readonly Member[], weights: readonly number[] = EVEN) =>
  planRelocation({ members, degree: 4, weights }, LIMITS);

/** Moves as the loop does, until the goal is met or there is no plan. */
function settle(first: readonly Member[], weights: readonly number[]) {
  let [members, moves] = [first, 0];
  while (spreadOf(members, weights) > LIMITS.spreadMax && moves <= 3 * first.length) {
    const move = plan(members, weights);
    if (!move) break;
    expect(members.map(({ position }) => position)).not.to.include(move.position);
    members = members.map(one =>
      one.peer === move.peer ? { ...one, position: move.position } : one,
    );
    moves += 1;
  }
  return { moves, spread: spreadOf(members, weights) };
}

describe('the balance planner', () => {
  it('moves one tab where one move is enough', () => {
    const members = membersAt([0, 0.125, 0.25, 0.26, 0.375, 0.5, 0.75, 0.875]);
    const { moves, spread } = settle(members, EVEN);
    expect(moves).to.equal(1);
    expect(spread).to.be.closeTo(1, 0.01);
  });

  it('reaches the goal from random positions, with fewer moves than tabs', async () => {
    const counts = fc.oneof(fc.integer({ min: 6, max: 12 }), fc.integer({ min: 17, max: 40 }));
    const check = (count: number, seed: number): void => {
      const random = new Random(seed);
      const weights = EVEN.map((_, slot) => random.next() * (slot < 200 ? 5 : 1));
      const { moves, spread } = settle(scattered(count, random), weights);
      expect(spread).to.be.at.most(1.5);
      expect(moves).to.be.below(count);
    };
    await fc.assert(fc.property(counts, fc.nat(), check), { seed: 1, numRuns: isLong ? 40 : 2 });
  });

  it('ends when a few hot slots keep the goal out of reach', async () => {
    const check = (count: number, hot: number[], seed: number): void => {
      const random = new Random(seed);
      const weights = EVEN.map((_, slot) =>
        hot.includes(slot) ? 1_000 * random.next() + 1 : seed % 2,
      );
      const { moves } = settle(scattered(count, random), weights);
      expect(moves).to.be.at.most(2 * count);
    };
    const slots = fc.array(fc.nat(SLOT_COUNT - 1), { minLength: 1, maxLength: 5 });
    await fc.assert(fc.property(fc.integer({ min: 5, max: 24 }), slots, fc.nat(), check), {
      seed: 1,
      numRuns: isLong ? 40 : 2,
    });
  });

  it('moves no fixed tab', () => {
    for (const count of [8, 20]) {
      const crowded = membersAt(Array.from({ length: count }, (_, i) => i / (count + 2)));
      const members = crowded.map((member, i) => ({ ...member, isFixed: i !== 3 }));
      expect(plan(members)?.peer).to.equal('peer 3');
    }
  });

  it('plans nothing where positions decide nothing', () => {
    const crowded = [0.01, 0.02, 0.03, 0.04];
    expect(plan(membersAt(crowded))).to.equal(null);
    const noLoad = EVEN.map(() => 0);
    expect(plan(membersAt([...crowded, 0.05, 0.06]), noLoad)).to.equal(null);
  });

  it('knows that the only tab of one of two browsers holds half of everything', () => {
    const members = membersAt([0, 0.2, 0.4, 0.5, 0.6, 0.8], i => (i === 0 ? 'ann' : 'bob'));
    expect(spreadOf(members, EVEN)).to.be.closeTo(3, 0.01);
  });

  it('gives a slot that has just arrived its true rate', () => {
    const loads = new SlotLoads();
    const slot = (position: number, requests: number) => ({
      positions: [position as never],
      items: 1,
      bytes: 1,
      requests,
    });
    loads.read({ atMs: 0, slots: [slot(1, 0)] });
    loads.read({ atMs: 60_000, slots: [slot(1, 600), slot(2, 7)] });
    const rates = loads.read({ atMs: 62_000, slots: [slot(1, 620), slot(2, 27)] });
    for (const { requestsPerSecond } of rates) expect(requestsPerSecond).to.be.closeTo(10, 0.01);
  });
});
