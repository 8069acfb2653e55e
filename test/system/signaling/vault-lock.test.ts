import assert from 'node:assert/strict';
import { EventEmitter, once } from 'node:events';
import { cpSync, renameSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { helloOf, recordOf, VaultClient } from '../../../scripts/lab/vault-client.ts';
import { ROOT } from '../../../scripts/root.ts';
import { startSignaling } from '../../../signaling/server.ts';
import { TAG_BYTES, type VaultRefusal } from '../../../src/runtime/vault/frames.ts';
import { SignalingProcess } from '../../../src/testing/signaling-process.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { request, until } from './clients.ts';
import { A, B, NEXT, RECORDS } from './vault-conformance.ts';

/** The server runs from its sources, because a mutant's copy of the project cannot build it. */
const HOOK = new URL('vault-steps-hook.mjs', import.meta.url).href;
const LOADER = new URL('../../support/runner/strip-types.mjs', import.meta.url).href;
const command = ['--import', HOOK, '--import', LOADER, join(ROOT, 'signaling/cli.ts')];
const LATE = recordOf('late');

/** What the runners of several vaults have asked for when their server is paused. */
const WRITES = Object.entries<(tab: VaultClient) => Promise<unknown>>({
  append: tab => tab.append(5, LATE),
  segment: tab => tab.append(5, LATE, { beginsSegment: true }),
  trim: tab => tab.ask({ type: 'trim', first: 3 }),
  replace: tab => tab.replace(LATE, true),
  put: tab => tab.ask({ type: 'putBlob', name: B, bytes: LATE }),
  delete: tab => tab.ask({ type: 'deleteBlobs', names: [A] }),
  commit: tab => tab.ask({ type: 'commit', replaces: RECORDS[3]!.subarray(-TAG_BYTES) }),
});

/** Two servers see one folder under different real paths. So, like two containers, they share no lock of the kernel. */
async function setUp(t: TestContext) {
  const root = temporaryFolder();
  const [mount, volume] = [join(root, 'mount'), join(root, 'volume')];
  const lines = new EventEmitter();
  const first = await SignalingProcess.start({
    ...{ port: 0, host: '127.0.0.1', args: ['--vaults', mount], command, cwd: ROOT },
    env: { PAUSE_AT: String(WRITES.length) },
    onLine: line => lines.emit(line),
  });
  t.after(() => first.stop('SIGKILL'));
  renameSync(mount, volume);
  symlinkSync(volume, mount);
  const startSecond = async (vaults = volume) => {
    const second = await startSignaling({ port: 0, vaults });
    t.after(() => second.close());
    return second;
  };
  return { first, lines, volume, startSecond };
}

async function filled(server: SignalingProcess, name: string): Promise<VaultClient> {
  const tab = await VaultClient.join(server, helloOf(name));
  await tab.replace(RECORDS[0]!);
  for (const i of [1, 2, 3]) await tab.append(i + 1, RECORDS[i]!, { beginsSegment: i === 2 });
  await tab.ask({ type: 'putBlob', name: A, bytes: NEXT });
  if (name !== 'commit') return tab;
  await tab.ask({ type: 'stage' });
  await tab.append(1, LATE, { isStaged: true });
  return tab;
}

/** The server refuses the request, or closes the connection so that the tab is routed again. */
const isTurnedAway = ({ message }: VaultRefusal): boolean =>
  /another signaling server|changed or deleted|connection is closed/.test(message);

describe('a folder that two containers share', { concurrency: true, timeout: 60_000 }, () => {
  it('refuses the second server, until the first is killed', async t => {
    const { first, startSecond } = await setUp(t);
    const tab = await filled(first, 'home');
    await assert.rejects(startSecond(), /another signaling server uses this folder/);
    await tab.append(5, NEXT);
    await first.stop('SIGKILL');
    const next = await VaultClient.join(await startSecond(), helloOf('home'));
    assert.deepEqual((await next.load()).records, [...RECORDS, NEXT]);
  });

  it('may be copied with its lock, for another server', async t => {
    const { first, volume, startSecond } = await setUp(t);
    await filled(first, 'home');
    cpSync(volume, `${volume}.copy`, { recursive: true });
    const next = await VaultClient.join(await startSecond(`${volume}.copy`), helloOf('home'));
    assert.deepEqual((await next.load()).records, RECORDS);
  });

  it('takes no write of a server that was paused in the middle of it', async t => {
    const { first, lines, startSecond } = await setUp(t);
    const reader = await filled(first, 'read');
    const tabs = await Promise.all(WRITES.map(([name]) => filled(first, name)));
    process.kill(first.pid, 'SIGUSR2');
    await once(lines, 'armed');
    const refusals = WRITES.map(([, write], i) => assert.rejects(write(tabs[i]!), isTurnedAway));
    await once(lines, 'paused');

    const second = await startSecond();
    for (const [name] of WRITES) {
      const tab = await VaultClient.join(second, helloOf(name));
      await tab.load();
      await tab.append(5, NEXT);
    }
    process.kill(first.pid, 'SIGCONT');
    await Promise.all(refusals);
    await assert.rejects(reader.ask({ type: 'confirm' }), isTurnedAway);
    const health = () => request(`${first.url}/health`);
    assert.equal((await health()).status, 503);

    // The first server takes the folder back when it is free.
    await second.close();
    await until(health, ({ status }) => status === 200);
    await assert.rejects(reader.ask({ type: 'confirm' }), isTurnedAway);
    await Promise.all(tabs.map(tab => tab.close()));
    for (const [name] of WRITES) {
      const tab = await VaultClient.join(first, helloOf(name));
      const found = [(await tab.load()).records, await tab.blobs()];
      assert.deepEqual(found, [[...RECORDS, NEXT], { [A]: NEXT }], name);
    }
  });
});
