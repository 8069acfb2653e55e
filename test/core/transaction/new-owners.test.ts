import { expect } from 'chai';
import {
  ballotOf,
  HandmadeReplicas,
  itemOf,
  slotRecord,
  viewOf,
} from '../replication/handmade-replicas.ts';
import { idOf, MANAGER, planOf, prepareOf, voteOf } from './handmade-plans.ts';

const BEFORE = viewOf(3, 'A B C');
/** X gets replica 2 from C. */
const VIEW = viewOf(4, 'A B X', [1, 1, 4]);
const KEY = new HandmadeReplicas().keyIn(0);
const ID = idOf(1);

/** The owners of epoch 3, who have heard all this; then X becomes one in the place of C. */
function afterChange(tell: (world: HandmadeReplicas, owner: string) => void): HandmadeReplicas {
  const world = new HandmadeReplicas();
  for (const [replica, owner] of ['A', 'B', 'C'].entries()) {
    const slots = [slotRecord(0, BEFORE, { cells: { [replica]: 'holding' } })];
    world.add(owner, { slots, items: [itemOf(KEY, 4)] });
    tell(world, owner);
  }
  const learning = slotRecord(0, VIEW, { cells: { 2: 'learning' }, before: BEFORE });
  world.add('X', { slots: [learning] }).run(100);
  expect(world.cells('X', 0)).to.equal('--a');
  return world;
}

describe('a new owner', () => {
  it('answers a claim with the yes vote that it has inherited', () => {
    const plan = planOf([BEFORE], [{ key: KEY, base: 4 }]);
    const world = afterChange((among, owner) => among.throwAt(owner, prepareOf(ID, plan), MANAGER));
    const claim = { type: 'transaction.claim', id: ID, plan, ballot: ballotOf(1, 'B') } as const;
    const { cells } = world.ask('X', claim, 'transaction.claimOk');
    expect(cells).to.deep.equal([{ epoch: 4, votes: [voteOf([2], 4)] }]);
  });

  it('does not vote on a transaction that the former owners knew as settled', () => {
    const { manager, incarnation, counter } = ID;
    const of = { manager, incarnation, floor: 1, settled: [counter] };
    const world = afterChange((among, owner) =>
      among.ask(owner, { type: 'transaction.forget', of }),
    );
    const plan = planOf([VIEW], [{ key: KEY, base: 4 }]);
    world.throwAt('X', prepareOf(ID, plan), MANAGER);
    world.run(10);
    expect(world.takeAll(MANAGER, 'transaction.vote')).to.deep.equal([]);
    expect(world.transactions('X').leftovers()).to.deep.equal([]);
  });
});
