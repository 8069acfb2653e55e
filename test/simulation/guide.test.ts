import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { restoredStubs } from '../support/stubs.ts';

const PAGE = readFileSync(new URL('../../docs/build/simulator.md', import.meta.url), 'utf8');
const ENTRY = new URL('../../src/simulation/index.ts', import.meta.url).href;

describe('the first example of docs/build/simulator.md', () => {
  const stubs = restoredStubs();

  it('keeps its total under faults in Node, and repeats its trace for the same seed only', async () => {
    const [, example = ''] = /```js\n([^]*?)```/.exec(PAGE) ?? [];
    const source = `${example.replace('tabring/simulation', ENTRY)}
      console.log((await run(2)).trace === one.trace);`;
    const printed: unknown[] = [];
    stubs.replace(console, 'log', (...parts: unknown[]) => void printed.push(...parts));
    await import(`data:text/javascript,${encodeURIComponent(source)}`);
    assert.deepEqual(printed, [100, true, false]);
  });
});
