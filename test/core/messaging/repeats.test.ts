import { expect } from 'chai';
import type { PeerId } from '../../../src/core/kernel/machine.ts';
import { Repeats } from '../../../src/core/messaging/repeats.ts';

const A = 'a' as PeerId;

describe('Repeats', () => {
  it('tells the first arrival from later ones, in any order', () => {
    const repeats = new Repeats();
    const seen = [3, 1, 3, 2, 1].map(number => repeats.note(A, 1, number));
    expect(seen).to.deep.equal(['new', 'new', 'repeat', 'new', 'repeat']);
  });

  it('keeps the runs of an origin apart', () => {
    const repeats = new Repeats();
    expect(repeats.note(A, 2, 1)).to.equal('new');
    expect(repeats.note(A, 3, 1)).to.equal('new');
    expect(repeats.note(A, 2, 1)).to.equal('repeat');
    expect(repeats.note(A, 2, 2)).to.equal('new');
  });

  it('never reports a repeated number as new, even after it has left the window', () => {
    const repeats = new Repeats({ originCountMax: 4, numberCountMax: 8 });
    const numbers = Array.from({ length: 100 }, (_, i) => i * 3);
    for (const number of numbers) expect(repeats.note(A, 1, number)).to.equal('new');
    for (const number of numbers) expect(repeats.note(A, 1, number)).to.not.equal('new');
    // One that was never seen, but is below what is remembered: refused, for nobody can tell.
    expect(repeats.note(A, 1, 1)).to.equal('stale');
    expect(repeats.note(A, 1, 298)).to.equal('new');
  });

  it('evicts the least recently seen origin at its limit', () => {
    const repeats = new Repeats({ originCountMax: 2, numberCountMax: 8 });
    const [b, c] = ['b' as PeerId, 'c' as PeerId];
    repeats.note(A, 1, 1);
    repeats.note(b, 1, 1);
    repeats.note(A, 1, 2);
    repeats.note(c, 1, 1);
    expect(repeats.originCount).to.equal(2);
    expect(repeats.note(A, 1, 1)).to.equal('repeat');
  });
});
