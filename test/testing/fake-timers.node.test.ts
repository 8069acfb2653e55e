import assert from 'node:assert/strict';
import { it, mock } from 'node:test';

it('runs a test network of one page under fake timers that were installed before it loaded', async () => {
  // No timer of the network keeps this process running.
  const running = setInterval(() => {}, 1_000);
  mock.timers.enable({ apis: ['setTimeout', 'setImmediate', 'Date'] });
  try {
    const { testNetwork } = await import('../../src/testing/page/index.ts');
    const net = await testNetwork();
    const ring = await (await net.person()).join({ network: 'notes' });
    await net.settled();
    await ring.put('key', 1);
    assert.equal(await ring.get('key'), 1);
    await net.close();
  } finally {
    mock.timers.reset();
    clearInterval(running);
  }
});
