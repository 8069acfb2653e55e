import { expect } from 'chai';
import { viewOf, type HandmadeReplicas } from '../../replication/handmade-replicas.ts';
import { ID, leading, PLAN, VIEW } from './handmade-former.ts';
import { outcomeOf } from '../handmade-plans.ts';

describe('the proof that a transaction cannot have been committed', () => {
  const NEXT = viewOf(4, 'X D E', [1, 4, 4]);

  /** B and C are gone for good, and D and E have their cells. */
  function alone(world = leading()): HandmadeReplicas {
    world.tellChosen('X', NEXT, VIEW);
    for (const peer of ['B', 'C']) world.add(peer).crash(peer);
    return world;
  }

  const knows = (replicas: number[], isKnown: boolean, epoch = 4) =>
    ({ type: 'transaction.knownOk', epoch, replicas, isKnown }) as const;

  it('is that most cells of a later epoch do not know it', () => {
    const world = alone();
    world.waitFor('D', 'transaction.known').answer(knows([1], false));
    world.take('E', 'transaction.known').answer(knows([2], false));
    world.run(1);
    const { outcome } = world.waitFor('D', 'transaction.decide').payload;
    expect(outcome).to.deep.equal({ ...outcomeOf(PLAN, ID, null), isPresumed: true });
  });

  for (const [what, answer] of [
    ['one of them does', knows([2], true)],
    ['one of them speaks of another epoch', knows([2], false, 3)],
    ['one of them speaks for cells that are not its own', knows([0, 1], false)],
    ['one of them is silent', null],
  ] as const) {
    it(`is none when ${what}`, () => {
      const world = alone();
      world.waitFor('D', 'transaction.known').answer(knows([1], false));
      world.take('E', 'transaction.known').answer(answer);
      world.run(2_000);
      expect(world.takeAll('D', 'transaction.decide')).to.deep.equal([]);
    });
  }

  it('is that one of them was told so, though the others have locked it', () => {
    const world = alone();
    world.waitFor('D', 'transaction.known').answer(knows([1], true));
    world.take('E', 'transaction.known').answer({ ...knows([2], false), isAborted: true });
    const { outcome } = world.waitFor('D', 'transaction.decide').payload;
    expect(outcome).to.deep.equal(outcomeOf(PLAN, ID, null));
  });

  it('is none against one that has applied it, however many do not know it', () => {
    const world = alone(leading({ hasVoted: false }));
    const committed = outcomeOf(PLAN, ID, [5]);
    world.waitFor('D', 'transaction.known').answer(knows([1], false));
    world.take('E', 'transaction.known').answer({ ...knows([2], true), committed });
    expect(world.waitFor('D', 'transaction.decide').payload.outcome).to.deep.equal(committed);
  });

  it('is more than presumed when one of them was an owner then, and would know it to be settled', () => {
    const world = leading();
    const view = viewOf(4, 'X B E', [1, 1, 4]);
    world.tellChosen('X', view, VIEW);
    for (const peer of ['B', 'C']) world.take(peer, 'transaction.lead').answer(null);
    world.waitFor('B', 'transaction.known').answer(knows([1], false));
    world.take('E', 'transaction.known').answer(knows([2], false));
    const { outcome } = world.waitFor('E', 'transaction.decide').payload;
    expect(outcome).to.deep.equal(outcomeOf(PLAN, ID, null));
  });

  it('is asked for in the epoch that the owners are in by now', () => {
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

  it('is not asked for in the epoch of the plan itself, whose cells may vote yet', () => {
    const world = leading();
    for (const peer of ['B', 'C']) world.add(peer).crash(peer);
    world.run(8_000);
    const kinds = world.questions.map(({ payload }) => payload.type);
    expect(kinds).to.not.include('transaction.known');
  });
});
