import { expect } from 'chai';
import { Choker, type Applicant } from '../../../src/services/files/swarm/choker.ts';

const KEYS = [0, 1, 2, 3, 4, 5, 6, 7];

/** The peers that are served in each round, on an uplink whose rate depends on their number. */
function served(
  roundCount: number,
  describe: (key: number) => Partial<Applicant<number>>,
  { rateOf = (_count: number): number => 1_000, wasBacklogged = true } = {},
): number[][] {
  let draw = 0;
  const choker = new Choker<number>(() => (draw += 0.37) % 1);
  const applicants = KEYS.map(key => ({ key, merit: 0, isRepair: false, ...describe(key) }));
  let last = KEYS;
  return Array.from({ length: roundCount }, () => {
    const choked = choker.decide({ applicants, bytesPerMs: rateOf(last.length), wasBacklogged });
    return (last = KEYS.filter(key => !choked.has(key)));
  });
}

describe('the choker', () => {
  it('serves all peers while no blocks wait', () => {
    expect(served(3, () => ({}), { wasBacklogged: false })).to.eql([KEYS, KEYS, KEYS]);
  });

  it('gives three places by merit, and a fourth to changing others', () => {
    const rounds = served(12, key => ({ merit: key }));
    for (const keys of rounds) expect(keys.slice(1)).to.eql([5, 6, 7]);
    expect(new Set(rounds.map(([lucky]) => lucky)).size).to.be.at.least(3);
  });

  it('lets the readers of a seed take turns', () => {
    const rounds = served(9, () => ({}));
    expect(rounds.map(({ length }) => length)).to.eql(Array(9).fill(4));
    expect([...new Set(rounds.flat())]).to.have.members(KEYS);
  });

  it('ends a turn after three rounds, or sooner on a fast uplink', () => {
    const firstServed = (rate: number): number[] =>
      served(4, () => ({}), { rateOf: () => rate }).map(([first]) => first!);
    const [slow, fast] = [firstServed(100), firstServed(2_000)];
    expect(slow.map(first => first === slow[0])).to.eql([true, true, true, false]);
    expect(fast[1]).to.not.equal(fast[0]);
  });

  it('gives repair one place in four, and all of them if no reader waits', () => {
    for (const keys of served(6, key => ({ isRepair: key < 4 }))) {
      expect(keys.map(key => key < 4)).to.eql([true, false, false, false]);
    }
    expect(served(1, () => ({ isRepair: true }))[0]).to.have.length(4);
  });

  it('adds places if the readers are the bottleneck', () => {
    const rounds = served(8, () => ({}), { rateOf: count => 100 * count });
    expect(rounds.at(-1)!.length).to.be.at.least(7);
  });
});
