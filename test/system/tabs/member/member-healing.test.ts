import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { appendFileSync, mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { DataFolder } from '../../../../member/data-folder.ts';
import { Member } from '../../../../member/member.ts';
import { clearStaleLock, showAlive } from '../../../../member/profile-lock.ts';
import { Site } from '../../../../member/site.ts';
import type { Status } from '../../../../member/status/status.ts';
import { findChromium, ONLY_THIS_MACHINE } from '../../../../scripts/chromium.ts';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { startSignaling, type SignalingServer } from '../../../../signaling/server.ts';
import { DIST } from '../../../support/runner/package.ts';
import { Operator, PATIENCE_MS, type Run } from '../operator.ts';

/** Fails until the test has created `ready.js`. */
const FAILING = `import { serve } from 'tabring/gateway';
export default async ring => {
  await import('./ready.js');
  await (await serve(ring, { version: 1, rules: [] })).create();
  console.log('serves', { rules: [] });
};`;

const BUSY = `export default async ring => {
  await ring.put('menu', 'soup');
  let isFull = false;
  ring.on('problem', () => (isFull = true));
  setInterval(async () => isFull && console.log('read', await ring.get('menu')), 500);
  for (;; await new Promise(resolve => setTimeout(resolve, 200))) {
    const put = ring.put('note', crypto.getRandomValues(new Uint8Array(5_000)));
    await put.then(() => console.log('wrote', isFull), () => {});
  }
};`;

/** Waits until the health route has exactly these problems. Resolves to its HTTP status. */
async function untilProblems(peer: Run, codes: readonly string[]): Promise<number> {
  const [url] = await peer.said(/http:\S+\/health/);
  const look = async () => {
    const response = await fetch(url);
    const { problems, isAvailable } = (await response.json()) as Status;
    return { http: response.status, isAvailable, found: problems.map(({ code }) => code).join() };
  };
  const isDone = ({ isAvailable, found }: Awaited<ReturnType<typeof look>>): boolean =>
    isAvailable && found === codes.join();
  const last = await untilTrue(look, isDone, PATIENCE_MS);
  assert.ok(isDone(last), peer.output);
  return last.http;
}

describe('tabring-member heals itself', { concurrency: 2 }, () => {
  let signaling: SignalingServer;

  before(async () => {
    signaling = await startSignaling({ port: 0, rendezvous: { graceMs: 0 } });
  });
  after(() => signaling.close());

  function operatorOf(t: TestContext): Operator {
    const operator = new Operator(signaling.url, 'a secret that is long enough for a gateway');
    t.after(() => operator.stopAll());
    return operator;
  }

  it('retries a module and a backup that fail, and is unhealthy until they work', async t => {
    const operator = operatorOf(t);
    writeFileSync(operator.path('failing.js'), FAILING);
    writeFileSync(operator.path('backups'), '');
    const peer = operator.run(
      '--network a --module failing.js --serve-clients 0 --serve-status 0 --backups backups --backup-every 10s',
    );
    assert.equal(await untilProblems(peer, ['module', 'gateway', 'backup']), 503);
    writeFileSync(operator.path('ready.js'), '');
    rmSync(operator.path('backups'));
    assert.equal(await untilProblems(peer, []), 200);
    await peer.said(/^\S+Z tab 1: console.log: serves \{ rules: \[\] \}$/m);
  });

  it('takes over the lock of a dead host, but not that of a live one', async t => {
    const operator = operatorOf(t);
    const [dead, live] = ['dead', 'live'].map(name => {
      mkdirSync(operator.path(name));
      symlinkSync('another-host-1', operator.path(`${name}/SingletonLock`));
      return name;
    });
    const peer = operator.run(`--network b --data ${dead}`);
    const stop = showAlive(operator.path(live!));
    await clearStaleLock(operator.path(live!), assert.fail).finally(stop);
    await peer.said(/removed the lock of the host "another-host"[^]*is on the ring/);
    await operator.run(`--network b --data ${dead}`).ends(1, /is in use by another member/);
  });

  it('replaces a tab that hangs', async t => {
    const operator = operatorOf(t);
    let log = '';
    const said = async (pattern: RegExp): Promise<void> =>
      assert.match(
        await untilTrue(
          () => log,
          text => pattern.test(text),
          PATIENCE_MS,
        ),
        pattern,
      );
    const settings = { network: 'c', signaling: signaling.url, defaultSignaling: '', degree: 4 };
    const member = await Member.start({
      site: new Site(join(DIST, 'browser'), null, { ...settings, secret: undefined }),
      tabCount: 1,
      folder: new DataFolder(operator.path('hanging')),
      executable: await findChromium(),
      browserFlags: [ONLY_THIS_MACHINE],
      leaveMs: 0,
      hangMs: 8_000,
      report: line => (log += `${line}\n`),
    });
    try {
      await said(/is on the ring/);
      await member.tabs[0]!.evaluate('void setTimeout(() => { for (;;); })');
      await said(/tab 1: hangs[^]*is on the ring/);
    } finally {
      await member.stop();
    }
  });

  it('goes on reading on a full disk, and writes again when there is room', async t => {
    const operator = operatorOf(t);
    const disk = operator.path('disk');
    mkdirSync(disk);
    if (spawnSync('mount', ['-t', 'tmpfs', '-o', 'size=100m', 'tmpfs', disk]).status !== 0) {
      return t.skip('needs the right to mount a small disk');
    }
    const fill = (): void =>
      assert.throws(() => appendFileSync(`${disk}/other`, Buffer.alloc(101 * 2 ** 20)), /ENOSPC/);
    let filler: NodeJS.Timeout | undefined;
    try {
      writeFileSync(operator.path('busy.js'), BUSY);
      const peer = operator.run('--network d --module busy.js --data disk/data --serve-status 0');
      await peer.said(/wrote false/);
      filler = setInterval(fill, 300);
      assert.equal(await untilProblems(peer, ['store-full']), 503);
      await peer.said(/problem: the disk(?:[^]*?read soup){3}/);
      clearInterval(filler);
      rmSync(`${disk}/other`);
      assert.equal(await untilProblems(peer, []), 200);
      await peer.said(/wrote true/);
      assert.doesNotMatch(peer.output, /is joining|uncaught/);
    } finally {
      clearInterval(filler);
      await operator.stopAll();
      spawnSync('umount', ['--lazy', disk]);
    }
  });
});
