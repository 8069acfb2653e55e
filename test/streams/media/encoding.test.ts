import { expect } from 'chai';
import { BitrateCorrection } from '../../../src/streams/capture/bitrate-correction.ts';
import { DEFAULT_SETTINGS, encodedSize } from '../../../src/streams/capture/video-settings.ts';

/** The output of each group of two seconds, from an encoder that maps its setting to a bitrate. */
function outputs(groupCount: number, encoder: (kbps: number, group: number) => number): number[] {
  const correction = new BitrateCorrection();
  return Array.from({ length: groupCount }, (_, group) => {
    const kbps = encoder(correction.startGroup(group * 2_000, 600), group);
    correction.add((kbps * 2_000) / 8);
    return kbps;
  });
}

describe('BitrateCorrection', () => {
  it('corrects a twofold overshoot after one group', () => {
    expect(outputs(4, kbps => 2 * kbps)).to.deep.equal([1_200, 600, 600, 600]);
  });

  it('corrects a small overshoot too, which a full relay could not carry', () => {
    expect(outputs(3, kbps => 1.05 * kbps).at(-1)).to.be.closeTo(600, 1);
  });

  it('does not raise the setting for a still picture', () => {
    expect(outputs(6, (kbps, group) => (group < 5 ? 20 : kbps)).at(-1)).to.equal(600);
  });

  it('returns to the target when the overshoot has ended', () => {
    const kbps = outputs(12, (setting, group) => (group < 2 ? 2 : 1) * setting);
    expect(kbps.at(-1)).to.be.within(540, 600);
  });
});

describe('encodedSize', () => {
  for (const [given, expected] of [
    [
      [1_920, 1_080],
      [640, 360],
    ],
    [
      [720, 1_280],
      [360, 640],
    ],
    [
      [321, 241],
      [320, 240],
    ],
    [
      [1, 1],
      [2, 2],
    ],
  ] as const) {
    it(`turns ${given.join(' × ')} into ${expected.join(' × ')}`, () => {
      const { width, height } = encodedSize(
        { width: given[0], height: given[1] },
        DEFAULT_SETTINGS,
      );
      expect([width, height]).to.deep.equal(expected);
    });
  }
});
