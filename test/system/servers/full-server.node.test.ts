import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { postgresSkipReason } from '../../../scripts/lab/postgres.ts';
import { blobNameOf, helloOf, recordOf, VaultClient } from '../../../scripts/lab/vault-client.ts';
import { startSignaling, type SignalingServer } from '../../../signaling/server.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { long } from '../../support/scale.ts';
import { found, readBack, type InPage } from './club.ts';
import { Deployment } from './deployment.ts';

const MIB = 2 ** 20;

/** The share is 1 MiB for rows, and the same for files. */
const LIMITS = { vaultCount: 4, vaultsSize: 4 * MIB, vaultsFilesSize: 4 * MIB };

/** Stores blobs, records and pieces until the server refuses even one byte of each. */
async function fillUp(server: SignalingServer): Promise<void> {
  const tab = await VaultClient.join(server, helloOf('stranger'));
  await tab.replace(recordOf(0));
  let [count, last] = [0, 1];
  const puts = [
    (bytes: Buffer) => tab.ask({ type: 'putBlob', name: blobNameOf(count++), bytes }),
    (bytes: Buffer) => tab.ask({ type: 'putPiece', name: blobNameOf(count++).repeat(2), bytes }),
    (bytes: Buffer) => tab.append(last + 1, bytes.subarray(0, 1_000)).then(() => last++),
  ];
  for (const put of puts) {
    for (const size of [250_000, 1]) {
      const fill = async (): Promise<void> => {
        for (let i = 0; i < 200; i++) await put(recordOf(0, size));
      };
      await assert.rejects(fill, { code: 'full' });
    }
  }
  await tab.close();
}

async function assertFair(deployment: Deployment, vaults: string): Promise<void> {
  const site = new URL((await deployment.signaling('--vaults ./vaults')).url).origin;
  const server = await startSignaling({ port: 0, rendezvous: { graceMs: 0 }, vaults, ...LIMITS });
  try {
    const [large, small] = [await deployment.device(site), await deployment.device(site)];
    await large.evaluate(async signaling => {
      const secret = window.Tabring.newSecret();
      const ring = await window.Tabring.join({ network: 'large', secret, vault: true, signaling });
      window.ring = ring;
      for (let i = 0; i < 30; i++) {
        await ring.put(`${i}`, crypto.getRandomValues(new Uint8Array(60_000)));
      }
    }, server.url);
    await fillUp(server);
    const health = await (await fetch(`${server.url}/health`)).json();
    assert.deepEqual(health, { status: 'ok', reached: ['vaults-size', 'vaults-files-size'] });

    await small.evaluate(found, server.url);
    const group = await small.evaluate(() => (window as unknown as InPage).group);
    await small.close();
    const seen = await (
      await deployment.device(site)
    ).evaluate(readBack, { ...group, signaling: server.url });
    assert.deepEqual(seen, { rows: 10, fileBytes: 600_000 });

    const outcome = await large.evaluate(async () => {
      const ring = window.ring!;
      await ring.changeSecret({ onSecret() {} });
      const refusal = await ring.put('more', 'data').catch((error: { code: string }) => error.code);
      for (let i = 1; i < 30; i++) await ring.delete(`${i}`);
      return [refusal, (await ring.get<Uint8Array>('0'))?.length];
    });
    assert.deepEqual(outcome, ['store-full', 60_000]);
  } finally {
    await server.close();
  }
}

// vault-conformance.ts checks the shares of both storages, and runtime/vault/full.sim.test.ts that a full vault shrinks.
describe('beside a stranger at every limit, a small group works and a large one shrinks', () => {
  long(it)('in a folder', () =>
    Deployment.run(deployment => assertFair(deployment, temporaryFolder())),
  );

  long(it)('in a database', { skip: postgresSkipReason }, () =>
    Deployment.run(async deployment => assertFair(deployment, (await deployment.postgres()).url)),
  );
});
