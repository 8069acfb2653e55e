import { expect } from 'chai';
import { BitrateCorrection } from '../../../../src/services/streams/capture/bitrate-correction.ts';
import {
  DEFAULT_SETTINGS,
  encodedSize,
} from '../../../../src/services/streams/capture/video-settings.ts';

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

  describe('with an encoder that needs 400 kbit/s at the full size', () => {
    /** The scale and the output of each group, for these targets. */
    function run(targetsKbps: readonly number[]): [scale: number, kbps: number][] {
      const correction = new BitrateCorrection();
      return targetsKbps.map((targetKbps, group) => {
        const setting = correction.startGroup(group * 2_000, targetKbps);
        const kbps = Math.max(setting, 400 * correction.scale ** 2);
        correction.add((kbps * 2_000) / 8);
        return [correction.scale, kbps];
      });
    }
    const groups = (count: number, kbps: number): number[] => Array<number>(count).fill(kbps);

    it('shrinks the picture until it fits, and then uses the whole target', () => {
      expect(run(groups(4, 250)).at(-1)).to.deep.equal([0.75, 250]);
      expect(run(groups(7, 150)).at(-1)).to.deep.equal([0.5, 150]);
    });

    it('stops at a quarter of the size', () => {
      expect(run(groups(30, 10)).at(-1)).to.deep.equal([0.25, 25]);
    });

    it('returns to the full size when the target allows it', () => {
      expect(run([...groups(7, 150), ...groups(2, 400)]).at(-1)).to.deep.equal([1, 400]);
    });

    it('tries the larger size again after two minutes', () => {
      const fullAt = run(groups(70, 250)).flatMap(([scale], group) => (scale === 1 ? group : []));
      expect(fullAt).to.deep.equal([0, 1, 2, 63, 64, 65]);
    });
  });
});

describe('encodedSize', () => {
  for (const [width, height, expected] of [
    [1_920, 1_080, { width: 640, height: 360 }],
    [720, 1_280, { width: 360, height: 640 }],
    [321, 241, { width: 320, height: 240 }],
    [1, 1, { width: 2, height: 2 }],
  ] as const) {
    it(`turns ${width} × ${height} into ${expected.width} × ${expected.height}`, () => {
      expect(encodedSize({ width, height }, DEFAULT_SETTINGS)).to.deep.equal(expected);
    });
  }
});
