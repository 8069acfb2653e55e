import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { helloOf, recordOf, VaultClient } from '../../../scripts/lab/vault-client.ts';
import { parseCommand, UsageError } from '../../../signaling/command-line.ts';
import { builtSignaling, temporaryFolder } from '../../support/runner/built.ts';
import { sample } from '../../support/scale.ts';
import { Page, request, until, withServer } from './clients.ts';

const COMMAND = await builtSignaling();
const TEST = { timeout: 30_000 };

type RunOptions<T> = {
  readonly env?: NodeJS.ProcessEnv;
  readonly cwd?: string;
  /** Runs when the command has printed its address. Then the command gets the signal. */
  readonly visit?: (url: string) => Promise<T>;
  readonly signal?: NodeJS.Signals;
};

/** Runs the command to its end. */
async function run<T>(
  args: readonly string[],
  { env, cwd = temporaryFolder(), visit, signal }: RunOptions<T> = {},
) {
  const child = spawn(process.execPath, [COMMAND, ...args], {
    cwd,
    env: { ...process.env, NODE_TEST_CONTEXT: undefined, ...env },
    ...TEST, // Also ends a server that should not have started.
  });
  let [out, err] = ['', ''];
  let visiting: Promise<T> | undefined;
  child.stderr.on('data', (data: Buffer) => (err += data.toString()));
  child.stdout.on('data', (data: Buffer) => {
    out += data.toString();
    if (!out.includes('\n')) return;
    visiting ??= visit?.(/http:\S+/.exec(out)?.[0] ?? '').finally(() => child.kill(signal));
  });
  const code = await new Promise<number | null>(resolve => child.once('close', resolve));
  return { code, out, err, seen: await visiting };
}

describe('npm run signaling', () => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    it(`prints its address when it listens, and stops at once on ${signal}`, TEST, async () => {
      const { code, out, err, seen } = await run(['--port', '0', '--grace-ms', '0'], {
        env: { STUN_URLS: 'stun:127.0.0.1' },
        visit: url => request(`${url}/rendezvous`),
        signal,
      });
      assert.deepEqual({ code, err, status: seen?.status }, { code: 0, err: '', status: 200 });
      assert.match(JSON.stringify(seen?.json), /stun:127\.0\.0\.1/);
      assert.match(
        out,
        /^tabring signaling server: http:\/\/127\.0\.0\.1:\d+\/signaling\nmarks: in memory, .*\n$/,
      );
    });
  }

  it('issues TURN credentials, is healthy, and never shows the secret', TEST, async () => {
    const { code, out, err, seen } = await run(['--port', '0'], {
      env: { TURN_URLS: 'turn:127.0.0.1', TURN_SECRET: 'north-wind' },
      visit: url => Promise.all(['/rendezvous', '/health', ''].map(path => request(url + path))),
    });
    assert.equal(code, 0);
    const [hello, health] = seen ?? [];
    assert.equal(hello?.json['ttlSeconds'], 86_400);
    assert.match(JSON.stringify(hello.json['iceServers']), /"username":"\d{10}:/);
    assert.deepEqual(health, { status: 200, json: { status: 'ok' } });
    assert.doesNotMatch(JSON.stringify([seen, out, err]), /north-wind/);
  });

  it('marks each network of --always-on', TEST, async () => {
    const args = ['--port', '0', '--grace-ms', '0', '--always-on', 'net', '--always-on', 'other'];
    const visit = async (url: string) => {
      const page = await Page.open({ url, port: 0, close: async () => {} }, 'a');
      return until(
        () => page.introduce(),
        ({ waitMs = 1_000 }) => waitMs === 1_000,
      );
    };
    assert.equal((await run(args, { visit })).seen?.['isAlwaysOnAway'], true);
  });

  it('keeps its marks in the working directory, unless it is told otherwise', TEST, async () => {
    const cwd = temporaryFolder();
    const { seen: port = '' } = await run(['--port=0'], {
      cwd,
      async visit(url) {
        return new URL(url).port;
      },
    });
    const visit = async (url: string) =>
      (await Page.open({ url, port: 0, close: async () => {} }, 'a')).ask('register');
    const lineOf = async (...args: string[]) =>
      (await run([`--port=${port}`, ...args], { cwd, visit })).out.trim().split('\n').at(-1);

    assert.match((await lineOf('--marks=none')) ?? '', /^marks: in memory/);
    assert.deepEqual(readdirSync(cwd), []);
    assert.equal(
      await lineOf('--vaults=vaults'),
      `marks: 0 found in ${join(realpathSync(cwd), 'vaults/marks')}`,
    );

    const file = join(realpathSync(cwd), `.tabring/marks-${port}`);
    assert.equal(await lineOf(), `marks: 0 found in ${file}`);
    assert.equal(await lineOf(), `marks: 1 found in ${file}`);
    assert.equal(readFileSync(join(cwd, '.tabring/.gitignore'), 'utf8'), '*\n');
  });

  it('exits with code 1 if it cannot write its marks', TEST, async () => {
    const { code, err } = await run([
      '--port=0',
      '--marks',
      join(temporaryFolder(), 'missing/marks'),
    ]);
    assert.equal(code, 1);
    assert.match(err, /^Cannot keep the marks in .*Name a writable file with --marks FILE/);
  });

  it(
    'says what it has found of its vaults, and logs a flood of refusals briefly',
    TEST,
    async () => {
      const vaults = join(temporaryFolder(), 'vaults');
      const first = await run(['--port=0', '--vault-count=1'], {
        env: { TABRING_VAULTS: vaults },
        async visit(url) {
          await (await VaultClient.join({ url })).replace(recordOf(1));
          for (let i = 0; i < 20; i++) await request(`${url}/unknown`);
          const late = await VaultClient.join({ url }, helloOf('other'));
          await assert.rejects(late.replace(recordOf(1)), { code: 'full' });
        },
      });
      const second = await run(['--port=0', '--vaults', vaults], { visit: request });
      assert.deepEqual(
        [first, second].map(({ out }) => out.split('\n')[1]),
        [
          `vaults: 0 found in ${vaults}; the server has created the folder`,
          `vaults: 1 found in ${vaults}`,
        ],
      );
      assert.match(first.err, /^(refused, not-found: .*\n){5}refused, vault-full: .*\n$/);
    },
  );

  it('lists and deletes a vault', TEST, async () => {
    const env = { TABRING_VAULTS: temporaryFolder() };
    const { seen: id = '' } = await run(['--port=0'], {
      env,
      async visit(url) {
        const tab = await VaultClient.join({ url });
        await tab.replace(recordOf(1));
        return (await tab.renew()).vaultId;
      },
    });
    assert.match(
      (await run(['list-vaults'], { env })).out,
      new RegExp(`\n${id} +used +120 +0 +2\\S+Z\n$`),
    );
    assert.equal((await run(['delete-vault', id], { env })).code, 0);
    const [listed] = JSON.parse((await run(['list-vaults', '--json'], { env })).out) as object[];
    assert.deepEqual(
      { ...listed, lastUsed: '' },
      { id, state: 'deleted', bytes: 0, fileBytes: 0, lastUsed: '' },
    );
  });

  it('limits pages and networks by its flags', TEST, async () => {
    const { seen, err } = await run(['--port=0', '--page-count=2', '--network-count=1'], {
      async visit(url) {
        const server = { url, port: 0, close: async () => {} };
        const [a, b] = await Page.openAll(server, 'a', 'b');
        await assert.rejects(Page.open(server, 'c'));
        await a.introduce();
        return b.ask('introduce', { holdsStore: false, network: 'other' });
      },
    });
    assert.match(JSON.stringify(seen), /"code":"full"/);
    assert.match(err, /too-many-pages.*\n.*limit of networks/);
  });

  it('never prints the password of a database', TEST, () =>
    // This port is open, but is no database.
    withServer({}, async ({ port }) => {
      const url = `postgres://ann:north@wind@127.0.0.1:${port}/db`;
      const commands = [
        ['--vaults', url],
        [url],
        ['--vaults', url.replace('postgres', 'postgress')],
        ['--vaults', 'postgres://ann:north/wind@127.0.0.1:port'],
        ['copy-vaults', '--from', temporaryFolder(), '--to', url],
      ];
      for (const args of commands) {
        const { code, out, err } = await run(args);
        assert.notEqual(code, 0);
        assert.doesNotMatch(out + err, /north|wind/);
      }
    }),
  );

  it("adds headers to all answers of the site, and replaces the site's own", TEST, async () => {
    const site = temporaryFolder();
    writeFileSync(join(site, 'index.html'), 'the page');
    const headersWith = async (...headers: string[]) => {
      const flags = headers.flatMap(header => ['--header', header]);
      const visit = (url: string) =>
        Promise.all(
          ['/', '/missing.js'].map(async path => {
            const answer = await fetch(new URL(path, url));
            return ['referrer-policy', 'link'].map(name => answer.headers.get(name));
          }),
        );
      return (await run(['--port', '0', '--site', site, ...flags], { visit })).seen;
    };

    const plain = ['strict-origin-when-cross-origin', null];
    assert.deepEqual(await headersWith(), [plain, plain]);

    const given = ['no-referrer', '</a:1>, </b>'];
    const seen = await headersWith('Referrer-Policy: no-referrer', 'Link: </a:1>', 'link:</b>');
    assert.deepEqual(seen, [given, given]);
  });

  it('explains itself', TEST, async () => {
    const { code, out } = await run(['--help']);
    assert.equal(code, 0);
    assert.match(out, /--port[^]*--host[^]*STUN_URLS/);
  });

  it('says what is wrong with its options', TEST, async () => {
    const wrong: [string[], RegExp][] = [
      [['--port', 'x'], /--port must be an integer from 0 to 65535, got "x"/],
      [['--port', '70000'], /--port/],
      [['--always-on='], /--always-on must be a network name/],
      [['--vaults='], /--vaults must be the path of a folder/],
      [['--vaults=$DATABASE_URL'], /--vaults must be the path of a folder/],
      [['--vaults', 'unused', '--vault-expiry', '0'], /--vault-expiry must be at least 1 day/],
      [['--vault-count', '5'], /--vault-count needs --vaults DIR/],
      [['--vaults', 'unused', '--vault-size', '5x'], /--vault-size must be a size such as/],
      [['--site='], /--site must be the path of a folder/],
      [['--site=dist', '--path=/'], /--site needs a --path other than/],
      [['--header=A: b'], /--header needs --site DIR/],
      [['--site=dist', '--header=no colon'], /--header must be one line of the form/],
      [['--site=dist', '--header=A: b\nC: d'], /--header must be one line of the form/],
      [['--site=dist', '--header=Content-Length: 1'], /--header cannot set Content-Length/],
      [['copy-vaults', '--from=a'], /copy-vaults needs two different places/],
      [['list-vaults'], /needs --vaults DIR or TABRING_VAULTS/],
      [['delete-vault', '../x', '--vaults=a'], /needs one id of 64 hex digits/],
      [['--bogus'], /--bogus/],
      [['extra'], /extra/],
      [['--grace-ms', '-1'], /--grace-ms/],
    ];
    for (const [args, message] of wrong) {
      assert.throws(() => parseCommand(args), { constructor: UsageError, message }, args.join(' '));
    }
    for (const [args, message] of sample(wrong)) {
      const { code, err } = await run(args);
      assert.equal(code, 2, args.join(' '));
      assert.match(err, message);
    }
    assert.match((await run([], { env: { TABRING_VAULTS: '' } })).err, /^TABRING_VAULTS must be/);
  });

  it('stops when a signal has ended the shell that npm has started for it', TEST, async () => {
    const env = { ...process.env, NODE_TEST_CONTEXT: undefined, npm_command: 'exec' };
    const shell = spawn('sh', ['-c', '"$0" "$1" --port=0; true', process.execPath, COMMAND], {
      env,
    });
    await once(shell.stdout, 'data');
    shell.kill();
    await once(shell, 'close'); // The server has the shell's output open until it ends.
  });

  it(
    'says that the port is in use, that there is no such address, that a variable is wrong',
    TEST,
    () =>
      withServer({}, async server => {
        const inUse = await run(['--port', String(server.port)]);
        assert.equal(inUse.code, 1);
        assert.equal(inUse.err, 'The port is in use: choose another one with --port.\n');
        const noAddress = await run(['--port', '0', '--host', '192.0.2.1']);
        assert.equal(noAddress.code, 1);
        assert.match(noAddress.err, /no such address/);
        const noTurn = await run(['--port', '0'], { env: { TURN_URLS: 'turn:127.0.0.1' } });
        assert.equal(noTurn.code, 1);
        assert.match(noTurn.err, /TURN_USERNAME/);
      }),
  );
});
