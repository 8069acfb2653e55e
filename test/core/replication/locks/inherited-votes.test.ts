import { expect } from 'chai';
import { inheritVotes, type Told } from '../../../../src/core/replication/locks/inherited-votes.ts';
import { LockTable } from '../../../../src/core/replication/locks/lock-table.ts';
import { Placement } from '../../../../src/core/replication/views/placement.ts';
import type { Plan } from '../../../../src/core/replication/locks/plan.ts';
import type { Slot } from '../../../../src/core/replication/views/slot-table.ts';
import { idOf, planOf, voteOf } from '../../transaction/handmade-plans.ts';
import { HandmadeReplicas, slotRecord, viewOf } from '../handmade-replicas.ts';

const KEY = new HandmadeReplicas().keyIn(0);
const ID = idOf(1);
const placement = new Placement({ degree: 3, slotCount: 4 });

/** X gets cell 2 in epoch 4, made of what these sources tell; gives how that has voted. */
function inherited(
  told: readonly { readonly replica: number; readonly counter: number | null | undefined }[],
  {
    epoch = 3,
    own,
    ...parts
  }: Partial<Plan['items'][number]> & { epoch?: number; own?: number } = {},
): number | null | undefined {
  const locks = new LockTable(placement);
  const plan = planOf([viewOf(epoch, 'A B C')], [{ key: KEY, ...parts }]);
  const view = viewOf(4, 'A X X', [1, 1, 4]);
  const cells = { 1: 'holding', 2: 'learning' } as const;
  const record = slotRecord(0, view, { cells });
  const slot: Slot = {
    ...record,
    cells: new Map(record.cells.map(({ replica, state }) => [replica, state])),
    proposedMs: 0,
    phaseMs: 0,
  };
  const sources = told.map(({ replica, counter }): Told => {
    const pending = {
      id: ID,
      plan,
      locked: [0],
      values: [],
      votes: [voteOf([replica], counter ?? null)],
    };
    return { replicas: [replica], pending: counter === undefined ? [] : [pending] };
  });
  for (const { pending } of sources) for (const of of pending) locks.adopt(0, of, 0);
  if (own !== undefined) locks.get(ID)?.votes.set(0, new Map([[1, own]]));
  if (told.length === 0) {
    const part = locks.open(ID, plan, 0);
    part.votes.set(0, new Map([[1, own ?? null]]));
    locks.lock(part, 0);
  }
  inheritVotes(locks, placement, { slot, own: own === undefined ? [] : [1], told: sources });
  return locks.get(ID)?.votes.get(0)?.get(2);
}

describe('a new cell that inherits votes from its sources', () => {
  const yes = { replica: 0, counter: 4 };

  it('votes yes if all sources have voted yes', () => {
    expect(inherited([yes, { replica: 2, counter: 3 }])).to.equal(0);
    expect(inherited([yes], { own: 4 })).to.equal(0);
    expect(inherited([], { own: 4 }), 'of its own peer’s only').to.equal(0);
  });

  it('votes no if one source has voted no, or does not know the transaction', () => {
    for (const counter of [null, undefined]) {
      expect(inherited([yes, { replica: 2, counter }])).to.equal(null);
    }
  });

  it('votes yes on a blind write only if all sources had the same version', () => {
    expect(inherited([yes, { replica: 2, counter: 4 }], { op: 'blind' })).to.equal(4);
    expect(inherited([yes, { replica: 2, counter: 3 }], { op: 'blind' })).to.equal(null);
  });

  it('inherits no vote for a transaction of its own epoch', () => {
    expect(inherited([yes, { replica: 2, counter: 4 }], { epoch: 4 })).to.equal(undefined);
  });
});
