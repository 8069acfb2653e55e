import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync } from 'node:fs';
import { resolve } from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import * as fc from 'fast-check';
import { WebSocket } from 'ws';
import { helloOf, recordOf, VaultClient } from '../../../scripts/lab/vault-client.ts';
import { addressHeaderOf, addressOf } from '../../../signaling/addresses.ts';
import { parseCommand } from '../../../signaling/command-line.ts';
import { parseUrl } from '../../../signaling/http.ts';
import { startSignaling, type SignalingOptions } from '../../../signaling/server.ts';
import { temporaryFolder } from '../../support/runner/built.ts';
import { Page, until } from './clients.ts';

const SEED = { seed: 1 };
const [ANN, BOB] = ['203.0.113.1', '203.0.113.2'];
const from = (address: string) => ({ 'x-forwarded-for': address });

const FOLDER = temporaryFolder();
const newVaults = (): string => mkdtempSync(resolve(FOLDER, 'vaults-'));

async function start(t: TestContext, options: Partial<SignalingOptions>) {
  const server = await startSignaling({ port: 0, vaults: newVaults(), ...options });
  t.after(() => server.close());
  /** Null if the websocket is refused. */
  const open = (path: string, address = ANN): Promise<WebSocket | null> => {
    const socket = new WebSocket(`ws://127.0.0.1:${server.port}${path}`, {
      headers: from(address),
    });
    return once(socket, 'open').then(
      () => socket,
      () => null,
    );
  };
  return { server, open };
}

describe('one address', () => {
  it('is the last forwarded one, and without trust only a public one of its own', async () => {
    const of = (remoteAddress: string, headers: Record<string, string>, isTrusted: boolean) =>
      addressOf(
        { headers, socket: { remoteAddress } },
        addressHeaderOf({ trustsProxy: isTrusted }),
      );
    assert.equal(of('127.0.0.1', from(`${BOB}, ${ANN}:5000`), true), ANN);
    assert.equal(of(`::ffff:${ANN}`, {}, false), ANN);
    assert.equal(of('::1', from('[2001:DB8:0:1::7]:80'), true), of('2001:db8::1', {}, false));
    assert.notEqual(of('2001:db8:0:100::1', {}, false), of('2001:db8::1', {}, false));
    for (const proxy of ['127.0.0.1', '::1', '::ffff:10.0.0.1']) {
      assert.equal(of(proxy, {}, true), null);
    }
    assert.equal(of(BOB, from(ANN), false), null);
    const texts = fc.oneof(fc.string(), fc.ipV4(), fc.ipV6());
    await fc.assert(
      fc.property(texts, text => (of(text, from(text), true) ?? '').length <= 15),
      SEED,
    );
    await fc.assert(
      fc.property(
        fc.ipV6().filter(text => /^[23][\da-f]{3}:/.test(text)),
        text => of('::1', from(text), true) !== null,
      ),
      SEED,
    );
  });

  for (const trustsProxy of [true, false]) {
    const [verb, count] = trustsProxy ? ['leaves', 4] : ['without trust may take all', 10];

    it(`${verb} new vaults`, async t => {
      const { server } = await start(t, { trustsProxy, vaultRate: 10 });
      const join = (address: string, name: string) =>
        VaultClient.join({ url: server.url, headers: from(address) }, helloOf(name));
      const tabs = await Promise.all(Array.from({ length: 12 }, (_, i) => join(ANN, `${i}`)));
      const results = await Promise.allSettled(tabs.map(tab => tab.replace(recordOf(1))));
      const created = tabs.filter((_, i) => results[i]!.status === 'fulfilled');
      assert.equal(created.length, count);
      await created[0]!.replace(recordOf(2));
      const late = await join(ANN, 'late');
      assert.match((await late.renew()).noRoom!, /--vault-rate/);
      await assert.rejects(late.ask({ type: 'deleteVault' }), { code: 'full' });
      if (trustsProxy) await (await join(BOB, 'bob')).replace(recordOf(1));
    });

    it(`${verb} websockets`, async t => {
      const { open } = await start(t, { trustsProxy, clientCountMax: 10 });
      for (const route of ['peerjs?key=peerjs&token=t&id=', 'tunnel?', 'vault?shard=']) {
        const sockets: (WebSocket | null)[] = [];
        for (let i = 0; i < 10; i++) sockets.push(await open(`/signaling/${route}a${i}`));
        assert.equal(sockets.filter(Boolean).length, count);
        if (trustsProxy) assert.ok(await open(`/signaling/${route}b`, BOB));
        sockets[0]!.close();
        await until(() => open(`/signaling/${route}again`), Boolean);
      }
    });
  }

  it('leaves networks', async t => {
    const { server } = await start(t, { trustsProxy: true, rendezvous: { networkCountMax: 5 } });
    const statuses: number[] = [];
    for (const [i, [address, network]] of [
      [ANN, 'a'],
      [ANN, 'b'],
      [ANN, 'c'],
      [ANN, 'a'],
      [BOB, 'c'],
    ].entries()) {
      const { id, token } = await Page.open(server, `page${i}`);
      const body = JSON.stringify({ action: 'register', id, token, network });
      const asked = { method: 'POST', headers: from(address!), body };
      statuses.push((await fetch(`${server.url}/rendezvous`, asked)).status);
    }
    assert.deepEqual(statuses, [200, 200, 503, 200, 200]);
  });
});

describe('a host that ends X-Forwarded-For with an address of its own', () => {
  const onFly = (visitor: string) => ({
    ...from(`${visitor}, 198.51.100.1`),
    'fly-client-ip': visitor,
  });
  const onRender = (visitor: string) => from(`${visitor}, 198.51.100.28, 10.0.6.53`);

  /** Starts the server with these flags, and collects its warnings. */
  async function startWith(t: TestContext, flags: string) {
    const command = parseCommand([
      '--vaults',
      newVaults(),
      ...`--port 0 --vault-rate 10 ${flags}`.split(' '),
    ]);
    assert.equal(command.type, 'serve');
    const warnings: string[] = [];
    const { server } = await start(t, {
      ...command.options,
      onWarning: text => warnings.push(text),
    });

    let nextId = 0;
    const createVaults = async (
      count: number,
      headers: Record<string, string>,
    ): Promise<number> => {
      let createdCount = 0;
      for (let i = 0; i < count; i++) {
        const tab = await VaultClient.join({ url: server.url, headers }, helloOf(`${nextId++}`));
        const [result] = await Promise.allSettled([tab.replace(recordOf(1))]);
        if (result.status === 'fulfilled') createdCount += 1;
      }
      return createdCount;
    };
    const openPages = async (
      count: number,
      headersOf: (visitor: string) => Record<string, string>,
    ) => {
      for (let i = 0; i < count; i++) {
        const url = `ws://127.0.0.1:${server.port}/signaling/peerjs?key=peerjs&token=t&id=p${nextId++}`;
        await once(new WebSocket(url, { headers: headersOf(`203.0.113.${i}`) }), 'open');
      }
    };
    return { server, warnings, createVaults, openPages };
  }

  it('lets Bob create a vault after Ann has used up her part, with --client-ip-header', async t => {
    const { createVaults } = await startWith(t, '--trust-proxy --client-ip-header Fly-Client-IP');
    assert.equal(await createVaults(5, onFly(ANN)), 4);
    assert.equal(await createVaults(1, onFly(BOB)), 1);
  });

  it('has only the totals if that address is private', async t => {
    const { createVaults } = await startWith(t, '--trust-proxy');
    assert.equal(await createVaults(5, onRender(ANN)), 5);
    assert.equal(await createVaults(6, onRender(BOB)), 5);
  });

  it('is reported once, after a hundred pages', async t => {
    const { warnings, openPages } = await startWith(t, '--trust-proxy');
    await openPages(99, onFly);
    assert.equal(warnings.length, 0);
    await openPages(101, onFly);
    assert.equal(warnings.length, 1);
    assert.match(warnings[0]!, /same address.*--client-ip-header/);
  });

  it('is not reported with the right header, but a missing header is', async t => {
    const { warnings, openPages } = await startWith(t, '--client-ip-header Fly-Client-IP');
    await openPages(100, onFly);
    assert.equal(warnings.length, 0);
    await openPages(100, onRender);
    assert.match(warnings.join(), /public address in the header Fly-Client-IP/);
  });

  it('may keep an idle connection for longer than 90 s', async t => {
    for (const flags of ['--trust-proxy', '--client-ip-header Fly-Client-IP']) {
      const { server } = await startWith(t, flags);
      const { headers } = await fetch(`${server.url}/health`);
      assert.equal(headers.get('keep-alive'), 'timeout=125');
    }
  });

  it('needs the name of a header in the flag', () => {
    for (const name of ['', 'Fly-Client-IP: 1']) {
      assert.throws(
        () => parseCommand(['--client-ip-header', name]),
        /must be the name of a header/,
      );
    }
  });
});

describe('a URL that a proxy has rewritten', () => {
  it('opens each kind of websocket', async t => {
    const { server, open } = await start(t, {});
    const tunnels = ['?a=', '?path=tunnel&b', '/?shard%2D1%2Dc=&x=1'].map(
      query => `/signaling/tunnel${query}`,
    );
    for (const path of [...tunnels, '//signaling//peerjs/?id=a%2Db&token=t&key=peerjs']) {
      assert.ok(await open(path), path);
    }
    await VaultClient.join({ url: `${server.url}/` });
    assert.equal((await fetch(`${server.url}//peerjs/id/`)).status, 200);
  });

  it('has one form', async () => {
    assert.equal(parseUrl('http://example.org:80/a%2Db//c/?d').path, '/a-b/c');
    const urls = fc.string({ unit: fc.constantFrom(...'/ . % 2 e F ? # a http://'.split(' ')) });
    await fc.assert(
      fc.property(urls, url => /^(\/[^/?#]+)*$/.test(parseUrl(url).path)),
      SEED,
    );
  });
});

describe('a proxy that drops the header Upgrade', () => {
  it('is named as the cause', async t => {
    const { server } = await start(t, {});
    for (const path of ['/signaling/vault', '/signaling/peerjs']) {
      const response = await fetch(`http://127.0.0.1:${server.port}${path}`);
      assert.match(await response.text(), /must forward the header Upgrade/);
    }
  });
});
