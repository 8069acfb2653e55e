import { expect } from 'chai';
import { crc32c, crc32cOfText } from '../../../src/runtime/store/crc32c.ts';

/** By the definition, bit by bit. */
function slowly(bytes: Uint8Array): number {
  let crc = 0xffffffff;
  for (const byte of bytes) {
    crc ^= byte;
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (crc & 1 ? 0x82f63b78 : 0);
  }
  return ~crc >>> 0;
}

describe('crc32c', () => {
  it('is that of RFC 3720, appendix B.4', () => {
    const ascending = Uint8Array.from({ length: 32 }, (_, i) => i);
    expect(crc32c(new Uint8Array(32))).to.equal(0x8a9136aa);
    expect(crc32c(new Uint8Array(32).fill(0xff))).to.equal(0x62a8ab43);
    expect(crc32c(ascending)).to.equal(0x46dd794e);
    expect(crc32c(ascending.toReversed())).to.equal(0x113fdb5c);
    expect(crc32c(new TextEncoder().encode('123456789'))).to.equal(0xe3069283);
    expect(crc32c(new Uint8Array(0))).to.equal(0);
  });

  it('is the same for every length and start, and for parts in a row', () => {
    const bytes = Uint8Array.from({ length: 100 }, (_, i) => i * 37 + (i >> 3));
    for (let from = 0; from < 9; from++) {
      for (let to = from; to <= bytes.length; to++) {
        const part = bytes.subarray(from, to);
        expect(crc32c(part), `${from} to ${to}`).to.equal(slowly(part));
        expect(crc32c(bytes.subarray(to), crc32c(part))).to.equal(crc32c(bytes.subarray(from)));
      }
    }
  });

  it('takes a text as its code units', () => {
    const text = 'a ключ 🎈';
    const bytes = new Uint8Array(text.length * 2);
    const view = new DataView(bytes.buffer);
    for (let i = 0; i < text.length; i++) view.setUint16(i * 2, text.charCodeAt(i), true);
    expect(crc32cOfText(text)).to.equal(slowly(bytes));
    expect(crc32cOfText('b', crc32cOfText('a'))).to.equal(crc32cOfText('ab'));
  });
});
