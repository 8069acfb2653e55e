import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { transformWithOxc } from 'vite';
import { WebSocket } from 'ws';
import { ClientServer } from '../../../../member/clients/server.ts';
import { DataFolder } from '../../../../member/data-folder.ts';
import { Member } from '../../../../member/member.ts';
import { Batch, RECORDS } from '../../../../member/page/client-records.ts';
import { Site } from '../../../../member/site.ts';
import { findChromium, ONLY_THIS_MACHINE } from '../../../../scripts/chromium.ts';
import { untilTrue } from '../../../../scripts/lab/processes.ts';
import { webSocketDialer } from '../../../../src/services/access/channels/websocket-dialer.ts';
import { CHANNEL_CASES, Probe, runChannelCase } from '../../../support/conformance/channel.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import { ROOT } from '../../../support/runner/files.ts';
import { buildPackage, DIST } from '../../../support/runner/package.ts';
import { long } from '../../../support/scale.ts';
import { Firefox, WITH_FIREFOX, type AnyTab } from '../firefox-browser.ts';
import { Lab, WEBRTC_ONLY, type Tab } from '../harness.ts';
import type { ChannelsPage } from '../pages/channels.ts';

const PAGE = '/test/system/tabs/pages/channels.html';
const WAIT_MS = 30_000;
const IN_TIME = { timeout: 90_000 };
const CASES = Object.keys(CHANNEL_CASES);

type Page = Pick<AnyTab, 'evaluate'>;

let lab: Lab;
let addressCount = 0;

before(async () => {
  // A tunnel would carry the channels that WebRTC is late for, or that the gateway refuses.
  lab = await Lab.start(WEBRTC_ONLY);
  await lab.launch();
});
after(() => lab.close());

function call<Name extends keyof ChannelsPage>(
  page: Page,
  name: Name,
  ...args: Parameters<ChannelsPage[Name]>
) {
  const result = page.evaluate(`channels.${name}(...${JSON.stringify(args)})`);
  return result as Promise<Awaited<ReturnType<ChannelsPage[Name]>>>;
}

async function until<T>(look: () => T | Promise<T>, isRight: (value: T) => boolean): Promise<T> {
  const last = await untilTrue(look, isRight, WAIT_MS);
  assert.ok(isRight(last), `still ${JSON.stringify(last)}`);
  return last;
}

async function loaded<T extends Page>(page: T): Promise<T> {
  await until(() => page.evaluate(`'channels' in window`), Boolean);
  return page;
}

async function inChromium(): Promise<Page & { tab: Tab }> {
  const tab = await lab.browsers[0]!.openTab(PAGE);
  return loaded({ tab, evaluate: (expression: string) => tab.page.evaluate(expression) });
}

describe('a WebRTC channel', () => {
  async function listedCount(): Promise<number> {
    return ((await (await fetch(lab.signaling.url)).json()) as { members: number }).members;
  }

  /** Runs a test with these gateways under a new address. Their names are their indexes. */
  async function withGateways(gateways: Page[], client: Page, test: () => Promise<unknown>) {
    const [{ url }, address] = [lab.signaling, `address-${addressCount++}`];
    await until(listedCount, count => count === 0);
    for (const [i, page] of gateways.entries()) await call(page, 'serve', url, address, `${i}`);
    await until(listedCount, count => count === gateways.length);
    await call(client, 'useWebRtc', url, address);
    try {
      await test();
    } finally {
      for (const page of gateways) await call(page, 'stop');
    }
  }

  const nameOf = async (page: Page): Promise<string> => (await call(page, 'call')).name;

  let [gateway, client] = [] as unknown as [Page, Page];
  before(async () => ([gateway, client] = [await inChromium(), await inChromium()]));

  for (const name of CASES) {
    it(name, IN_TIME, () => withGateways([gateway], client, () => call(client, 'run', name)));
  }

  it('is bound to two fingerprints, which no other link has', IN_TIME, () =>
    withGateways([gateway], client, async () => {
      const links = [await call(client, 'call'), await call(client, 'call')];
      const fingerprints = links.flatMap(({ binding }) => JSON.parse(binding!) as string[]);
      assert.equal(new Set(fingerprints).size, 4);
      for (const text of fingerprints) assert.match(text, /^SHA-256 (\w\w:){31}\w\w$/);
    }),
  );

  it('closes when either page goes away', IN_TIME, () =>
    withGateways([gateway], client, async () => {
      for (const page of [gateway, client]) {
        assert.equal(await nameOf(client), '0');
        // The page stays open, so no timeout of the browser can be what closes the link.
        await page.evaluate(`dispatchEvent(new Event('pagehide'))`);
        assert.deepEqual(await call(client, 'untilClosed'), []);
      }
    }),
  );

  // `rooms.test.ts` has a client in Firefox in every run.
  long(it)('keeps the contract between Chromium and Firefox', { ...IN_TIME, ...WITH_FIREFOX }, () =>
    Firefox.run(async firefox => {
      const other = await loaded(await firefox.openTab(new URL(PAGE, lab.url).href));
      for (const [serving, dialing] of [
        [gateway, other],
        [other, client],
      ] as const) {
        await withGateways([serving], dialing, async () => {
          for (const name of CASES) await call(dialing, 'run', name);
        });
      }
    }),
  );

  it('says that no gateway is online', IN_TIME, () =>
    withGateways([], client, async () =>
      assert.match(await nameOf(client), /no gateway is online/),
    ),
  );

  it('reaches each of more gateways than the server names at once, in turn', IN_TIME, async () => {
    const [{ url }, names] = [lab.signaling, ['a', 'b', 'c', 'd', 'e', 'f']];
    const crowd = await inChromium();
    for (const name of names) await call(crowd, 'serve', url, 'crowd', name);
    await until(listedCount, count => count === names.length);
    await call(client, 'useWebRtc', url, 'crowd');
    const reached: string[] = [];
    for (const _ of names) reached.push(await nameOf(client));
    await crowd.tab.close();
    assert.deepEqual(reached.toSorted(), names);
  });

  it('gets past a gateway that does not answer', IN_TIME, async () => {
    const dead = await inChromium();
    await withGateways([gateway, dead], client, async () => {
      await dead.evaluate('WebSocket.prototype.send = () => {}');
      // One of two dials begins with the dead gateway.
      assert.deepEqual([await nameOf(client), await nameOf(client)], ['0', '0']);
    });
  });

  it('refuses new links beyond a burst of 20, and later takes one again', IN_TIME, () =>
    withGateways([gateway], client, async () => {
      const all = 'Promise.all(Array.from({ length: 26 }, () => channels.call()))';
      // The gateway's clock stands still, so the count does not depend on the machine's speed.
      await gateway.evaluate('{ const ms = performance.now(); performance.now = () => ms; }');
      const names = ((await client.evaluate(all)) as { name: string }[]).map(({ name }) => name);
      await gateway.evaluate('delete performance.now');
      assert.equal(names.filter(name => name.endsWith('it is busy')).length, 6, names.join());
      await until(
        () => nameOf(client),
        name => name === '0',
      );
    }),
  );

  it('outlasts the signaling server, and its gateway registers again', IN_TIME, () =>
    withGateways([gateway], client, async () => {
      assert.equal(await nameOf(client), '0');
      await lab.stopSignaling();
      await until(
        () => call(gateway, 'errors'),
        errors => errors.length > 0,
      );
      assert.equal(await call(client, 'askAgain'), '0');
      assert.match(await nameOf(client), /signaling server .* cannot be reached/);
      await lab.startSignaling();
      await until(listedCount, count => count === 1);
      assert.equal(await nameOf(client), '0');
      assert.equal((await call(gateway, 'errors')).length, 1);
    }),
  );
});

describe('a WebSocket channel through the always-on peer', () => {
  const MODULE = `import { scriptedGateway } from './channel.js';
export default () => {
  window.stopAccepting = globalThis[Symbol.for('tabring/member/clients')](scriptedGateway());
};`;
  const limits = { linkCountMax: 8, unprovedCountMax: 4, proofMs: 5_000 };
  const lines: string[] = [];
  let clients: ClientServer;
  let member: Member;

  const dial = () =>
    webSocketDialer({ url: clients.url, WebSocket }).dial(AbortSignal.timeout(WAIT_MS));
  const tryDial = (): Promise<Probe | null> =>
    dial().then(
      channel => new Probe(channel),
      (error: Error) => (assert.match(error.message, /no gateway accepts clients/), null),
    );
  const admitted = async (): Promise<Probe> => (await until(tryDial, probe => probe !== null))!;
  const proved = async (): Promise<Probe> => {
    const probe = await admitted();
    await probe.ask('raise');
    return probe;
  };

  before(async () => {
    buildPackage();
    const folder = temporaryFolder();
    const source = readFileSync(join(ROOT, 'test/support/conformance/channel.ts'), 'utf8');
    writeFileSync(join(folder, 'channel.js'), (await transformWithOxc(source, 'channel.ts')).code);
    writeFileSync(join(folder, 'peer.js'), MODULE);
    clients = await ClientServer.start({ host: '127.0.0.1', port: 0, url: undefined, limits });
    const { url } = lab.signaling;
    const site = new Site(
      join(DIST, 'browser'),
      { type: 'module', path: join(folder, 'peer.js') },
      {
        network: 'channels',
        signaling: url,
        defaultSignaling: url,
        secret: undefined,
        degree: undefined,
        clientsUrl: clients.url,
      },
    );
    member = await Member.start({
      site,
      clients,
      tabCount: 1,
      folder: new DataFolder(join(folder, 'data')),
      executable: await findChromium(),
      browserFlags: [ONLY_THIS_MACHINE],
      leaveMs: 0,
      report: line => lines.push(line),
    });
    (await admitted()).channel.close();
  });
  after(async () => {
    await member.stop();
    await clients.close();
    assert.doesNotMatch(lines.join('\n'), /uncaught/);
  });

  for (const name of CASES) it(name, IN_TIME, () => runChannelCase(name, dial));

  it("keeps the contract with a browser's WebSocket", IN_TIME, async () => {
    const page = await inChromium();
    await call(page, 'useWebSocket', clients.url);
    for (const name of CASES) await call(page, 'run', name);
  });

  it('takes the binding from its configuration, not from the request', IN_TIME, async () => {
    const url = `${clients.url}other/path`;
    const probe = new Probe(
      await webSocketDialer({ url, WebSocket }).dial(AbortSignal.timeout(WAIT_MS)),
    );
    assert.equal((await probe.ask('describe')).binding, `ws://127.0.0.1:${clients.port}/`);
    probe.channel.close();
  });

  it('limits unproved links in number and time, and all links in number', IN_TIME, async () => {
    const first = await proved();
    const idle = await Promise.all(Array.from({ length: limits.unprovedCountMax }, admitted));
    assert.equal(await tryDial(), null);
    await Promise.all(idle.map(probe => probe.rest()));
    const all = [first];
    while (all.length < limits.linkCountMax) all.push(await proved());
    assert.equal(await tryDial(), null);
    assert.equal((await first.ask('describe')).name, 'gateway');
    for (const { channel } of all) channel.close();
    (await proved()).channel.close();
  });

  it('ends an oversized frame before it is complete', IN_TIME, async () => {
    // Its own server, whose proof timeout cannot be what ends the link.
    const options = { host: '127.0.0.1', port: 0, url: undefined, limits: { proofMs: 600_000 } };
    const [server, over] = [await ClientServer.start(options), new AbortController()];
    const batch = new Batch();
    batch.add(RECORDS.accepting, 0, 1);
    server
      .attach(() => Promise.resolve(), over.signal)
      .take(Buffer.from(batch.bytes).toString('base64'));
    const socket = new WebSocket(server.url).on('error', () => {});
    await once(socket, 'open');
    socket.send(new Uint8Array(500_000), { fin: false });
    await new Promise(resolve => socket.on('close', resolve));
    over.abort();
    await server.close();
  });

  it('closes its links when the tab reloads or crashes, and serves again', IN_TIME, async () => {
    for (const command of ['Page.reload', 'Page.crash']) {
      const probe = await proved();
      member.tabs[0]!.send(command).catch(() => {}); // A crashed tab does not answer.
      assert.deepEqual(await probe.rest(), []);
    }
    const probe = await proved();
    await member.tabs[0]!.evaluate('stopAccepting()');
    assert.equal((await probe.ask('describe')).name, 'gateway');
    assert.equal(await tryDial(), null);
  });
});
