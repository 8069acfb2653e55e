import { expect } from 'chai';
import * as fc from 'fast-check';
import type { Packet } from '../../../../src/services/streams/frame.ts';
import { KEY_FRAMES, LevelLoop } from '../../../../src/services/streams/tree/level-loop.ts';
import type { Piece } from '../../../../src/services/streams/tree/messages.ts';
import { PieceReader, Trickle } from '../../../../src/services/streams/tree/trickle.ts';
import { encodeMessage, MessageReader } from '../../../../src/services/streams/tree/wire.ts';

const KBPS = 600;
const EMPTY: Packet = { type: 'packet', epoch: 0, sequence: 0, sentMs: 0, video: null, audio: [] };

function keyFrameOf(bytes: number): Packet {
  const config = { codec: 'vp8', width: 640, height: 360 };
  const data = Uint8Array.from({ length: bytes }, (_, i) => i % 251);
  const frame = { kind: 'video', epoch: 0, number: 1, captureMs: 0, layer: 0 } as const;
  return { ...EMPTY, video: { ...frame, dependsOn: null, config, data } };
}

/** Sends a key frame over a line that has `lineKbps` to spare. */
function send(packet: Packet, lineKbps: number, trickle = new Trickle(), startMs = 0) {
  const pieces: Piece[] = [];
  let [nowMs, freeAtMs, queuedMsMax] = [startMs, 0, 0];
  trickle.add(packet, nowMs);
  const isDone = (last?: Piece): boolean => !!last && last.offset + last.data.length === last.total;
  while (!isDone(pieces.at(-1)) && nowMs < 60_000) {
    nowMs += 33;
    const piece = trickle.next({ queuedMs: Math.max(0, freeAtMs - nowMs) }, KBPS, nowMs);
    if (!piece) continue;
    pieces.push(piece);
    freeAtMs = Math.max(freeAtMs, nowMs) + (8 * piece.data.length) / lineKbps;
    queuedMsMax = Math.max(queuedMsMax, freeAtMs - nowMs);
  }
  return { pieces, queuedMsMax, nowMs, isLineSlow: trickle.isLineSlow(nowMs) };
}

describe('a key frame in pieces', () => {
  it('arrives whole, and travels on with the next packet only', async () => {
    const rates = fc.integer({ min: 100, max: 5_000 });
    const property = fc.property(fc.nat(20_000), rates, (bytes, lineKbps) => {
      const packet = keyFrameOf(bytes);
      const [wire, reader] = [new MessageReader(), new PieceReader()];
      for (const piece of send(packet, lineKbps).pieces) {
        expect(reader.complete(EMPTY).video).to.equal(null);
        const read = encodeMessage(piece).map(part => wire.read(part));
        expect(reader.add(read.at(-1) as Piece)).to.equal(true);
      }
      expect(Buffer.compare(reader.complete(EMPTY).video!.data, packet.video!.data)).to.equal(0);
      expect(reader.complete(EMPTY).video).to.equal(null);
    });
    await fc.assert(property, { seed: 36, numRuns: 30 });
  });

  it('is refused if a piece is missing, or reaches beyond its end', () => {
    const [first, , third] = send(keyFrameOf(9_000), 200).pieces as [Piece, Piece, Piece];
    const reader = new PieceReader();
    expect([reader.add(first), reader.add(third)]).to.eql([true, false]);
    for (const total of [third.offset, 2 ** 31]) {
      expect(new MessageReader().read(encodeMessage({ ...third, total })[0]!)).to.equal(null);
    }
  });

  it('makes a short queue on a slow line, and tells that line from a fast one', () => {
    const slow = send(keyFrameOf(45_000), 200);
    expect(slow.queuedMsMax).to.be.below(150);
    expect(slow.nowMs).to.be.below(2_500);
    expect(slow.isLineSlow).to.equal(true);
    const trickle = new Trickle();
    send(keyFrameOf(45_000), 5_000, trickle); // The pace grows during the first key frame.
    expect(send(keyFrameOf(45_000), 5_000, trickle, 4_000).isLineSlow).to.equal(false);
  });
});

describe('the edge loop', () => {
  /** The level after each span of `[durationMs, queuedMs]`. */
  function levelsOf(level: number, spans: [number, number][], isLineSlow = false): number[] {
    const loop = new LevelLoop(level, 0);
    let nowMs = 0;
    return spans.map(([durationMs, queuedMs]) => {
      for (const endMs = nowMs + durationMs; nowMs < endMs;) {
        loop.update(queuedMs, isLineSlow, (nowMs += 100));
      }
      return loop.level;
    });
  }

  it('goes to key frames after the second overflow, and up after 5 s of calm', () => {
    const spans: [number, number][] = [
      [500, 500],
      [1_000, 0],
      [500, 500],
      [4_900, 0],
      [100, 0],
    ];
    expect(levelsOf(0, spans)).to.eql([1, 1, KEY_FRAMES, KEY_FRAMES, KEY_FRAMES - 1]);
  });

  it('tries no higher level while key frames show a slow line', () => {
    expect(levelsOf(KEY_FRAMES + 1, [[60_000, 0]], true)).to.eql([KEY_FRAMES]);
  });
});
