import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { describe, it } from 'node:test';
import { builtSignaling } from '../../support/runner/built.ts';
import { Page, request, until, withServer } from './clients.ts';

const COMMAND = await builtSignaling();
const TEST = { timeout: 30_000 };

type End = { readonly code: number | null; readonly out: string; readonly err: string };

/** Runs the command; `onLine` gets its first line while it runs. */
function run(
  args: readonly string[],
  options: { env?: NodeJS.ProcessEnv; onLine?: (line: string, kill: Kill) => void } = {},
): Promise<End> {
  const command = [COMMAND, ...args];
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, ...options.env };
  const child = spawn(process.execPath, command, { env });
  let [out, err] = ['', ''];
  child.stderr.on('data', (data: Buffer) => (err += data.toString()));
  child.stdout.on('data', (data: Buffer) => {
    const isFirst = !out.includes('\n');
    out += data.toString();
    if (isFirst && out.includes('\n')) {
      options.onLine?.(out.split('\n')[0]!, signal => void child.kill(signal));
    }
  });
  return new Promise(resolve => child.once('close', code => resolve({ code, out, err })));
}
type Kill = (signal: NodeJS.Signals) => void;

describe('npm run signaling', () => {
  for (const signal of ['SIGINT', 'SIGTERM'] as const) {
    it(`prints one line when it listens, and stops at once on ${signal}`, TEST, async () => {
      let status = 0;
      const { code, out, err } = await run(['--port', '0', '--grace-ms', '0'], {
        env: { STUN_URLS: 'stun:127.0.0.1' },
        onLine: (line, kill) => {
          const url = /http:\S+/.exec(line)?.[0] ?? '';
          void request(`${url}/rendezvous`).then(answer => {
            if (JSON.stringify(answer.json).includes('stun:127.0.0.1')) status = answer.status;
            kill(signal);
          });
        },
      });
      assert.deepEqual({ code, err, status }, { code: 0, err: '', status: 200 });
      assert.match(out, /^tabring signaling server: http:\/\/127\.0\.0\.1:\d+\/signaling\n$/);
    });
  }

  it('issues TURN credentials, is healthy, and never shows the secret', TEST, async () => {
    const answers: Awaited<ReturnType<typeof request>>[] = [];
    const { code, out, err } = await run(['--port', '0'], {
      env: { TURN_URLS: 'turn:127.0.0.1', TURN_SECRET: 'north-wind' },
      onLine: (line, kill) => {
        const url = /http:\S+/.exec(line)?.[0] ?? '';
        void Promise.all(['/rendezvous', '/health', ''].map(path => request(url + path)))
          .then(all => answers.push(...all))
          .finally(() => kill('SIGTERM'));
      },
    });
    assert.equal(code, 0);
    const [hello, health] = answers;
    assert.equal(hello?.json['ttlSeconds'], 86_400);
    assert.match(JSON.stringify(hello.json['iceServers']), /"username":"\d{10}:/);
    assert.deepEqual(health, { status: 200, json: { status: 'ok' } });
    assert.doesNotMatch(JSON.stringify([answers, out, err]), /north-wind/);
  });

  it('marks each network of --always-on', TEST, async () => {
    const args = ['--port', '0', '--grace-ms', '0', '--always-on', 'net', '--always-on', 'other'];
    let asked: Promise<unknown> = Promise.resolve();
    await run(args, {
      onLine: (line, kill) => {
        const server = { url: /http:\S+/.exec(line)?.[0] ?? '', port: 0, close: async () => {} };
        asked = Page.open(server, 'a')
          .then(page =>
            until(
              () => page.introduce(),
              ({ waitMs = 1_000 }) => waitMs === 1_000,
            ),
          )
          .then(answer => answer['isAlwaysOnAway'])
          .finally(() => kill('SIGTERM'));
      },
    });
    assert.equal(await asked, true);
  });

  it('refuses a token without a file for its marks', TEST, async () => {
    const env = { TABRING_SIGNALING_TOKEN: 'a token of the operator' };
    const { code, err } = await run(['--port', '0'], { env });
    assert.equal(code, 2);
    assert.match(err, /needs --marks FILE/);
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
      [['--bogus'], /--bogus/],
      [['extra'], /extra/],
      [['--grace-ms', '-1'], /--grace-ms/],
    ];
    for (const [args, message] of wrong) {
      const { code, err } = await run(args);
      assert.equal(code, 2, args.join(' '));
      assert.match(err, message);
    }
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
