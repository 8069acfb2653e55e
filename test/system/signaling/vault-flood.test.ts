import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { helloOf, recordOf, VaultClient } from '../../../scripts/lab/vault-client.ts';
import { startSignaling } from '../../../signaling/server.ts';
import { RECORD_BYTES_MAX } from '../../../src/runtime/vault/frames.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { stopClock, withServer } from './clients.ts';

const LARGE = recordOf('large', RECORD_BYTES_MAX);

describe("a vault's websocket", () => {
  it('serves busy runners that together exceed the limit of memory', async t => {
    // The server's clock stands still, so that no lease or deadline ends on a slow machine.
    const nowMs = performance.now();
    t.mock.method(performance, 'now', () => nowMs);
    const errors: unknown[] = [];
    const onError = (error: unknown): void => void errors.push(error);
    const server = await startSignaling({ port: 0, vaults: temporaryFolder(), onError });
    t.after(() => server.close());

    const tabs = await Promise.all(
      Array.from({ length: 40 }, (_, i) => VaultClient.join(server, helloOf(`${i}`))),
    );
    const fill = (tab: VaultClient) => [
      tab.replace(LARGE),
      ...Array.from({ length: 15 }, (_, i) => tab.append(i + 2, LARGE, { isDurable: false })),
    ];
    await Promise.all(tabs.flatMap(fill));
    assert.deepEqual(errors, []);
  });

  it('answers any number of pings, unless their pongs stay unread', t => {
    stopClock(t);
    return withServer({ vaults: temporaryFolder() }, async server => {
      const tab = await VaultClient.join(server);
      const ping = async (): Promise<void> => {
        for (let i = 0; i < 1_000; i++) tab.socket.ping(LARGE.subarray(0, 125));
        await new Promise(resolve => tab.socket.ping(undefined, true, () => setImmediate(resolve)));
      };
      // More bytes than a connection may hold at once.
      for (let round = 0; round < 60; round++) await ping().then(() => tab.renew());
      tab.socket.pause();
      const isOpen = (): boolean => tab.socket.readyState === tab.socket.OPEN;
      for (let round = 0; round < 500 && isOpen(); round++) await ping();
      assert.ok(!isOpen());
    });
  });
});
