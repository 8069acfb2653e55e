import { expect } from 'chai';
import type { PeerReport, PlaceReport } from '../../src/api/platform/test-hook.ts';
import { obstaclesOf, type Named } from '../../src/testing/obstacles.ts';

const PLACE = { isAtRest: true, activeCellCount: 8, cellCount: 16 };

function peer(id: string, other: string, changes: Partial<PeerReport & PlaceReport> = {}): Named {
  const report: PeerReport = {
    network: 'notes',
    status: 'joined',
    missing: [],
    isHandingOver: false,
    places: [{ id, pred: other, succ: other, ...PLACE, ...changes }],
    ...changes,
  };
  return { name: id, report: { type: 'peer', peer: report, outbox: null } };
}

describe('what settled waits for', () => {
  it('is nothing when one ring serves all cells, whichever peers own them', () => {
    for (const count of [0, 8, 16]) {
      const ann = peer('Ann', 'Bob', { activeCellCount: count });
      const bob = peer('Bob', 'Ann', { activeCellCount: 16 - count });
      expect(obstaclesOf([ann, bob, peer('Cy', 'Cy', { status: 'left' })])).to.deep.equal([]);
    }
  });

  it('is nothing when a tab keeps running the peer of a closed one', () => {
    const places = [
      { id: 'own', pred: 'kept', succ: 'kept', ...PLACE, activeCellCount: 0 },
      { id: 'kept', pred: 'own', succ: 'own', ...PLACE, activeCellCount: 16 },
    ];
    expect(obstaclesOf([peer('Ann', '', { places })])).to.deep.equal([]);
    expect(obstaclesOf([peer('Ann', '', { places: [null] })])).to.have.length(1);
  });

  it('is the merge of two rings of one network, but not of two networks', () => {
    const alone = { status: 'alone', activeCellCount: 16 };
    const ann = peer('Ann', 'Ann', alone);
    expect(obstaclesOf([ann, peer('Bob', 'Bob', alone)]).join()).to.contain('one ring');
    expect(obstaclesOf([ann, peer('Bob', 'Bob', { ...alone, network: 'other' })])).to.deep.equal(
      [],
    );
  });

  for (const [changes, text] of [
    [{ missing: ['Cy'] }, 'Bob: data has no majority without Cy'],
    [{ status: 'isolated' }, "Bob: the peer's status is isolated"],
    [{ isAtRest: false }, 'Bob: replicas are moving'],
    [{ isHandingOver: true }, 'Bob: the replicas of a closed tab are being handed over'],
    [{ activeCellCount: 4 }, 'Ann, Bob: the peers that are online serve 75 % of the replicas'],
  ] as const) {
    it(`can be "${text}"`, () => {
      expect(obstaclesOf([peer('Ann', 'Bob'), peer('Bob', 'Ann', changes)])).to.deep.equal([text]);
    });
  }
});
