import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { before, describe, it } from 'node:test';
import type { BrowserContext } from 'playwright-core';
import manifest from '../../../../package.json' with { type: 'json' };
import { DataFolder } from '../../../../member/data-folder.ts';
import { Member } from '../../../../member/member.ts';
import { Site } from '../../../../member/site.ts';
import { findChromium, ONLY_THIS_MACHINE } from '../../../../scripts/chromium.ts';
import { startSignaling } from '../../../../signaling/server.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { ROOT } from '../../../support/runner/files.ts';
import { DIST, packedPackage } from '../../../support/runner/package.ts';
import { long } from '../../../support/scale.ts';
import { DELETE_WEBRTC, NO_GRACE, withLab, type Lab, type Tab } from '../harness.ts';
import { untilTrue, within } from '../../../../scripts/lab/processes.ts';
import { Operator, type Run as OperatorRun } from '../operator.ts';
import type {} from '../pages/keeping.ts';
import { get, put, ringPath, withServer } from '../rings.ts';

declare global {
  interface Window {
    seen: string[];
  }
}

const START_MS = 90_000;
const END_MS = 45_000;
const TIMED = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ (.*)/;
const SECRET = 'for members';
const KEYS = Array.from({ length: 20 }, (_, i) => `key ${i}`);

/** The entries of the package, except those that need Node or another package. */
const ENTRIES = Object.keys(manifest.exports)
  .filter(path => !/^\.\/(package\.json|testing|testing\/playwright|react|vue|yjs)$/.test(path))
  .map(path => `tabring${path.slice(1)}`);

/** An application's module: it uses the entries that the command provides, and a file of its own. */
const MODULE = `import { Tabring } from 'tabring';
import * as collections from 'tabring/collections';
${ENTRIES.map(name => `import '${name}';`).join('\n')}
import { greeting } from './lib/greeting.js';
export const options = { version: '7' };
export default (ring, files) => {
  ring.accept('bye', pipe => pipe.close());
  ring.handle(() => [greeting, ring.role, ring instanceof Tabring, Object.keys(collections).length > 0, files.space]);
};`;

/** The output of a running member. */
type Run = {
  readonly lines: readonly string[];
  /** Waits for lines that match, and returns them. */
  readonly said: (pattern: RegExp, count?: number) => Promise<string[]>;
};

type How = { cwd: string; signal: NodeJS.Signals };

/** Runs the command, then sends the signal to its whole process group, as a terminal does. Returns its output. */
async function withMember(
  command: readonly string[],
  { cwd, signal }: How,
  test: (run: Run) => Promise<unknown>,
): Promise<string> {
  const child = spawn(process.execPath, [...command, `--browser-flag=${ONLY_THIS_MACHINE}`], {
    cwd,
    env: { ...process.env, TABRING_SECRET: SECRET, npm_command: 'test' },
    stdio: ['ignore', 'pipe', 'inherit'],
    detached: true,
  });
  const closed = once(child, 'close') as Promise<[number | null]>;
  const lines: string[] = [];
  createInterface({ input: child.stdout }).on('line', line => {
    lines.push(TIMED.exec(line)?.[1] ?? `without a time: ${line}`);
  });
  try {
    await test({ lines, said: (pattern, count) => untilSaid(lines, pattern, count) });
    process.kill(-child.pid!, signal);
    const [code] = await within('its end', END_MS, closed);
    assert.deepEqual([code, lines.at(-1)], [0, 'ended'], lines.join('\n'));
    return lines.join('\n');
  } finally {
    child.kill('SIGKILL');
    await closed;
  }
}

async function untilSaid(lines: readonly string[], pattern: RegExp, count = 1): Promise<string[]> {
  const matching = (): string[] => lines.filter(line => pattern.test(line));
  const found = await untilTrue(matching, all => all.length >= count, START_MS);
  assert.ok(found.length >= count, `no line ${pattern} in:\n${lines.join('\n')}`);
  return found;
}

/** Opens a page in a new context, which shares nothing with the other tabs. */
async function openApart(lab: Lab, path = ringPath({ wait: '1' })): Promise<Tab> {
  const browser = lab.browsers[0] ?? (await lab.launch());
  return browser.openTab(path, await browser.newContext());
}

/** A person in another browser. */
async function visit(lab: Lab, signaling: string, role: 'member' | 'guest'): Promise<Tab> {
  const tab = await openApart(lab);
  const options = { network: 'test', signaling, secret: SECRET, role, mayFound: false };
  await tab.evaluate(async given => void (window.ring = await window.Tabring.join(given)), options);
  return tab;
}

/** A tab of a new device. `window.seen` gets the codes of its obstacles, and then the outcome of its join. */
async function arrive(
  lab: Lab,
  signaling: string,
  role: 'auto' | 'guest',
  context: BrowserContext,
): Promise<Tab> {
  const tab = await lab.browsers[0]!.openTab(ringPath({ wait: '1' }), context);
  const options = { network: 'test', signaling, secret: SECRET, role, timeoutMs: START_MS };
  await tab.evaluate(given => {
    const seen: string[] = (window.seen = []);
    const note = ({ code }: { code: string }): void => void seen.push(code);
    window.Tabring.join({ ...given, onObstacle: note }).then(ring => {
      window.ring = ring;
      seen.push(ring.status);
    }, note);
  }, options);
  return tab;
}

function seenBy(tab: Tab, count: number): Promise<string[]> {
  return untilTrue(
    () => tab.evaluate(() => window.seen),
    seen => seen.length >= count,
    START_MS,
  );
}

/** A person in another browser who has opened the files, and offers no space. */
async function visitFiles(lab: Lab, signaling: string, { hasWebRtc = true } = {}): Promise<Tab> {
  const tab = await openApart(lab, '/test/system/tabs/pages/keeping.html');
  if (!hasWebRtc) await tab.page.evaluate(DELETE_WEBRTC);
  const options = { network: 'test', signaling, secret: SECRET, role: 'guest' } as const;
  await tab.evaluate(given => keeping.join(given).then(() => keeping.open({ space: 0 })), options);
  return tab;
}

/** Resolves to the id of a new file when another disk keeps it. */
function addElsewhere(tab: Tab): Promise<string> {
  return tab.evaluate(async () => {
    const { id } = await keeping.files.add(keeping.sample(700_000), { copies: 1, elsewhere: true });
    await keeping.files.kept(id, { signal: AbortSignal.timeout(60_000) });
    return id;
  });
}

async function assertKeys(tab: Tab): Promise<void> {
  assert.deepEqual(await Promise.all(KEYS.map(key => get(tab, key))), KEYS);
}

describe('tabring-member', () => {
  const folder = temporaryFolder();
  const plain: How = { cwd: folder, signal: 'SIGTERM' };
  let bin = '';
  const command = (...args: string[]): string[] => [bin, '--network', 'test', ...args];
  const runToEnd = (args: string[]) =>
    spawnSync(process.execPath, args, { cwd: folder, encoding: 'utf8', timeout: START_MS });

  // The packed package alone, with no dependency and no clone within reach.
  before(() => {
    cpSync(packedPackage(), join(folder, 'package'), { recursive: true });
    const manifest = readFileSync(join(folder, 'package/package.json'), 'utf8');
    const bins = (JSON.parse(manifest) as { bin: Record<string, string> }).bin;
    bin = join(folder, 'package', bins['tabring-member']!);
    mkdirSync(join(folder, 'app/lib'), { recursive: true });
    writeFileSync(join(folder, 'app/my module.js'), MODULE);
    writeFileSync(join(folder, 'app/lib/greeting.js'), `export const greeting = 'hello';`);
  });

  long(it)('with --leave-ms, hands its data to a member only, and then founds no network', () =>
    withLab(NO_GRACE, async lab => {
      const { url } = lab.signaling;
      const args = command('--signaling', url, '--tabs', '2', '--leave-ms', '30000');
      const first = await withMember(args, { cwd: folder, signal: 'SIGINT' }, async ({ said }) => {
        await said(/^tab 1: is on the ring, with others/);
        await said(/^tab 2: is on the ring, with others/);
        const guest = await visit(lab, url, 'guest');
        await Promise.all(KEYS.map(key => put(guest, key, key)));
      });
      assert.match(first, /no other member is present/);
      await lab.browsers[0]!.tabs[0]!.close();

      let person!: Tab;
      const second = await withMember(args, plain, async ({ said }) => {
        await said(/^tab 1: is on the ring/);
        await said(/^tab 2: is on the ring/);
        person = await visit(lab, url, 'member');
        await assertKeys(person);
        await person.waitFor(() => window.ring!.snapshot().replicas.activeCells > 0);
      });
      assert.match(second, /the tabs have left/);
      await assertKeys(person);
      await put(person, 'afterwards', 'written alone');

      await person.close();
      const third = await withMember(args, plain, ({ said }) =>
        said(/^tab \d: waits for a member/, 2),
      );
      assert.doesNotMatch(third, /is on the ring/);
    }),
  );

  // `simulation/always-on-mark.sim.test.ts` restarts both, and `runbook.test.ts` starts on a kept folder.
  long(it)('keeps its data over a restart of both servers, while a new device waits', () =>
    withLab({}, async lab => {
      const options = {
        marksFile: join(folder, 'marks.json'),
        rendezvous: { graceMs: 0 },
      };
      let server = await startSignaling({ ...options, port: 0 });
      const { url, port } = server;
      const args = command('--signaling', url, '--data', 'restarted');
      try {
        let ann!: Tab;
        await withMember(args, plain, async ({ said }) => {
          await said(/^tab 1: is on the ring/);
          ann = await visit(lab, url, 'member');
          await Promise.all(KEYS.map(key => put(ann, key, key)));
        });
        await ann.close();
        await server.close();
        server = await startSignaling({ ...options, port });

        const device = await lab.browsers[0]!.newContext();
        const bob = await arrive(lab, url, 'auto', device);
        assert.deepEqual(await seenBy(bob, 1), ['data-away']);
        // The waiting tab does not block another tab of its browser.
        const guest = await arrive(lab, url, 'guest', device);
        assert.deepEqual(await seenBy(guest, 1), ['data-away']);
        await withMember(args, plain, async () => {
          assert.deepEqual(await seenBy(bob, 2), ['data-away', 'joined']);
          await assertKeys(bob);
        });
        await guest.close();
        await bob.close();

        // The folder founds no other network, and the peer outwaits a server that starts after it.
        await server.close();
        await withMember([...args, '--network', 'another'], plain, async ({ said }) => {
          await said(/^tab 1: could not join, retrying: The signaling server/);
          server = await startSignaling({ ...options, port });
          await said(/^tab 1: waits for a member: .* has belonged to a network/);
        });
      } finally {
        await server.close();
      }
    }),
  );

  it('waits for the data of a lost disk until its operator creates may-found, and says at once that it cannot continue', () =>
    withLab(NO_GRACE, async lab => {
      const { url } = lab.signaling;
      const operator = new Operator(url, SECRET);
      const start = (): OperatorRun => operator.run('--network test --data new --module never.js');
      const module = 'export const options = { mayContinue: false }; export default () => {};';
      writeFileSync(operator.path('never.js'), module);
      try {
        const lost = operator.run('--network test --data lost');
        await lost.said(/tab 1: is on the ring/);
        const guest = await visit(lab, url, 'guest');
        await put(guest, 'hall', 'Ann');
        await guest.close();
        await lost.stop();

        const waiting = start();
        await waiting.said(/waits for a member: this network has data.*may-found/);
        await operator.run('status --network test').ends(3, /no browser that keeps its data/);
        await waiting.stop();

        writeFileSync(operator.path('new/may-found'), '');
        const fresh = start();
        await fresh.said(/status: keys: all available/);
        const ann = await visit(lab, url, 'member');
        assert.equal(await get(ann, 'hall'), undefined);
        await put(ann, 'hall', 'Bob');
        await fresh.stop();

        // This disk is lost too, and the next peer finds only Ann.
        rmSync(operator.path('new'), { recursive: true });
        await start().said(/status: keys: all blocked/);
        await operator
          .run('continue --network test --yes')
          .ends(4, /could not continue: .*mayContinue/);
      } finally {
        await operator.stopAll();
      }
    }));

  it('logs the conflicts and the end of a merge', () =>
    withLab(NO_GRACE, async lab => {
      const { url } = lab.signaling;
      const args = command('--signaling', url, '--data', 'merging');
      await withMember(args, plain, async ({ said }) => {
        await said(/^tab 1: is on the ring/);
        await put(await visit(lab, url, 'guest'), 'hall', 'Ann');
        // Without a signaling server, Bob founds a network of his own.
        const bob = await openApart(lab);
        await bob.evaluate(
          async ({ signaling, ...options }) => {
            const apart = await window.Tabring.join(options);
            await apart.put('hall', 'Bob');
            await apart.leave();
            window.ring = await window.Tabring.join({ ...options, signaling });
          },
          { network: 'test', secret: SECRET, signaling: url },
        );
        await said(/^tab 1: merge: .*"hall"/);
        await said(/^tab 1: merge: .* has been merged/);
      });
    }));

  it('runs the signaling server and a module of the application, and keeps a file from a tunnel', () =>
    withLab({}, async lab => {
      const args = command('--serve-signaling', '0', '--module', 'app/my module.js', '--data', 'b');
      await withMember([...args, '--space', '1.5G'], plain, async ({ said }) => {
        const [line] = await said(/^tabring signaling server: /);
        await said(/^tab 1: is on the ring/);
        await said(/^tab 1: keeps up to 1.5 GB of files/);
        const guest = await visitFiles(lab, /http:\S+/.exec(line!)![0], { hasWebRtc: false });
        await addElsewhere(guest);
        const answer = await guest.evaluate(async () => {
          const other = (await keeping.ring.survey()).find(({ version }) => version === '7');
          const pipe = await keeping.ring.connect(other!.ref.peer, 'bye');
          return [await keeping.ring.request(other!.ref.peer, null), await pipe.closed];
        });
        assert.deepEqual(answer, [['hello', 'always-on', true, true, 1.5e9], 'closed-by-peer']);
      });
    }));

  long(it)('keeps a file with --space, after its adder has gone and after a restart', () =>
    withLab(NO_GRACE, async lab => {
      const { url } = lab.signaling;
      const args = command('--signaling', url, '--space', '50G', '--data', 'files');
      let id = '';
      await withMember(args, plain, async ({ said }) => {
        await said(/^tab 1: keeps up to 50 GB of files/);
        const adder = await visitFiles(lab, url);
        id = await addElsewhere(adder);
        await adder.close();
      });
      await withMember(args, plain, async ({ said }) => {
        await said(/^tab 1: keeps up to 50 GB of files/);
        const reader = await visitFiles(lab, url);
        assert.ok(await reader.evaluate(file => keeping.isSample(file, 700_000), id));
      });
    }),
  );

  long(it)('makes the join of an unchanged page its peer, whatever dialogs the page opens', () => {
    const page = `<script type="module">
      import { Tabring } from '/tabring-elements.js';
      alert('Welcome');
      const ring = await Tabring.join({ network: 'test', role: 'guest', store: 'memory' });
      ring.setRole('guest');
      console.log(ring.role, ring.snapshot().store.kind);</script>`;
    return withLab({ ...NO_GRACE, folder: DIST, pages: { '/app': page } }, async lab => {
      const { url } = lab.signaling;
      const args = command('--signaling', url, '--page', `${lab.url}app`, '--data', 'c');
      await withMember(args, { cwd: folder, signal: 'SIGINT' }, async ({ said }) => {
        assert.deepEqual(await said(/console/), ['tab 1: console.log: always-on indexeddb']);
        const again = runToEnd(args);
        assert.match(again.stderr, /is in use by another member/);
      });
    });
  });

  it('opens a crashed tab again, and starts an ended browser again', () =>
    withLab(NO_GRACE, async lab => {
      const lines: string[] = [];
      const settings = { network: 'test', ...withServer(lab), defaultSignaling: '' };
      const member = await Member.start({
        site: new Site(join(DIST, 'browser'), null, { ...settings, secret: undefined, degree: 4 }),
        tabCount: 1,
        folder: new DataFolder(join(folder, 'crashing')),
        executable: await findChromium({ report: () => {} }),
        browserFlags: [ONLY_THIS_MACHINE],
        leaveMs: 0,
        report: line => lines.push(line),
      });
      try {
        for (const [method, line] of [
          ['Page.crash', /^tab 1: has crashed; reopening it/],
          ['Browser.crash', /^the browser has exited; restarting it/],
        ] as const) {
          await untilSaid(lines, /^tab 1: is on the ring/);
          lines.length = 0;
          member.tabs[0]!.send(method).catch(() => {}); // Never answered.
          await untilSaid(lines, line);
        }
        await untilSaid(lines, /^tab 1: is on the ring/);
      } finally {
        await member.stop();
      }
    }));

  long(it)('runs from the sources as `npm run member`', async () => {
    const args = ['--network', 'test', '--serve-signaling', '0', '--data', join(folder, 'd')];
    const fromClone = ['--import', 'tsx', 'scripts/member.ts', ...args];
    await withMember(fromClone, { cwd: ROOT, signal: 'SIGINT' }, ({ said }) =>
      said(/^tab 1: is on the ring/),
    );
  });

  const mistakes = [
    { args: '', reason: '--network is required', code: 2 },
    { args: '--network=', reason: 'network', code: 2 },
    { args: '--network a --tabs 0', reason: '--tabs must be an integer from 1', code: 2 },
    { args: '--network a --signaling ftp://a', reason: 'http or https', code: 2 },
    { args: '--network a --serve-signaling http', reason: 'port of --serve-signaling', code: 2 },
    { args: '--network a --no-tunnels', reason: 'needs --serve-signaling', code: 2 },
    { args: '--network a --space 50', reason: '--space must be a size with K, M', code: 2 },
    { args: '--network a --module none.js', reason: 'file not found', code: 2 },
    { args: '--network a --module app.ts', reason: 'compile TypeScript first', code: 2 },
    { args: '--network a --page ftp://127.0.0.1/', reason: 'must be an https URL', code: 2 },
    { args: '--network a --backup-keep 3', reason: 'needs --backups FOLDER', code: 2 },
    { args: '--network a --backups b --backup-every 1s', reason: 'must be from 10s', code: 2 },
    {
      args: 'backup --network a --out a --files --no-files',
      reason: 'exclude each other',
      code: 2,
    },
    { args: 'backup --network a', reason: '--out is required', code: 2 },
    { args: 'backup --network a --out none/a', reason: 'Cannot write the snapshot', code: 6 },
    { args: 'restore f --network a --retire 1/a', reason: 'needs --replace', code: 2 },
    { args: 'verify none', reason: 'Cannot read the snapshot', code: 6 },
    { args: '--network a --data package/package.json', reason: 'Cannot create the data', code: 1 },
  ];
  for (const { args, reason, code } of mistakes) {
    it(`refuses ${args || 'to begin without a network'}`, () => {
      const words = args.split(' ').filter(word => word !== '');
      const { status, stderr } = runToEnd([bin, ...words]);
      assert.ok(stderr.includes(reason), stderr);
      assert.equal(status, code);
    });
  }
});
