import { expect } from 'chai';
import * as fc from 'fast-check';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import type { Outcome, Plan } from '../../../../src/core/replication/locks/plan.ts';
import { VoteTally } from '../../../../src/core/transaction/former/tally.ts';
import { versionOf, viewOf } from '../../replication/handmade-replicas.ts';
import { idOf, voteOf } from '../handmade-plans.ts';
import { formerPlanOf } from './handmade-former.ts';

const ID = idOf(1);
const VIEW = viewOf(3, 'A B C');
const OTHER = viewOf(5, 'D E F');

/** What every replicated manager has accepted decides. */
function decide(plan: Plan, cast: ReturnType<typeof voteOf>[]): Outcome | null {
  const tally = new VoteTally(ID, plan);
  for (const peer of ['A', 'B', 'C', 'D']) tally.accept(peer as PeerId, cast);
  return tally.outcome;
}

describe('VoteTally of an earlier release', () => {
  const plan = formerPlanOf([VIEW], [{ key: 'k' }]);

  it('decides when each of a majority of managers has accepted deciding votes', () => {
    const tally = new VoteTally(ID, plan);
    tally.accept('A' as PeerId, [voteOf([0, 1])]);
    for (let i = 0; i < 3; i++) tally.accept('A' as PeerId, [voteOf([2])]);
    tally.accept('nobody' as PeerId, [voteOf([0, 1])]);
    expect(tally.outcome).to.equal(null);
    tally.accept('C' as PeerId, [voteOf([1])]);
    expect(tally.outcome, 'C has one vote only').to.equal(null);
    tally.accept('C' as PeerId, [voteOf([2])]);
    expect(tally.outcome?.isCommitted).to.equal(true);
  });

  it('does not add up votes that different managers have', () => {
    const tally = new VoteTally(ID, plan);
    for (const [place, peer] of ['A', 'B', 'C'].entries()) {
      tally.accept(peer as PeerId, [voteOf([place])]);
    }
    expect(tally.outcome).to.equal(null);
  });

  it('counts a manager for each of its cells', () => {
    const tally = new VoteTally(ID, formerPlanOf([viewOf(3, 'A A B')], [{ key: 'k' }]));
    tally.accept('B' as PeerId, [voteOf([0, 1])]);
    expect(tally.outcome).to.equal(null);
    tally.accept('A' as PeerId, [voteOf([0, 2])]);
    expect(tally.outcome?.isCommitted).to.equal(true);
  });

  it('decides the same outcome as any leader that hears from a majority of managers', async () => {
    const degree = fc.constantFrom(3, 4, 5);
    const vote = fc.constantFrom(null, 4, 4, 4, 5);
    const arbitrary = degree.chain(count =>
      fc.record({
        cast: fc.array(vote, { minLength: count, maxLength: count }),
        /** Which votes each manager has accepted. */
        accepted: fc.array(fc.array(fc.boolean(), { minLength: count, maxLength: count }), {
          minLength: count,
          maxLength: count,
        }),
        op: fc.constantFrom('write' as const, 'blind' as const),
      }),
    );
    let decidedCount = 0;
    await fc.assert(
      fc.property(arbitrary, ({ cast, accepted, op }) => {
        const peers = 'ABCDE'.split('').slice(0, cast.length) as PeerId[];
        const own = formerPlanOf([viewOf(3, peers.join(' '))], [{ key: 'k', op, base: 4 }]);
        const votesOf = (place: number) =>
          cast.flatMap((counter, replica) =>
            accepted[place]?.[replica] ? [voteOf([replica], counter)] : [],
          );
        const tally = new VoteTally(ID, own);
        for (const [place, peer] of peers.entries()) tally.accept(peer, votesOf(place));
        const { outcome } = tally;
        if (!outcome) return;
        decidedCount += 1;
        const majority = Math.floor(peers.length / 2) + 1;
        for (let heard = 0; heard < 2 ** peers.length; heard++) {
          const places = peers.flatMap((_, place) => (heard & (1 << place) ? [place] : []));
          if (places.length !== majority) continue;
          // It proposes what it hears of, and *no* for the rest.
          const proposal = peers.map((_, replica) => {
            const isHeard = places.some(place => accepted[place]?.[replica]);
            return voteOf([replica], isHeard ? (cast[replica] ?? null) : null);
          });
          expect(decide(own, proposal)).to.deep.equal(outcome);
        }
      }),
      { seed: 1, numRuns: 3_000 },
    );
    expect(decidedCount).to.be.above(300);
  });
});

describe('the outcome of a transaction of an earlier release', () => {
  it('is open until a majority of the replicas of every item has voted yes', () => {
    const plan = formerPlanOf(
      [VIEW, OTHER],
      [
        { key: 'k', base: 4 },
        { key: 'l', op: 'read', base: 2, group: 1 },
      ],
    );
    expect(decide(plan, [voteOf([0, 1, 2])])).to.equal(null);
    expect(decide(plan, [voteOf([0, 1, 2]), voteOf([0], 0, 1)])).to.equal(null);
    expect(decide(plan, [voteOf([0, 1]), voteOf([0, 2], 0, 1)])).to.deep.equal({
      isCommitted: true,
      items: [
        { key: 'k', version: versionOf(5, 'M') },
        { key: 'l', version: null },
      ],
    });
  });

  it('is an abort as soon as one item can no longer get a majority', () => {
    const plan = formerPlanOf([VIEW, OTHER], [{ key: 'k' }, { key: 'l', group: 1 }]);
    expect(decide(plan, [voteOf([1], null)])).to.equal(null);
    expect(decide(plan, [voteOf([1, 2], null, 1)])).to.deep.equal({
      isCommitted: false,
      items: [
        { key: 'k', version: null },
        { key: 'l', version: null },
      ],
    });
  });

  it('has the version after the base, even if a voting replica is behind', () => {
    const plan = formerPlanOf([VIEW], [{ key: 'k', base: 4 }]);
    const outcome = decide(plan, [voteOf([0], 4), voteOf([1], 2)]);
    expect(outcome?.items[0]?.version?.counter).to.equal(5);
  });

  it('of a blind write has the version after the counter on which a majority agrees', () => {
    const plan = formerPlanOf([VIEW], [{ key: 'k', op: 'blind' }]);
    const one = decide(plan, [voteOf([0], 4), voteOf([1], 3)]);
    expect(one, 'the third may have either').to.equal(null);
    const two = decide(plan, [voteOf([0], 4), voteOf([1], 3), voteOf([2], 3)]);
    expect(two?.items[0]?.version?.counter).to.equal(4);
    const three = decide(plan, [voteOf([0], 4), voteOf([1], 3), voteOf([2], 2)]);
    expect(three?.isCommitted).to.equal(false);
  });

  it('is a commit with three of four votes, and an abort with two refusals', () => {
    const plan = formerPlanOf([viewOf(3, 'A B C D')], [{ key: 'k' }]);
    expect(decide(plan, [voteOf([0, 1])])).to.equal(null);
    expect(decide(plan, [voteOf([0, 1, 3])])?.isCommitted).to.equal(true);
    expect(decide(plan, [voteOf([0, 1], null)])?.isCommitted).to.equal(false);
  });

  it('uses the writer that the plan names for the new version', () => {
    const plan = formerPlanOf([VIEW], [{ key: 'k', base: 1, writer: '!tag' as PeerId }]);
    const outcome = decide(plan, [voteOf([0, 1])]);
    expect(outcome?.items[0]?.version).to.deep.equal(versionOf(2, '!tag'));
  });
});
