import { expect } from 'chai';
import type { PeerId } from '../../../../src/core/kernel/machine.ts';
import {
  heirOf,
  nextState,
  STAYING,
} from '../../../../src/core/replication/lineage/meeting/state.ts';
import type { Lineage } from '../../../../src/core/replication/views/view.ts';

const HEIR = { foundedAtMs: 1, id: 'vault' } as Lineage;

/** The way to the heir that a peer keeps, after it was told these. */
function wayAfter(...ways: string[][]): readonly string[] | undefined {
  const state = ways.reduce((before, way) => {
    const contact = { peer: 'vault' as PeerId, way: way as PeerId[] };
    return nextState(before, { type: 'heirNamed', heir: { lineage: HEIR, contact } }, 0);
  }, STAYING);

  return heirOf(state)?.contact?.way;
}

describe('a merging peer whose contact has moved to another tab', () => {
  it('takes the way of a neighbour that is linked to it', () => {
    expect(wayAfter(['vault'], ['bob', 'vault'])).to.deep.equal(['bob', 'vault']);
  });

  it('does not take its own way back from the ring', () => {
    expect(wayAfter(['vault'], ['bob', 'ann', 'vault'])).to.deep.equal(['vault']);
  });
});
