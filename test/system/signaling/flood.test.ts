import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { describe, it } from 'node:test';
import { Page, post, untilCounts, withServer } from './clients.ts';

/** Lets this many pages flood a new server at once. It must forget them all, and keep its one member. */
function checkFlood(pageCount: number): Promise<void> {
  return withServer({}, async server => {
    const member = await Page.open(server, 'member');
    await member.ask('register');
    const flood = Array.from({ length: pageCount }, async (_, i) => {
      const page = Page.connect(server, { id: `p${i}`, token: 't' });
      await page.received('OPEN');
      for (let j = 0; j < 50; j++) page.send({ type: 'OFFER', dst: `x${j}`, payload: 'x' });
      await Promise.all([
        page.ask('introduce', { holdsStore: i % 2 === 0 }),
        post(server, randomBytes(100).toString('latin1')),
        page.ask('register', { network: `net${i}` }),
      ]);
      page.socket.terminate();
    });
    await Promise.all(flood);
    await untilCounts(server, { pages: 1, networks: 1 });
    const newcomer = await Page.open(server, 'newcomer');
    assert.deepEqual((await newcomer.introduce())['members'], ['member']);
  });
}

describe('the signaling server', () => {
  it('stays up and fair when 200 pages flood it', () => checkFlood(200));
});
