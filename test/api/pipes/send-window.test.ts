import { expect } from 'chai';
import { FRAME_BYTES_MIN, SendWindow } from '../../../src/api/pipes/send-window.ts';

/** The start of a period, at which all bulk pipes of a tab drain for 250 ms. */
const PERIOD_MS = 15_000;

/** Sends a frame that waits `waitMs` in a queue, on a line with a round trip of 20 ms. */
function roundTrip(window: SendWindow, nowMs: number, waitMs: number): void {
  expect(window.onSend(16 * 1024, { nowMs, queuedAtMs: nowMs })).to.equal(true);
  window.onAck(nowMs + waitMs + 10, nowMs + waitMs + 20);
}

describe('the send window of a bulk pipe', () => {
  it('drains for the whole interval, although its own frames no longer wait', () => {
    const window = new SendWindow('bulk');
    roundTrip(window, 0, 0);
    roundTrip(window, PERIOD_MS - 100, 25);
    expect(window.room(PERIOD_MS - 1)).to.be.above(FRAME_BYTES_MIN);
    expect(window.room(PERIOD_MS)).to.equal(FRAME_BYTES_MIN);
    roundTrip(window, PERIOD_MS + 50, 0);
    expect(window.room(PERIOD_MS + 249)).to.equal(FRAME_BYTES_MIN);
    expect(window.room(PERIOD_MS + 250)).to.be.above(FRAME_BYTES_MIN);
  });

  it('does not take full frames for waiting because the short end of a message was quicker', () => {
    const window = new SendWindow('bulk');
    roundTrip(window, 0, 0);

    expect(window.onSend(200, { nowMs: 1_000, queuedAtMs: 1_000 })).to.equal(true);
    window.onAck(1_002, 1_012);
    roundTrip(window, PERIOD_MS - 100, 0);

    // Only a pipe whose frames wait is drained.
    expect(window.room(PERIOD_MS)).to.be.above(FRAME_BYTES_MIN);
  });
});
