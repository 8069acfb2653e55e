import { expect } from 'chai';
import type { JoinOptions } from '../../../src/index.ts';
import { Visitors } from './visitors.ts';

const WRITTEN = { likes: 1, views: 0, title: 'Club', look: { size: 12 } };

/** Each person founds a network, and writes the same values. Then they meet. */
function meet(people: string[], options: Partial<JoinOptions>) {
  const { sim, day, ringOf } = new Visitors(1, options);
  const story = async () => {
    for (const who of people) {
      await day(who);
      expect(await ringOf(who).get('likes')).to.equal(undefined);
      for (const [key, value] of Object.entries(WRITTEN)) await ringOf(who).put(key, value);
    }
    await day(...people);
    const ring = ringOf(people.at(-1)!);
    const listed = (await ring.conflicts()).map(({ key, kept, other }) => [key, kept, other]);
    return { likes: await ring.get('likes'), listed };
  };
  return sim.drive(story, { withinMs: 900_000 });
}

describe('equal values in networks that were founded apart (simulated)', function () {
  this.timeout(60_000);

  it('are listed if they may be counts, and do not reach onLineageConflict', async () => {
    const result = await meet(['ann', 'bob'], { onLineageConflict: () => 'asked' });
    expect(result).to.deep.equal({ likes: 1, listed: [['likes', 1, 1]] });
  });

  it('are added once each by onMerge', async () => {
    const result = await meet(['ann', 'bob', 'cem'], {
      onMerge: ({ mine, theirs }) => Number(mine) + Number(theirs),
    });
    expect(result).to.deep.equal({ likes: 3, listed: [] });
  });
});
