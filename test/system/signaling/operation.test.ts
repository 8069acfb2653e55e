import assert from 'node:assert/strict';
import { once } from 'node:events';
import { describe, it } from 'node:test';
import { helloOf, recordOf, VaultClient } from '../../../scripts/lab/vault-client.ts';
import { BoundedLog } from '../../../signaling/log.ts';
import { startSignaling } from '../../../signaling/server.ts';
import { VaultServer } from '../../../src/runtime/vault/server/vault-server.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { Page, request, stopClock, until, withServer } from './clients.ts';
import { TunnelClient } from './tunnel-clients.ts';

describe('the signaling server', () => {
  it('reports metrics that name no network', () =>
    withServer({ vaults: temporaryFolder() }, async server => {
      await (await Page.open(server, 'a')).ask('register', { network: 'the-club' });
      await (await VaultClient.join(server)).replace(recordOf(1));
      await request(`${server.url}/the-club`);
      const response = await fetch(`${server.url}/metrics`);
      assert.match(response.headers.get('content-type')!, /^text\/plain; version=0\.0\.4/);
      const text = await response.text();
      assert.match(text, /^(# HELP \w+ .+\n# TYPE \w+ (gauge|counter)\n(\w+(\{.+\})? \d+\n)*)+$/);
      for (const sample of ['members 1', 'vaults 1', 'refusals_total{reason="not-found"} 1']) {
        assert.ok(text.includes(`\ntabring_signaling_${sample}\n`), sample);
      }
      assert.doesNotMatch(text, new RegExp(`the-club|${helloOf('home').network}`));
    }));

  it('answers pings on the websockets of vaults and tunnels', () =>
    withServer({ vaults: temporaryFolder() }, async server => {
      for (const { socket } of [await VaultClient.join(server), await TunnelClient.open(server)]) {
        socket.ping('are you there');
        assert.equal(String((await once(socket, 'pong'))[0]), 'are you there');
      }
    }));

  it('answers the writes under way before it stops', async t => {
    stopClock(t);
    const vaults = temporaryFolder();
    const server = await startSignaling({ port: 0, vaults });
    const tab = await VaultClient.join(server);
    await tab.replace(recordOf(1));
    // The server stops when the writes have arrived, and none of them has begun.
    let resume = (): void => {};
    const resumed = new Promise<void>(resolve => (resume = resolve));
    const receive = t.mock.method(
      VaultServer.prototype,
      'receive',
      async function (this: VaultServer, ...given: Parameters<VaultServer['receive']>) {
        await resumed;
        return this.receive(...given);
      },
    );
    const writes = [2, 3, 4].map(number => tab.append(number, recordOf(number)));
    await until(
      () => receive.mock.callCount(),
      count => count === writes.length,
    );
    const closing = server.close();
    receive.mock.restore();
    resume();
    await Promise.all([...writes, closing]);
    await withServer({ vaults }, async next => {
      assert.equal((await (await VaultClient.join(next)).load()).last, 4);
    });
  });

  it('logs again after a minute, and counts what it has left out', t => {
    const advance = stopClock(t);
    const lines: string[] = [];
    const log = new BoundedLog(line => lines.push(line));
    for (let i = 0; i < 100; i++) log.add('error', 'again');
    advance(61_000);
    log.add('error', 'at postgres://ann:north@db/x?password=wind');
    assert.deepEqual(lines.slice(4), [
      'error: again',
      'error (and 95 not logged): at postgres://ann:***@db/x?password=***',
    ]);
  });
});
