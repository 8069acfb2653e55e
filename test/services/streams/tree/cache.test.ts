import { expect } from 'chai';
import type { Packet } from '../../../../src/services/streams/frame.ts';
import { Cache } from '../../../../src/services/streams/tree/cache.ts';

/** Packet n is sent at n × 100 ms, and has a base frame. */
function packetOf(number: number): Packet {
  const frame = { kind: 'video', epoch: 0, number, captureMs: 0, layer: 0, config: null } as const;
  const video = { ...frame, dependsOn: number - 1, data: new Uint8Array(1) };
  return { type: 'packet', epoch: 0, sequence: number, sentMs: 100 * number, video, audio: [] };
}

describe('the cache of a relay', () => {
  it('gives a slow child the pictures that it missed in a move, but no long burst', () => {
    const cache = new Cache();
    for (let number = 1; number <= 15; number++) cache.add(packetOf(number), 1);
    const pictures = (after: number, isSlow: boolean): number =>
      cache.since(after, isSlow).filter(({ video }) => video).length;
    expect(pictures(12, true)).to.equal(3);
    expect(pictures(5, true)).to.equal(0);
    expect(pictures(5, false)).to.equal(10);
  });
});
