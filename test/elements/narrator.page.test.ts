import { expect } from 'chai';
import { describeCommit, Narrator } from '../../demo/tour/narrator.ts';
import { peerName } from '../../src/elements/index.ts';
import type { Tabring } from '../../src/index.ts';
import { restoredStubs } from '../support/stubs.ts';
import { commitOf } from './commit-fixtures.ts';
import { FakeRing } from './fake-ring.ts';
import { randomRefs, ringOf as snapshotOf } from './fixtures.ts';

/** The number of cells of each peer. */
type Survey = Record<string, number>;

/** A ring whose surveys find these peers in turn, and which then leaves. It has 16 slots with two replicas. */
function ringOf(surveys: Survey[]): Tabring {
  const members = () =>
    Object.entries(surveys[0] ?? {}).map(([peer, cells]) => ({ ref: { peer }, cells }));
  return {
    get status() {
      return surveys.length > 0 ? 'connected' : 'left';
    },
    snapshot: () => ({
      pred: null,
      successors: [],
      links: [],
      members: members(),
      replicas: { degree: 2, slotCount: 16 },
    }),
    async survey() {
      const found = members();
      surveys.shift();
      return found;
    },
  } as unknown as Tabring;
}

describe("the narrator of the demo's first page", () => {
  const stubs = restoredStubs();

  it('reports a departure at once, and a repair only when all cells are back', async () => {
    stubs.hurryTimers();
    const ring = ringOf([
      { a: 11, b: 11, c: 10 },
      { a: 11, b: 11 },
      { a: 16, b: 15 },
      { a: 16, b: 16 },
    ]);
    const said: string[] = [];

    await new Narrator(ring, {
      say: text => said.push(text),
      onDeparture: () => said.push('a departure'),
    }).run();

    expect(said).to.deep.equal([
      'a departure',
      `${peerName('c')} left. The ring is replacing its replicas…`,
      `${peerName('c')} left. Repaired: all data has its 2 replicas again, on 2 peers.`,
    ]);
  });

  it('explains a write that has reached only one peer', () => {
    const refs = randomRefs(3, 3);
    const items = [
      { key: 'written', isRead: false, participants: [refs[0]!.peer] },
      { key: 'read', isRead: true, participants: [refs[1]!.peer] },
    ];
    const describeAmong = (peerCount: number): string => {
      const ring = new FakeRing(snapshotOf(refs.slice(0, peerCount)));
      return describeCommit(ring.asTabring, { ...commitOf(refs), items });
    };

    expect(describeAmong(1)).to.match(/on 1 peer, which still has all 4 replicas\. Add peers/);
    expect(describeAmong(3)).to.match(/on 1 peer, .* move to the new peers within seconds/);
  });
});
