import { expect } from 'chai';
import { BulkWindow } from '../../../src/runtime/link/bulk-window.ts';
import { FRAME_BYTES_MAX } from '../../../src/runtime/link/framing.ts';

type Line = { readonly frameMs: number; readonly roundTripMs: number };

/** Uploads over each line in turn, in virtual time. Returns the number of frames that are on their way in the end. */
function framesInFlight(...lines: Line[]): number {
  const window = new BulkWindow();
  const receiptsMs: number[] = [];
  let [nowMs, freeMs] = [0, 0];
  for (const { frameMs, roundTripMs } of lines) {
    for (let i = 0; i < 1_000; i++) {
      nowMs = receiptsMs.shift() ?? nowMs;
      window.onReceipt(nowMs);
      while (window.hasRoom && receiptsMs.length < 1_000) {
        window.onSent(FRAME_BYTES_MAX, nowMs);
        freeMs = Math.max(freeMs, nowMs) + frameMs;
        receiptsMs.push(freeMs + roundTripMs);
      }
    }
  }
  return receiptsMs.length;
}

describe('BulkWindow', () => {
  const slow = { frameMs: 130, roundTripMs: 20 };

  it('puts only two frames on a slow line', () => {
    expect(framesInFlight(slow)).to.equal(2);
  });

  it('fills a fast line with a long round trip', () => {
    expect(framesInFlight({ frameMs: 5, roundTripMs: 300 })).to.be.within(61, 82);
  });

  it('follows a line that becomes slow', () => {
    expect(framesInFlight({ frameMs: 2, roundTripMs: 20 }, slow)).to.equal(2);
  });
});
