import { expect } from 'chai';
import { Lottery } from '../../../src/apps/cache/lottery.ts';

describe('the lottery of claims', () => {
  it('draws the next call when one ends or fails, and skips an aborted one', async () => {
    const [lottery, aborted] = [new Lottery(1, () => 0.99), new AbortController()];
    const begun: string[] = [];
    const run = (name: string, { signal } = new AbortController()): Promise<string> =>
      lottery
        .run(signal, async didWait => {
          begun.push(`${name} ${didWait}`);
          if (name === 'a') throw new Error('failed');
          return 'done';
        })
        .catch((error: Error) => error.message);
    const calls = [run('a'), run('b'), run('c', aborted), run('d')];
    aborted.abort(new Error('aborted'));
    expect(await Promise.all(calls)).to.eql(['failed', 'done', 'aborted', 'done']);
    await run('e');
    expect(begun).to.eql(['a false', 'd true', 'b true', 'e false']);
  });
});
