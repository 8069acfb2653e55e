import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer, request as forward } from 'node:http';
import { connect, type AddressInfo, type Socket } from 'node:net';
import { describe, it, type TestContext } from 'node:test';
import { WebSocketServer } from 'ws';
import { long } from '../../../support/scale.ts';
import { NO_GRACE, withBrowser, type Tab } from '../harness.ts';
import { get, openPeer, put, ringPath, untilJoined, untilPerfect } from '../rings.ts';

/* Goal: the real server stops behind a host's proxy, which then answers in its place. */

/** What the proxy answers while the server is down. A page of another origin can read it only if `isReadable`. */
type ErrorPage = { readonly status: number; readonly isReadable: boolean };

const CLOUDFLARE: ErrorPage = { status: 521, isReadable: true };
const WITHOUT_CORS: ErrorPage = { status: 502, isReadable: false };
const NO_SUCH_APP: ErrorPage = { status: 404, isReadable: true };
const PARKED: ErrorPage = { status: 200, isReadable: true };

/** A proxy in front of this port. While that is closed, it accepts websockets itself, and greets them with a text. */
async function startProxy(t: TestContext, port: number) {
  const state = { errorPage: CLOUDFLARE };
  const placeholder = new WebSocketServer({ noServer: true });

  const server = createServer((request, response) => {
    const { url: path, method, headers } = request;
    const onward = forward({ host: '127.0.0.1', port, path, method, headers, agent: false });
    onward.on('response', answer =>
      answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
    );
    onward.on('error', () => {
      if (response.headersSent) return void response.destroy();
      const { status, isReadable } = state.errorPage;
      response.writeHead(status, isReadable ? { 'access-control-allow-origin': '*' } : {});
      response.end('<!doctype html><title>Sorry</title>');
    });
    request.pipe(onward);
  });

  server.on('upgrade', (request, near, head) => {
    const greet = (): void =>
      placeholder.handleUpgrade(request, near, head, socket => socket.send('Sorry'));
    const far = connect(port, '127.0.0.1').once('error', greet);
    near.on('error', () => far.destroy());
    far.once('connect', () => {
      const lines = Object.entries(request.headers).map(
        ([name, value]) => `${name}: ${String(value)}\r\n`,
      );
      far.off('error', greet).on('error', () => near.destroy());
      far.write(`GET ${request.url} HTTP/1.1\r\n${lines.join('')}\r\n`);
      near.pipe(far).pipe(near);
    });
  });

  const sockets: Socket[] = [];
  server.on('connection', socket => sockets.push(socket));
  t.after(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const signaling = `http://127.0.0.1:${(server.address() as AddressInfo).port}/signaling`;
  return Object.assign(state, { signaling });
}

function lineageOf(tab: Tab): Promise<string> {
  return tab.evaluate(() => window.ring!.lineage.id);
}

describe('an outage of the signaling server behind a proxy', () => {
  // `runtime/outage/outage.sim` has the same story, and `runtime/bootstrap/combined-bootstrap.page` the foreign answers.
  long(it)('lets a browser with a majority reload and write, and a new device found nothing', t =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const proxy = await startProxy(t, lab.signaling.port);
      const { signaling } = proxy;
      const anns = await browser.newContext();
      const first = await openPeer(browser, { signaling }, anns);
      const ann = await openPeer(browser, { signaling }, anns);
      const bob = await openPeer(browser, { signaling, role: 'guest' }, await browser.newContext());
      await untilPerfect([first, ann, bob]);
      await put(ann, 'note', 'before');

      // The replicas are in the store of the closed tab, and not in the one that the reloaded page claims.
      await lab.stopSignaling();
      await first.close();
      let note = 'before';
      for (const errorPage of [WITHOUT_CORS, NO_SUCH_APP, CLOUDFLARE]) {
        proxy.errorPage = errorPage;
        await ann.page.reload();
        await untilJoined(ann);
        assert.equal(await get(ann, 'note'), note);
        note = `during ${errorPage.status}`;
        await put(ann, 'note', note);
      }

      const newDevice = await browser.openTab(ringPath({ wait: '' }), await browser.newContext());
      const codes: string[] = [];
      for (const errorPage of [CLOUDFLARE, NO_SUCH_APP, PARKED]) {
        proxy.errorPage = errorPage;
        const code = await newDevice.evaluate(
          options =>
            window.Tabring.join(options).then(
              () => 'joined',
              (error: { code: string }) => error.code,
            ),
          { network: 'test', signaling },
        );
        codes.push(code);
      }
      assert.deepEqual(codes, ['signaling-unreachable', 'signaling-invalid', 'signaling-invalid']);

      await lab.startSignaling();
      await untilPerfect([ann, bob]);
      assert.equal(await get(bob, 'note'), note);
      assert.equal(await lineageOf(bob), await lineageOf(ann));
    }),
  );

  it('lets a browser open with its copy of the vault, which is away and has not refused', t =>
    withBrowser(NO_GRACE, async (browser, lab) => {
      const proxy = await startProxy(t, lab.signaling.port);
      const ann = await browser.openTab(ringPath({ wait: '' }));
      const join = (): Promise<void> =>
        ann.evaluate(async signaling => {
          const secret = 'a made-up secret for a test';
          window.ring = await window.Tabring.join({
            network: 'likes',
            secret,
            vault: true,
            signaling,
          });
        }, proxy.signaling);
      await join();
      await put(ann, 'likes', '7');

      await lab.stopSignaling();
      proxy.errorPage = WITHOUT_CORS;
      await ann.page.reload();
      await join();
      const cause = await ann.waitFor(() => window.ring?.snapshot().vault?.cause);
      assert.match(cause, /cannot be reached/);

      await lab.startSignaling();
      await ann.waitFor(() => window.ring?.snapshot().vault?.status === 'running');
      assert.equal(await get(ann, 'likes'), '7');
    }));
});
