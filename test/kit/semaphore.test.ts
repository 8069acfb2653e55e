import { expect } from 'chai';
import { Semaphore } from '../../src/kit/semaphore.ts';

describe('a semaphore that draws lots', () => {
  it('draws the next call when one ends or fails, and skips an aborted one', async () => {
    const [lottery, aborted] = [new Semaphore(1, () => 0.99), new AbortController()];
    const begun: string[] = [];
    const run = (name: string, { signal } = new AbortController()): Promise<string> =>
      lottery
        .run(async didWait => {
          begun.push(`${name} ${didWait}`);
          if (name === 'a') throw new Error('failed');
          return 'done';
        }, signal)
        .catch((error: Error) => error.message);
    const calls = [run('a'), run('b'), run('c', aborted), run('d')];
    aborted.abort(new Error('aborted'));
    expect(await Promise.all(calls)).to.eql(['failed', 'done', 'aborted', 'done']);
    await run('e');
    expect(begun).to.eql(['a false', 'd true', 'b true', 'e false']);
  });
});
