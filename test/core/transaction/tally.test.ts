import { expect } from 'chai';
import * as fc from 'fast-check';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { castVote, type CastVotes } from '../../../src/core/replication/locks/cast-votes.ts';
import type { Plan } from '../../../src/core/replication/locks/plan.ts';
import { outcomeHeard, VoteTally } from '../../../src/core/transaction/tally.ts';
import { versionOf, viewOf } from '../replication/handmade-replicas.ts';
import { idOf, planOf } from './handmade-plans.ts';

const ID = idOf(1);
const VIEW = viewOf(3, 'A B C D');
const OTHER = viewOf(5, 'E F G H');

type Cast = readonly (number | null | undefined)[];

/** Votes by item, and in each by replica: yes with a counter, no (null), or none so far. */
function tallyOf(plan: Plan, ...items: readonly Cast[]): VoteTally {
  const tally = new VoteTally(ID, plan);
  items.forEach((counters, item) => {
    const owners = plan.groups[plan.items[item]!.group]!.owners;
    counters.forEach((counter, replica) => {
      if (counter === undefined) return;
      tally.add(owners[replica]!, [{ item, replicas: [replica], counter }]);
    });
  });
  return tally;
}

describe('VoteTally', () => {
  const plan = planOf([VIEW], [{ key: 'k', base: 4 }]);
  const blind = planOf([VIEW], [{ key: 'k', op: 'blind' }]);

  it('decides a commit if all cells vote yes, and an abort if a majority votes no', () => {
    expect(tallyOf(plan, [4, 4, 2]).decided).to.equal(null);
    expect(tallyOf(plan, [4, 4, 2, 4]).decided?.items).to.deep.equal([
      { key: 'k', version: versionOf(5, 'M') },
    ]);
    // Two are not enough: a new cell may be made of the other two, and have agreed then.
    expect(tallyOf(plan, [null, null, 4, 4]).decided).to.equal(null);
    expect(tallyOf(plan, [null, null, null]).decided?.isCommitted).to.equal(false);
  });

  it('proposes a commit if a majority votes yes, and an abort once that is impossible', () => {
    expect(tallyOf(plan, [4, 4]).wanted).to.equal(null);
    expect(tallyOf(plan, [4, 4, 4]).wanted?.isCommitted).to.equal(true);
    expect(tallyOf(plan, [4, 4, null]).wanted).to.equal(null);
    expect(tallyOf(plan, [4, null, null]).wanted?.isCommitted).to.equal(false);
  });

  it('decides a blind write only if all counters are equal, and otherwise proposes by the majority', () => {
    expect(tallyOf(blind, [4, 4, 4, 4]).decided?.items[0]?.version?.counter).to.equal(5);
    const mixed = tallyOf(blind, [4, 3, 4, 4]);
    expect([mixed.decided, mixed.isMixed]).to.deep.equal([null, true]);
    expect(mixed.wanted?.items[0]?.version?.counter).to.equal(5);
    const halves = tallyOf(blind, [4, 3, 4, 3]);
    expect([halves.decided, halves.wanted?.isCommitted]).to.deep.equal([null, false]);
    expect(tallyOf(blind, [4, null, null, null]).isMixed).to.equal(false);
  });

  it('commits only if all items commit, and aborts if one aborts', () => {
    const two = planOf([VIEW, OTHER], [{ key: 'k' }, { key: 'l', group: 1 }]);
    expect(tallyOf(two, [0, 0, 0, 0], [0, 0, 0]).decided).to.equal(null);
    expect(tallyOf(two, [0, 0, 0, 0], [0, 0, 0, 0]).decided?.isCommitted).to.equal(true);
    expect(tallyOf(two, [0], [null, null, null]).decided?.isCommitted).to.equal(false);
  });

  it('decides each of several separate writes by its own votes', () => {
    const items = [{ key: 'k' }, { key: 'l', group: 1 }];
    const two: Plan = { ...planOf([VIEW, OTHER], items), isSeparate: true };
    expect(tallyOf(two, [0, 0, 0, 0], [null, null]).decided).to.equal(null);
    expect(tallyOf(two, [0, 0, 0, 0], [null, null, null]).decided).to.deep.equal({
      isCommitted: true,
      isPartial: true,
      items: [
        { key: 'k', version: versionOf(1, 'M') },
        { key: 'l', version: null },
      ],
    });
  });

  it('is certain of a separate write once all its cells vote yes, while other writes are open', () => {
    const items = [{ key: 'k' }, { key: 'l' }];
    const two: Plan = { ...planOf([VIEW], items), isSeparate: true };
    const { decided } = tallyOf(two, [0, 0, 0, 0], [0, 0, 0, 0]);
    const open = tallyOf(two, [0, 0, 0, 0], [0, 0, 0]);
    expect([open.certain(0), open.certain(1)]).to.deep.equal([decided!.items[0]!.version, null]);
    expect(tallyOf(planOf([VIEW], items), [0, 0, 0, 0]).certain(0)).to.equal(null);
  });

  it('uses the writer that the plan names for the new version', () => {
    const tagged = planOf([VIEW], [{ key: 'k', base: 1, writer: '!tag' as PeerId }]);
    const { decided } = tallyOf(tagged, [1, 1, 1, 1]);
    expect(decided?.items[0]?.version).to.deep.equal(versionOf(2, '!tag'));
  });

  it('decides the same outcome as any leader, also after new cells have inherited the votes', async () => {
    const vote = fc.constantFrom(null, null, 4, 4, 4, 4, 4, 5, undefined);
    const arbitrary = fc.constantFrom(3, 4, 5).chain(degree =>
      fc.record({
        cast: fc.array(vote, { minLength: degree, maxLength: degree }),
        op: fc.constantFrom('write' as const, 'blind' as const),
        /** Each time one cell is made anew of some others. */
        changes: fc.array(
          fc.record({ made: fc.nat(degree - 1), order: fc.shuffledSubarray([0, 1, 2, 3, 4]) }),
          { maxLength: 6 },
        ),
      }),
    );
    let decidedCount = 0;
    await fc.assert(
      fc.property(arbitrary, ({ cast, op, changes }) => {
        const degree = cast.length;
        const majority = Math.floor(degree / 2) + 1;
        const own = planOf(
          [viewOf(3, 'ABCDE'.slice(0, degree).split('').join(' '))],
          [{ key: 'k', op, base: 4 }],
        );
        const { decided } = tallyOf(own, cast);
        if (!decided) return;
        decidedCount += 1;
        // Nobody votes any more in the epochs to come.
        const cells = cast.map(counter => counter ?? null);
        for (const { made, order } of changes) {
          const sources = order.filter(one => one < degree).slice(0, degree - majority + 1);
          if (sources.length < degree - majority + 1) continue;
          const counters = sources.map(source => cells[source] ?? null);
          const isAlike = new Set(counters).size === 1 || op === 'write';
          cells[made] = counters.includes(null) || !isAlike ? null : (counters[0] ?? null);
        }
        for (let heard = 0; heard < 2 ** degree; heard++) {
          const places = cells.flatMap((_, place) => (heard & (1 << place) ? [place] : []));
          if (places.length !== majority) continue;
          const votes: CastVotes = new Map();
          for (const place of places) {
            castVote(votes, { item: 0, replicas: [place], counter: cells[place] ?? null });
          }
          expect(outcomeHeard(ID, own, votes)).to.deep.equal(decided);
        }
      }),
      { seed: 1, numRuns: 5_000 },
    );
    expect(decidedCount).to.be.above(300);
  });
});
