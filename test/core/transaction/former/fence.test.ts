import { expect } from 'chai';
import { viewOf, type HandmadeReplicas } from '../../replication/handmade-replicas.ts';
import { ID, leading, PLAN, VIEW } from './handmade-former.ts';
import { outcomeOf } from '../handmade-plans.ts';

describe('the takeover of a transaction of an earlier release, after a view change,', () => {
  const NEXT = viewOf(4, 'X D E', [1, 4, 4]);

  /** B and C are gone for good, and D and E have their cells. */
  function alone(world = leading()): HandmadeReplicas {
    world.tellChosen('X', NEXT, VIEW);
    for (const peer of ['B', 'C']) world.add(peer).crash(peer);
    return world;
  }

  const knows = (replicas: number[], isKnown: boolean, epoch = 4) =>
    ({ type: 'transaction.knownOk', epoch, replicas, isKnown }) as const;

  it('presumes an abort if most cells of a later epoch do not know the transaction', () => {
    const world = alone();
    world.waitFor('D', 'transaction.known').answer(knows([1], false));
    world.take('E', 'transaction.known').answer(knows([2], false));
    world.run(1);
    const { outcome } = world.waitFor('D', 'transaction.decide').payload;
    expect(outcome).to.deep.equal({ ...outcomeOf(PLAN, ID, null), isPresumed: true });
  });

  for (const [what, answer] of [
    ['one of two new owners knows the transaction', knows([2], true)],
    ['one of two new owners answers for another epoch', knows([2], false, 3)],
    ['one of two new owners answers for cells that it does not own', knows([0, 1], false)],
    ['one of two new owners does not answer', null],
  ] as const) {
    it(`decides nothing when ${what}`, () => {
      const world = alone();
      world.waitFor('D', 'transaction.known').answer(knows([1], false));
      world.take('E', 'transaction.known').answer(answer);
      world.run(2_000);
      expect(world.takeAll('D', 'transaction.decide')).to.deep.equal([]);
    });
  }

  it('aborts if one owner knows of the abort, although the others hold its locks', () => {
    const world = alone();
    world.waitFor('D', 'transaction.known').answer(knows([1], true));
    world.take('E', 'transaction.known').answer({ ...knows([2], false), isAborted: true });
    const { outcome } = world.waitFor('D', 'transaction.decide').payload;
    expect(outcome).to.deep.equal(outcomeOf(PLAN, ID, null));
  });

  it('commits if one owner has applied the commit, although the others do not know it', () => {
    const world = alone(leading({ hasVoted: false }));
    const committed = outcomeOf(PLAN, ID, [5]);
    world.waitFor('D', 'transaction.known').answer(knows([1], false));
    world.take('E', 'transaction.known').answer({ ...knows([2], true), committed });
    expect(world.waitFor('D', 'transaction.decide').payload.outcome).to.deep.equal(committed);
  });

  it('aborts definitely if an owner of the original epoch is among the cells that do not know it', () => {
    const world = leading();
    const view = viewOf(4, 'X B E', [1, 1, 4]);
    world.tellChosen('X', view, VIEW);
    for (const peer of ['B', 'C']) world.take(peer, 'transaction.lead').answer(null);
    world.waitFor('B', 'transaction.known').answer(knows([1], false));
    world.take('E', 'transaction.known').answer(knows([2], false));
    const { outcome } = world.waitFor('E', 'transaction.decide').payload;
    expect(outcome).to.deep.equal(outcomeOf(PLAN, ID, null));
  });

  it('asks again in the current epoch when the owners have a newer view', () => {
    const world = alone();
    world.waitFor('D', 'transaction.known').answer(knows([1], false, 5));
    world.take('E', 'transaction.known').answer(knows([2], false, 5));
    const view = viewOf(5, 'F D E', [5, 4, 4]);
    world.waitFor(null, 'view.ask').answer({
      type: 'view.askOk',
      groups: [{ slots: [[0, 0]], view, holding: [] }],
    });
    world.take('F', 'transaction.known').answer(knows([0], false, 5));
    world.take('E', 'transaction.known').answer(knows([2], false, 5));
    world.take('D', 'transaction.known').answer(null);
    const { outcome } = world.waitFor('F', 'transaction.decide').payload;
    expect(outcome.isCommitted).to.equal(false);
  });

  it('does not send transaction.known while the epoch of the plan is still current', () => {
    const world = leading();
    for (const peer of ['B', 'C']) world.add(peer).crash(peer);
    world.run(8_000);
    const kinds = world.questions.map(({ payload }) => payload.type);
    expect(kinds).to.not.include('transaction.known');
  });
});
