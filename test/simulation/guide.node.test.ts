import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { describe, it } from 'node:test';

const PAGE = readFileSync(new URL('../../docs/build/simulator.md', import.meta.url), 'utf8');
const ENTRY = new URL('../../src/simulation/index.ts', import.meta.url).href;

describe('the first example of docs/build/simulator.md', () => {
  it('keeps its total under faults in Node, and repeats its trace for the same seed only', async t => {
    const [, example = ''] = /```js\n([^]*?)```/.exec(PAGE) ?? [];
    const source = `${example.replace('tabring/simulation', ENTRY)}
      console.log((await run(2)).trace === one.trace);`;
    const log = t.mock.method(console, 'log', () => {});
    await import(`data:text/javascript,${encodeURIComponent(source)}`);
    assert.deepEqual(
      log.mock.calls.flatMap(call => call.arguments),
      [100, true, false],
    );
  });
});
