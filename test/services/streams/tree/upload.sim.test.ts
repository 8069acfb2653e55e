import { expect } from 'chai';
import { Audience, KBPS } from '../../../../bench/streams/simulated/audience.ts';
import { copyKbps } from '../../../../src/services/streams/tree/limits.ts';
import { UploadWindow } from '../../../../src/services/streams/tree/upload-window.ts';

/* Nodes whose budget has no slack. The model throws when the packets of any 5 s exceed a budget. */

const ONE_PLACE = { sourceUploadKbps: copyKbps(KBPS) };

describe('an upload budget', () => {
  it('carries every picture to a child that fills it', () => {
    const audience = new Audience(1, ONE_PLACE);
    const { screen } = audience.join({ uploadKbps: 0 });
    audience.run(8_000);
    audience.resetScreens();
    audience.run(30_000);
    expect(screen.pictures).to.be.at.least(30 * 30 - 5);
  });

  it('holds when one newcomer after another catches up', () => {
    const audience = new Audience(1, ONE_PLACE);
    for (let i = 0; i < 12; i++) {
      const viewer = audience.join({ uploadKbps: 0 });
      audience.run(1_300);
      audience.remove(viewer, 'close');
    }
    expect(audience.uploadRatioMax).to.be.within(0.95, 1);
  });

  it('keeps room for the next key frame', () => {
    const window = new UploadWindow();
    window.setLimit(copyKbps(KBPS), 0);
    window.copies = 1;
    window.add(400_000, 0);
    expect(window.hasSpare(1_000, 4_700)).to.equal(true);
    window.onKeyFrame(40_000, 2_800);
    expect(window.hasSpare(1_000, 4_700)).to.equal(false);
  });

  it('pays for a burst with upper layers, so that every base frame fits', () => {
    const window = new UploadWindow();
    window.setLimit(copyKbps(KBPS), 0);
    window.add(100_000, 0);
    const droppedAtMs: number[] = [];
    // Each 100 ms bring 4.8 kB of base layer and sound, and 3.3 kB of upper layers.
    for (let nowMs = 100; nowMs < 10_000; nowMs += 100) {
      expect(window.fits(4_800, nowMs), `the base frame at ${nowMs} ms`).to.equal(true);
      window.add(4_800, nowMs);
      if (window.hasSpare(3_300, nowMs)) window.add(3_300, nowMs);
      else droppedAtMs.push(nowMs);
    }
    expect(droppedAtMs.length).to.be.within(10, 30);
    expect(droppedAtMs.at(-1)).to.be.below(5_000);
  });
});
