import { expect } from 'chai';
import * as fc from 'fast-check';
import { FramedLink } from '../../../src/runtime/link/framed-link.ts';
import { KeyExchange } from '../../../src/runtime/tunnel/cipher.ts';
import { TunnelPort } from '../../../src/runtime/tunnel/tunnel-port.ts';

/** The two ends of a tunnel. `wire` has what an end has written, which the test passes on. */
function pair() {
  const [one, other] = [new KeyExchange(), new KeyExchange()];
  const ciphers = [one.finish(other.key, 'caller')!, other.finish(one.key, 'called')!];
  const [a, b] = ciphers.map(cipher => {
    const wire: Uint8Array[] = [];
    const port = new TunnelPort(cipher, { write: sealed => wire.push(sealed), end: () => {} });
    return { port, wire };
  });
  return [a!, b!] as const;
}

const FAULTS: Record<string, (wire: Uint8Array[], at: number, bit: number) => unknown> = {
  changed: (wire, at, bit) => (wire[at]![(bit >> 3) % wire[at]!.length]! ^= 1 << (bit % 8)),
  'cut short': (wire, at, bit) => (wire[at] = wire[at]!.slice(0, bit % wire[at]!.length)),
  dropped: (wire, at) => wire.splice(at, 1),
  repeated: (wire, at) => wire.splice(at, 0, wire[at - 1]!),
  reordered: (wire, at) => wire.splice(at, 2, wire[at + 1]!, wire[at]!),
};

describe('TunnelPort', () => {
  const frames = fc.array(fc.uint8Array({ minLength: 1, maxLength: 100 }), { minLength: 3 });

  for (const [fault, apply] of Object.entries(FAULTS)) {
    it(`delivers exactly the frames before one that is ${fault}, and ends`, async () => {
      const property = fc.property(frames, fc.nat(), fc.nat(), (sent, place, bit) => {
        const [a, b] = pair();
        const events: unknown[] = [];
        b.port.onFrame = data => events.push(new Uint8Array(data as ArrayBuffer));
        b.port.onClose = end => events.push(end);
        for (const frame of sent) a.port.send(frame);
        const at = 1 + (place % (sent.length - 2));
        apply(a.wire, at, bit);
        for (const sealed of a.wire) b.port.receive(sealed);
        expect(events).to.deep.equal([...sent.slice(0, at), 'failed']);
      });
      await fc.assert(property, { seed: 1, numRuns: 10 });
    });
  }

  it('refuses its own frame, because each direction has a key', () => {
    const [a] = pair();
    a.port.send(Uint8Array.of(1));
    a.port.receive(a.wire[0]!);
    expect(a.port.send(Uint8Array.of(1))).to.equal(false);
  });

  it('gets no cipher from a key of low order', () => {
    expect(new KeyExchange().finish('00'.repeat(32), 'caller')).to.equal(null);
  });

  it('holds bulk back without credit, but sends a vote at once, and no media', () => {
    const [a, b] = pair();
    const [sender, receiver] = [a, b].map(({ port }) => new FramedLink('tunnel', port));
    const sizes: number[] = [];
    receiver!.onMessage = message => sizes.push(message.length);
    sender!.send(new Uint8Array(300_000), 'bulk');
    sender!.send(new Uint8Array(200_000), 'pipe');
    expect(sender!.send(new Uint8Array(5), 'media')).to.equal(false);
    sender!.send(new Uint8Array(7));
    expect(a.wire.reduce((sum, { length }) => sum + length, 0)).to.be.below(33 * 1024);
    for (const sealed of a.wire.splice(0)) b.port.receive(sealed);
    expect(sizes).to.deep.equal([7]);
    while (b.wire.length > 0) {
      for (const receipt of b.wire.splice(0)) a.port.receive(receipt);
      for (const sealed of a.wire.splice(0)) b.port.receive(sealed);
    }
    expect(sizes).to.deep.equal([7, 300_000, 200_000]);
  });
});
