import { expect } from 'chai';
import type { PeerId } from '../../src/core/kernel/machine.ts';
import { LinkChoice, type Candidate } from '../../src/runtime/link-choice.ts';

const PEER = 'other' as PeerId;
const direct = (rank: number, incarnation = 1) => ({ rank, incarnation, isTunnel: false });
const tunnel = (rank: number, incarnation = 1) => ({ rank, incarnation, isTunnel: true });

function after(...links: Candidate[]): LinkChoice<Candidate> {
  const choice = new LinkChoice();
  for (const link of links) choice.add(PEER, link);
  return choice;
}

describe('LinkChoice', () => {
  it('keeps the higher rank of one kind, in either order', () => {
    for (const [low, high] of [
      [direct(1), direct(2)],
      [tunnel(1), tunnel(2)],
    ] as const) {
      expect(after(low).add(PEER, high).replaced).to.deep.equal([low]);
      expect(after(high).add(PEER, low).replaced).to.deep.equal([low]);
    }
  });

  it('replaces a tunnel by a direct link of a lower rank', () => {
    expect(after(tunnel(2)).add(PEER, direct(1))).to.deep.equal({ replaced: [tunnel(2)] });
  });

  it('lets a tunnel stand in until the direct link answers its probe', () => {
    const [silent, standIn] = [direct(1), tunnel(2)];
    const choice = after(silent);
    expect(choice.add(PEER, standIn)).to.deep.equal({ replaced: [], probed: silent });
    expect(choice.current.get(PEER)).to.equal(standIn);
    expect(choice.resume(PEER, silent)).to.equal(standIn);
    expect(choice.current.get(PEER)).to.equal(silent);
    expect(choice.resume(PEER, silent)).to.equal(undefined);
  });

  it('keeps the other link when the tunnel or the silent link ends', () => {
    const [silent, standIn] = [direct(1), tunnel(2)];
    for (const [ended, left] of [
      [silent, standIn],
      [standIn, silent],
    ] as const) {
      const choice = after(silent, standIn);
      choice.remove(PEER, ended);
      expect(choice.take(PEER)).to.deep.equal([left]);
    }
  });

  it('replaces both by a new direct link, or by any link to a later run', () => {
    for (const next of [direct(3), tunnel(1, 2)]) {
      const choice = after(direct(1), tunnel(2));
      expect(choice.add(PEER, next).replaced).to.deep.equal([tunnel(2), direct(1)]);
      expect(choice.take(PEER)).to.deep.equal([next]);
    }
  });
});
