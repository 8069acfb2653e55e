import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { Budgets } from '../../../src/core/messaging/budgets.ts';

const ORIGIN = { peer: 'origin' as PeerId, incarnation: 1 };

describe('the budget for broadcasts', () => {
  it('charges the origin once, however often relays repeat a broadcast', () => {
    const budgets = new Budgets();
    budgets.set(new Map([[ORIGIN.peer, { messagesPerSecond: 1 }]]));
    for (let i = 0; i < 100; i++) expect(budgets.admitBroadcast(ORIGIN, 7, 10, 0)).to.equal(true);
    expect(budgets.senders).to.deep.equal([{ peer: 'origin', messages: 1, bytes: 10, dropped: 0 }]);
  });

  it('refuses the repeat of a refused broadcast, and a number that only an earlier run has paid for', () => {
    const budgets = new Budgets();
    budgets.set(new Map([[ORIGIN.peer, { messagesPerSecond: 1 }]]));
    const admitted = [1, 2, 2].map(number => budgets.admitBroadcast(ORIGIN, number, 10, 0));
    expect(admitted).to.deep.equal([true, false, false]);
    expect(budgets.admitBroadcast({ ...ORIGIN, incarnation: 2 }, 1, 10, 0)).to.equal(false);
  });
});
