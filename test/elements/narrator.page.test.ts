import { expect } from 'chai';
import { Narrator } from '../../demo/tour/narrator.ts';
import { peerName } from '../../src/elements/index.ts';
import type { Tabring } from '../../src/index.ts';
import { restoredStubs } from '../support/stubs.ts';

/** The number of cells of each peer. */
type Survey = Record<string, number>;

/** A ring whose surveys find these peers in turn, and which then leaves. Peers a and b have the key's two replicas. */
function ringOf(surveys: Survey[]): Tabring {
  const members = () =>
    Object.entries(surveys[0] ?? {}).map(([peer, cells]) => ({ ref: { peer }, cells }));
  return {
    get status() {
      return surveys.length > 0 ? 'connected' : 'left';
    },
    snapshot: () => ({ pred: null, successors: [], links: [], members: members() }),
    async survey() {
      const found = members();
      surveys.shift();
      return found;
    },
    replicas: async () =>
      ['a', 'b'].map(peer => ({ owner: { peer }, state: 'active', version: 1 })),
  } as unknown as Tabring;
}

describe("the narrator of the demo's first page", () => {
  const stubs = restoredStubs();

  it('reports a repair only when the cells of other keys are back too', async () => {
    stubs.hurryTimers();
    const ring = ringOf([
      { a: 700, b: 700, c: 648 },
      { a: 700, b: 700 },
      { a: 1_024, b: 1_023 },
      { a: 1_024, b: 1_024 },
    ]);
    const said: string[] = [];

    await new Narrator(ring, 'greeting', text => said.push(text)).run();

    expect(said).to.deep.equal([
      `${peerName('c')} left. The ring is replacing its replicas…`,
      `${peerName('c')} left. Repaired: “greeting” has all 2 replicas, on 2 peers.`,
    ]);
  });
});
