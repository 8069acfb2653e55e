import { expect } from 'chai';
import { partOf, progressOn } from './command/cli-progress.ts';

describe('the progress bar of the simulator', () => {
  function drawn(isTTY: boolean) {
    const lines: string[] = [];
    const clock = { nowMs: 0 };
    const write = (text: string) => lines.push(text);
    return { lines, clock, progress: progressOn({ isTTY, write }, () => clock.nowMs) };
  }

  it('grows, is not drawn too often, and goes away at the end', () => {
    const { lines, clock, progress } = drawn(true);
    progress('growing', 0);
    progress('growing', 0.1); // Too soon.
    clock.nowMs = 200;
    progress('the storm', 0.5);
    progress('at rest', 1);
    expect(lines.map(line => line.trim())).to.deep.equal([
      `[${' '.repeat(30)}] growing`,
      `[${'#'.repeat(15)}${' '.repeat(15)}] the storm`,
      `[${'#'.repeat(30)}] at rest`,
      '',
    ]);
  });

  it('shows how far each of many runs is, and ends with the last one', () => {
    const shares: [string, number][] = [];
    const second = partOf((text, share) => shares.push([text, share]), 1, 4, 'seed 8');
    second('growing', 0);
    second('at rest', 1);
    partOf((text, share) => shares.push([text, share]), 3, 4, 'seed 10')('at rest', 1);
    expect(shares.slice(0, 2)).to.deep.equal([
      ['seed 8: growing', 0.25],
      ['seed 8: at rest', 0.5],
    ]);
    expect(shares[2]?.[1]).to.be.within(0.99, 0.9999); // Who runs them all says when it is over.
  });

  it('says nothing where nobody watches', () => {
    const { lines, progress } = drawn(false);
    progress('growing', 0.5);
    progress('at rest', 1);
    expect(lines).to.deep.equal([]);
  });
});
