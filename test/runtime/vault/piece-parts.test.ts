import { expect } from 'chai';
import { joinParts } from '../../../src/runtime/vault/server/piece-parts.ts';

const put = (connection: object, name: string, at: number, ...bytes: number[]) =>
  joinParts(connection, {
    type: 'putPiece',
    id: 0,
    name,
    bytes: Uint8Array.from(bytes),
    part: { at, total: 3 },
  })?.bytes;

describe('the parts of a piece', () => {
  it('are joined for each connection', () => {
    const [one, other] = [{}, {}];
    expect([put(one, 'a', 0, 1), put(other, 'a', 0, 7, 8)]).to.eql([undefined, undefined]);
    expect(put(one, 'a', 1, 2, 3)).to.eql(Uint8Array.of(1, 2, 3));
    expect(put(other, 'a', 2, 9)).to.eql(Uint8Array.of(7, 8, 9));
  });

  it('are refused without a beginning, after a gap, for another piece, and beyond the end', () => {
    const one = {};
    expect(() => put(one, 'a', 1, 2)).to.throw('does not continue');
    put(one, 'a', 0, 1);
    expect(() => put(one, 'a', 2, 3)).to.throw('does not continue');
    expect(() => put(one, 'b', 1, 2)).to.throw('does not continue');
    expect(() => put(one, 'a', 1, 2, 3, 4)).to.throw('does not continue');
  });
});
