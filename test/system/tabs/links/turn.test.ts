import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { skipWithout } from '../../../../scripts/lab/programs.ts';
import { iceIssuerFrom } from '../../../../signaling/ice.ts';
import { long } from '../../../support/scale.ts';
import {
  WEBRTC_ONLY,
  withBrowser,
  withLab,
  type Lab,
  type Tab,
  type TabBrowser,
} from '../harness.ts';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { get, put, ringPath } from '../rings.ts';
import type {} from '../pages/ring.ts';

const SECRET = 'north-wind';
const NEEDS_COTURN = {
  skip: spawnSync('turnserver', ['--version']).error ? skipWithout('coturn') : false,
};

/** A tab in a profile of its own, which like one behind a strict NAT has no route but through a relay. */
async function openBehindNat(browser: TabBrowser): Promise<Tab> {
  const tab = await browser.openTab(ringPath({ wait: '1' }), await browser.newContext());
  await tab.evaluate(() => {
    window.RTCPeerConnection = class extends RTCPeerConnection {
      constructor(config?: RTCConfiguration) {
        super({ ...config, iceTransportPolicy: 'relay' });
      }
    };
  });
  return tab;
}

/** `iceServers` are passed to `join` as a function. */
function joinRing(lab: Lab, tab: Tab, iceServers: unknown = null): Promise<void> {
  return tab.evaluate(
    async ([signaling, given]) => {
      const iceServers = given === null ? undefined : async () => given as RTCIceServer[];
      window.ring = await window.Tabring.join({ network: 'turn', signaling, iceServers });
    },
    [lab.signaling.url, iceServers] as const,
  );
}

/** Joins until the first obstacle, and returns its code and message. */
function obstacleOf(lab: Lab, tab: Tab): Promise<string> {
  return tab.evaluate(signaling => {
    const over = new AbortController();
    return new Promise<string>((resolve, reject) => {
      const onObstacle = ({ code, message }: { code: string; message: string }): void => {
        resolve(`${code}: ${message}`);
        over.abort();
      };
      const options = { network: 'turn', signaling, onObstacle, signal: over.signal };
      window.Tabring.join(options).then(() => resolve('joined'), reject);
    });
  }, lab.signaling.url);
}

/** Runs a test whose signaling server has these variables. */
async function withVariables(variables: Record<string, string>, test: (lab: Lab) => Promise<void>) {
  Object.assign(process.env, variables);
  try {
    await withLab(WEBRTC_ONLY, test);
  } finally {
    for (const name of Object.keys(variables)) delete process.env[name];
  }
}

async function freeUdpPort(): Promise<number> {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  await once(socket, 'listening');
  const { port } = socket.address();
  socket.close();
  return port;
}

describe('tabs without a direct route', () => {
  it('say that another tab is there, and that they need a TURN server', () =>
    withBrowser(WEBRTC_ONLY, async (browser, lab) => {
      await joinRing(lab, await openBehindNat(browser));
      const tab = await openBehindNat(browser);
      const message = await tab.evaluate(signaling => {
        const iceServers = () => Promise.reject(new Error('HTTP 503'));
        const options = { network: 'turn', signaling, iceServers, timeoutMs: 9_000 };
        return window.Tabring.join(options).then(() => 'joined', String);
      }, lab.signaling.url);
      assert.match(message, /another tab answers.*need a TURN server.*function failed: HTTP 503/);
    }));
});

describe('tabs that meet through coturn', NEEDS_COTURN, () => {
  let TURN_URLS = '';
  let stop = async (): Promise<void> => {};

  before(async () => {
    const folder = temporaryFolder();
    const port = await freeUdpPort();
    const flags = [
      '-n --listening-ip=127.0.0.1 --relay-ip=127.0.0.1 --allow-loopback-peers --realm=test',
      '--no-tcp --no-tls --no-dtls --no-cli --log-file=stdout --use-auth-secret',
      `--listening-port=${port} --static-auth-secret=${SECRET}`,
    ].flatMap(line => line.split(' '));
    const files = [`--pidfile=${join(folder, 'pid')}`, `--userdb=${join(folder, 'users')}`];
    // Browsers repeat their requests, so they need not wait until it listens.
    const coturn = spawn('turnserver', [...flags, ...files], { stdio: 'ignore' });
    const exited = once(coturn, 'exit');
    TURN_URLS = `turn:127.0.0.1:${port}`;
    stop = async () => {
      coturn.kill('SIGKILL');
      await exited;
    };
  });
  after(() => stop());

  it('renew the credentials of the signaling server, or take them from a function', () =>
    withVariables({ TURN_URLS, TURN_SECRET: SECRET, TURN_TTL_SECONDS: '10' }, async lab => {
      const browser = await lab.launch();
      const first = await openBehindNat(browser);
      await joinRing(lab, first);
      const expiredAtMs = Date.now() + 12_000;
      await put(first, 'greeting', 'hello');
      const [second, third] = [await openBehindNat(browser), await openBehindNat(browser)];
      await untilTrue(Date.now, nowMs => nowMs > expiredAtMs, 20_000);
      await joinRing(lab, second);
      assert.equal(await get(second, 'greeting'), 'hello');
      const issue = iceIssuerFrom({ TURN_URLS, TURN_SECRET: SECRET });
      await joinRing(lab, third, issue(Date.now()).iceServers);
      assert.equal(await get(third, 'greeting'), 'hello');
      // Two links: the second one was signalled over the ring.
      await third.waitFor(() => (window.ring?.snapshot().links.length ?? 0) >= 2);
    }));

  long(it)('say so when the relay refuses their credentials', () =>
    withVariables({ TURN_URLS, TURN_SECRET: 'another secret' }, async lab => {
      const browser = await lab.launch();
      await joinRing(lab, await openBehindNat(browser));
      const obstacle = await obstacleOf(lab, await openBehindNat(browser));
      assert.match(obstacle, /^unreachable: .*TURN server refused the credentials/);
    }),
  );
});
