// No request, header or event of a socket ends the server's process.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { Agent, get, type IncomingMessage } from 'node:http';
import { join } from 'node:path';
import { text as readText } from 'node:stream/consumers';
import { describe, it, type TestContext } from 'node:test';
import * as fc from 'fast-check';
import { VaultClient } from '../../../scripts/lab/vault-client.ts';
import { addressOf, Addresses } from '../../../signaling/addresses.ts';
import { Admission } from '../../../signaling/admission.ts';
import { Budget } from '../../../signaling/budget.ts';
import { Holding } from '../../../signaling/holdings.ts';
import { Rendezvous } from '../../../src/runtime/rendezvous/rendezvous.ts';
import { startSignaling, type SignalingServer } from '../../../signaling/server.ts';
import { PageSocket } from '../../../signaling/tunnels/page-socket.ts';
import { builtSignaling, temporaryFolder } from '../../support/runner/built.ts';
import { isLong } from '../../support/scale.ts';
import { openSocket, Page, post, request, until, withServer } from './clients.ts';
import { anyAddress, anyVisit, H2C, makeVisit, WEBSOCKET } from './raw-requests.ts';
import { TunnelClient } from './tunnel-clients.ts';

/** Sends each part when the server has read the former one. Resolves to the first line of the answer. */
async function firstLineOf(server: SignalingServer, ...parts: string[]): Promise<string> {
  const socket = await openSocket(server);
  const answered = once(socket, 'data');
  for (const part of parts) {
    socket.write(part);
    await request(server.url);
  }

  const [data] = (await answered) as [Buffer];
  socket.resetAndDestroy();
  return data.toString().split('\r\n')[0]!;
}

describe('an offer of another protocol', () => {
  const head = (line: string, headers: string): string =>
    `${line} HTTP/1.1\r\nHost: a\r\n${headers}\r\n`;

  it('is ignored, and the request is answered in HTTP/1.1', () =>
    withServer({}, async server => {
      for (const offer of [H2C, 'Connection: Upgrade\r\nUpgrade: TLS/1.2\r\n']) {
        const line = await firstLineOf(server, head('GET /signaling/health', offer));
        assert.equal(line, 'HTTP/1.1 200 OK');
      }
    }));

  it('leaves the body to its route, whether it is announced or comes in chunks', () =>
    withServer({}, async server => {
      const { id, token } = await Page.open(server, 'a');
      const body = JSON.stringify({ network: 'net', id, token, action: 'find' });
      const bodies = [
        [`Content-Length: ${body.length}\r\n`, body],
        ['Transfer-Encoding: chunked\r\n', `${body.length.toString(16)}\r\n${body}\r\n0\r\n\r\n`],
      ] as const;
      for (const [header, text] of bodies) {
        const first = head('POST /signaling/rendezvous', H2C + header);
        assert.equal(await firstLineOf(server, first, text), 'HTTP/1.1 200 OK');
        assert.equal(await firstLineOf(server, first + text), 'HTTP/1.1 200 OK');
      }
    }));

  it('opens a websocket only without a body', () =>
    withServer({}, async server => {
      const open = (header: string) =>
        firstLineOf(server, head('GET /signaling/vault', WEBSOCKET + header));
      assert.equal(await open('Content-Length: 0\r\n'), 'HTTP/1.1 101 Switching Protocols');
      assert.equal(await open('Content-Length: 2\r\n'), 'HTTP/1.1 404 Not Found');
      assert.equal(await open('Transfer-Encoding: chunked\r\n'), 'HTTP/1.1 404 Not Found');
    }));
});

describe('an address in a header', () => {
  const keyOf = (text: string) => addressOf({ headers: { ip: text }, socket: {} }, 'ip');

  it('counts by its first 56 bits, whatever its zone and its spelling are', () => {
    const spellings = [
      '2001:db8:0:500::1%a:b:c:d:e:f:g:h:i',
      '[2001:DB8:0:5ff::1%eth0]:443',
      '2001:db8::500:1:2:1.2.3.4',
    ];
    for (const text of spellings) assert.equal(keyOf(text), '20010db8000005', text);
  });

  it('gives a key or null for any text', async () => {
    const isKey = (text: string): boolean => /^([\d.]+|[\da-f]{14})?$/.test(keyOf(text) ?? '');
    await fc.assert(fc.property(anyAddress, isKey), { seed: 1, numRuns: 2_000 });
  });
});

describe('an exception in handling one connection', () => {
  const FAULT = new Error('a planted fault');
  const ONCE = { times: 1 };
  const vaults = temporaryFolder();
  const fail = (): never => {
    throw FAULT;
  };

  /** `provoke` plants the fault, and resolves when its connection has ended. */
  async function assertContained(
    t: TestContext,
    provoke: (server: SignalingServer) => Promise<unknown>,
  ): Promise<void> {
    const errors: unknown[] = [];
    const server = await startSignaling({
      port: 0,
      vaults,
      onError: error => errors.push(error),
    });
    t.after(() => server.close());
    const bystander = await Page.open(server, 'bystander');

    await provoke(server);

    assert.deepEqual(errors, [FAULT]);
    bystander.send({ type: 'HEARTBEAT' });
    await bystander.received('HEARTBEAT');
  }

  it('ends only that connection: before a request has a route', t =>
    assertContained(t, async server => {
      const socket = await openSocket(server);
      await request(server.url);
      t.mock.method(Holding.prototype, 'hold', fail, ONCE);
      await once(socket.resume().end('GET /signaling HTTP/1.1\r\n\r\n'), 'close');
    }));

  it('ends only that connection: in a route, after an answer of 500', t =>
    assertContained(t, async server => {
      const { id, token } = await Page.open(server, 'a');
      t.mock.method(Rendezvous.prototype, 'find', fail, ONCE);
      assert.equal((await post(server, { network: 'net', id, token, action: 'find' })).status, 500);
    }));

  it('ends only that connection: in a handshake', t =>
    assertContained(t, server => {
      t.mock.method(Addresses.prototype, 'connect', fail, ONCE);
      return Page.connect(server, { id: 'a', token: 'b' }).closed;
    }));

  it('ends only that connection: in a message of a page', t =>
    assertContained(t, async server => {
      const page = await Page.open(server, 'a');
      t.mock.method(Budget.prototype, 'take', fail, ONCE);
      page.send({ type: 'HEARTBEAT' });
      await page.closed;
    }));

  it('ends only that connection: in work that a message has begun', t =>
    assertContained(t, async server => {
      const page = await Page.open(server, 'a');
      t.mock.method(Admission.prototype, 'admit', async () => fail(), ONCE);
      page.send({ type: 'LISTEN', payload: { network: 'net', peers: [] } });
      await page.closed;
    }));

  it('ends only that connection: in the end of a websocket', t =>
    assertContained(t, async server => {
      const page = await Page.open(server, 'a');
      const leave = t.mock.method(Admission.prototype, 'leave', fail, ONCE);
      page.socket.close();
      await until(() => leave.mock.callCount(), Boolean);
    }));

  it('ends only that connection: in a frame of a tunnel', t =>
    assertContained(t, async server => {
      const { socket } = await TunnelClient.open(server);
      t.mock.method(PageSocket.prototype, 'chargeOther', fail, ONCE);
      socket.send(JSON.stringify({ type: 'ping' }));
      await once(socket, 'close');
    }));

  it('ends only that connection: in a ping of a vault', t =>
    assertContained(t, async server => {
      const { socket } = await VaultClient.join(server);
      t.mock.method(Holding.prototype, 'hold', fail, ONCE);
      socket.ping();
      await once(socket, 'close');
    }));
});

describe('the built server, behind a proxy and with a site and vaults,', () => {
  it('survives any request, and its totals return to idle', { timeout: 300_000 }, async t => {
    const site = temporaryFolder();
    writeFileSync(join(site, 'index.html'), '<p>Hello</p>');
    writeFileSync(join(site, 'large.txt'), 'text '.repeat(200_000));
    const flags = ['--port=0', '--trust-proxy', `--site=${site}`, `--vaults=${temporaryFolder()}`];
    const child = spawn(process.execPath, [await builtSignaling(), ...flags], {
      env: { ...process.env, NODE_TEST_CONTEXT: undefined },
    });
    t.after(() => child.kill('SIGKILL'));
    let log = '';
    child.stderr.on('data', (data: Buffer) => (log += data.toString()));
    const url = /http:\S+/.exec(String(await once(child.stdout, 'data')))![0];

    const agent = new Agent({ keepAlive: true, maxSockets: 1 });
    t.after(() => agent.destroy());
    const totals = async (through: Agent | false): Promise<string[]> => {
      const [response] = await once(get(`${url}/metrics`, { agent: through }), 'response');
      const lines = (await readText(response as IncomingMessage)).split('\n');
      return lines.filter(line => /^tabring_signaling_(held|pages|tunnels|readers)\b/.test(line));
    };
    const idle = await totals(false);

    const statuses = new Set<string>();
    const survives = fc.asyncProperty(anyVisit, async visit => {
      const answer = await makeVisit(Number(new URL(url).port), visit, () => totals(agent));
      statuses.add(answer.slice(9, 12));
      await totals(agent).catch(() => assert.fail(`the server has ended: ${log}`));
    });
    await fc.assert(survives, { seed: 1, numRuns: isLong ? 20_000 : 700, endOnFailure: true });

    agent.destroy();
    await until(
      () => totals(false),
      now => now.join() === idle.join(),
    );
    assert.doesNotMatch(log, /^error/m);
    for (const status of ['100', '101', '200', '400', '404', '405', '413', '417', '431']) {
      assert.ok(statuses.has(status), `no visit was answered with ${status}`);
    }
  });
});
