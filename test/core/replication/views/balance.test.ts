import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import { nextMove } from '../../../../src/core/replication/views/balance.ts';
import type { CellOwner } from '../../../../src/core/replication/views/slot-cost.ts';
import type { Traits } from '../../../../src/core/ring/traits.ts';

function traitsOf(browser: string, role: Traits['role']): Traits {
  return { browser, role, sinceMs: 0, isReliable: true };
}

describe('a member that arrives in a crowd of visitors', () => {
  it('takes only the vacant cell of the former senior', () => {
    const vacant: CellOwner = { owner: 'A' as PeerId, since: 1, traits: null, openTo: 'all' };
    const visitors = ['p', 'q', 'r', 's', 't'].map((name): CellOwner => ({
      owner: name as PeerId,
      since: 2,
      traits: traitsOf(name, 'probation'),
      openTo: 'all',
    }));

    const move = nextMove({
      seats: [vacant, ...visitors],
      nextEpoch: 3,
      hosted: [0],
      candidates: [{ peer: 'B' as PeerId, traits: traitsOf('B', 'member'), home: 0 }],
      rules: { isCompact: true, isCrowd: true },
    });

    expect(move?.replicas).to.deep.equal([0]);
  });
});
