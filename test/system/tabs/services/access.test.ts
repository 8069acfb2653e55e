import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import type { TestNetwork } from '../../../../src/testing/index.ts';
import { long } from '../../../support/scale.ts';
import { Lab, NO_GRACE } from '../harness.ts';
import type { AccessPage } from '../pages/access.ts';

// `demo/rooms.test.ts` has guests over WebRTC, one of whom ignores the rules.
long(describe)('a client and a gateway in two browsers', () => {
  let lab: Lab;
  let net: TestNetwork;
  before(async () => {
    lab = await Lab.start(NO_GRACE);
    net = await lab.network();
  });
  after(() => lab.close());

  async function open() {
    const page = await (await net.person()).open('/test/system/tabs/pages/access.html');
    await page.waitForFunction(`'access' in window`);
    return <Name extends keyof AccessPage>(name: Name, ...args: Parameters<AccessPage[Name]>) =>
      page.evaluate<Awaited<ReturnType<AccessPage[Name]>>>(
        `access.${name}(...${JSON.stringify(args)})`,
      );
  }

  it('find each other over WebRTC, and keep the rules', { timeout: 90_000 }, async () => {
    const [peer, client] = [await open(), await open()];
    const isShown = async (text: string): Promise<void> =>
      assert.equal(
        await untilTrue(
          () => client('shown'),
          shown => shown === text,
          30_000,
        ),
        text,
      );
    assert.match(await peer('serveOpen', lab.signaling.url), /needs a closed network/);
    const { address, secret } = await peer('serve', lab.signaling.url);
    const id = await client('connect', lab.signaling.url, address, secret);
    assert.equal(await client('insert', 'a', id, 900_000), 'committed');
    assert.equal(await client('insert', 'b', 'another person', 1), 'denied');
    await peer('insert', 'c', 'peer', 2);
    await isShown('a 900000,c 2');
    await peer('remove', id);
    assert.equal(await client('insert', 'd', id, 1), 'denied');
    await isShown('denied');
  });
});
