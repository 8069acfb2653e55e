import { expect } from 'chai';
import * as fc from 'fast-check';
import type { PeerId } from '../../../src/index.ts';
import { nameOfSeat, parseSeatName } from '../../../src/runtime/holder/seat-name.ts';
import { CANDIDATE_KINDS, verdictOf } from '../../../src/runtime/holder/seats.ts';
import type { HolderCandidate, CandidateKind } from '../../../src/runtime/holder/seats.ts';

function seat(
  peer: string,
  kind: CandidateKind,
  more: Partial<HolderCandidate> = {},
): HolderCandidate {
  return { peer: peer as PeerId, kind, lineage: 'ours', isElected: false, ...more };
}

function holderOf(named: string | null, ...seats: HolderCandidate[]): string | readonly string[] {
  const verdict = verdictOf('ours', seats, new Map(named ? [['ours', named as PeerId]] : []));
  return verdict.holder ?? verdict.candidates;
}

describe('the holder among the peers of a browser', () => {
  const [a, b] = [seat('a', 'auto'), seat('b', 'member')];

  it('is the only tab, or has to be elected among several', () => {
    expect(holderOf(null, a, seat('guest', 'unfit'), seat('c', 'adopted'))).to.equal('a');
    expect(holderOf(null, a, b)).to.deep.equal(['a', 'b']);
  });

  it('stays while it is absent, starting or adopted', () => {
    expect(holderOf('c', a)).to.equal('c');
    expect(holderOf('c', a, seat('c', 'auto', { lineage: null }))).to.equal('c');
    expect(holderOf('c', seat('host', 'host'), seat('c', 'adopted'))).to.equal('c');
  });

  it('is the elected one, even if the record in local storage is late', () => {
    expect(holderOf('a', a, { ...b, isElected: true })).to.equal('b');
  });

  it('gives way to a host, and when it is unfit or in another lineage', () => {
    expect(holderOf('a', { ...a, isElected: true }, seat('host', 'host'))).to.equal('host');
    expect(holderOf('c', a, seat('c', 'unfit'))).to.equal('a');
    expect(holderOf('c', a, seat('c', 'auto', { lineage: 'theirs' }))).to.equal('a');
  });

  it('does not exist when only guests are left', () => {
    expect(holderOf('c', seat('guest', 'unfit'), seat('c', 'adopted'))).to.deep.equal([]);
  });
});

describe('the name of a seat', () => {
  const text = fc.string({ unit: fc.constantFrom('a', '/', '\\', '"', '{', 'é'), maxLength: 8 });
  const seats = fc.record(
    {
      peer: fc.stringMatching(/^[\w-]{8,22}$/).map(id => id as PeerId),
      kind: fc.constantFrom(...CANDIDATE_KINDS),
      lineage: fc.option(text),
      isElected: fc.boolean(),
    },
    { noNullPrototype: true },
  );

  it('is read back in its own network only', async () => {
    const property = fc.property(text, text, seats, (network, more, shown) => {
      expect(parseSeatName(network, nameOfSeat(network, shown))).to.deep.equal(shown);
      expect(parseSeatName(network, nameOfSeat(`${network}/${more}`, shown))).to.equal(null);
    });
    await fc.assert(property, { seed: 1 });
  });

  it('is null for any other text', async () => {
    const property = fc.property(fc.oneof(fc.string(), fc.json()), other => {
      expect(parseSeatName('n', `tabring/seat/n/${other}`)).to.equal(null);
    });
    await fc.assert(property, { seed: 1 });
  });
});
