import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { postgresSkipReason } from '../../../scripts/lab/postgres.ts';
import { untilTrue } from '../../../scripts/lab/processes.ts';
import { shardOf } from '../../../src/runtime/bootstrap/shard.ts';
import type * as clients from '../../../src/services/access/client/index.ts';
import type * as gateways from '../../../src/services/access/gateway/index.ts';
import { long } from '../../support/scale.ts';
import { DELETE_WEBRTC, type Tab } from '../tabs/harness.ts';
import { addOne, joinCounter, readCount } from './counter.ts';
import { Deployment, freePort, SCRIPT, statusOf, WITH_NGINX_AND_DATABASE } from './deployment.ts';
import { needs } from './loopback.ts';

/* Goal: the recipes of docs/operate/deployment.md work as written. Method: run their blocks on loopback, with real browsers. */

/** All links of this tab are tunnels, so they pass the proxy too. */
function withoutWebRtc(deployment: Deployment, url: string): Promise<Tab> {
  return deployment.device(url, DELETE_WEBRTC);
}

async function assertServesFiles(tab: Tab): Promise<void> {
  const paths = [SCRIPT, '/rows/7', '/assets/app-0ldHash1.js', '/missing.js', '/.env'];
  const [script, page, ...absent] = await tab.evaluate(
    all =>
      Promise.all(
        all.map(async path => {
          const { status, headers } = await fetch(path);
          const [cache, encoding] = [headers.get('cache-control'), headers.get('content-encoding')];
          return { status, cache, encoding };
        }),
      ),
    paths,
  );
  assert.match(`${script?.encoding} ${script?.cache}`, /^(gzip|br) .*max-age=31536000/);
  assert.deepEqual([page?.status, page?.cache], [200, 'no-cache']);
  assert.deepEqual(
    absent.map(({ status }) => status),
    [404, 404, 404],
  );
}

/** Two people open a router's link and count together. After `between`, a third finds their count in the vault. */
async function assertWorks(deployment: Deployment, site: string, between = async () => {}) {
  const ann = await deployment.device(`${site}/rows/7`);
  const bob = await withoutWebRtc(deployment, `${site}/rows/7`);
  await assertServesFiles(ann);
  for (const tab of [ann, bob]) await tab.evaluate(joinCounter, '/signaling');
  assert.deepEqual([await ann.evaluate(addOne), await bob.evaluate(addOne)], [1, 2]);
  for (const tab of [ann, bob]) await tab.close();
  await between();
  const cy = await deployment.device(site);
  await cy.evaluate(joinCounter, '/signaling');
  assert.equal(await cy.evaluate(readCount), 2);
  await cy.close();
}

describe('the recipe', { concurrency: 2 }, () => {
  // It mostly waits for the members' checks of their route, so the other two run beside it.
  it('for several processes works, and leads tabs back to a process', WITH_NGINX_AND_DATABASE, () =>
    Deployment.run(async deployment => {
      const { site, processes } = await deployment.several();
      await assertWorks(deployment, site);

      const [ann, bob] = [await deployment.device(site), await withoutWebRtc(deployment, site)];
      const guest = await withoutWebRtc(deployment, site);
      const protocol = await ann.evaluate(() => {
        const [page] = performance.getEntriesByType('navigation');
        return (page as PerformanceNavigationTiming).nextHopProtocol;
      });
      assert.equal(protocol, 'h2');

      const urls: string[] = [];
      for (const { page } of [ann, bob, guest]) {
        page.on('request', request => urls.push(request.url()));
        page.on('websocket', socket => urls.push(socket.url()));
      }
      for (const tab of [ann, bob]) await tab.evaluate(joinClub);
      const served = await ann.evaluate(serveClub);

      // Two members and a gateway. Without a vault, only their own checks can lead them back.
      const memberCounts = () =>
        Promise.all(processes.map(async one => (await statusOf(one.server))['members']!));
      const home = await untilTrue(memberCounts, ([a = 0, b = 0]) => a + b === 3, 60_000);
      for (const [i, one] of processes.entries()) {
        await one.server.stop('SIGKILL');
        const other = () => statusOf(processes[1 - i]!.server);
        assert.equal(
          (await untilTrue(other, ({ members }) => members === 3, 60_000))['members'],
          3,
        );
        await one.restart();
        assert.deepEqual(
          await untilTrue(memberCounts, now => now.join() === home.join(), 60_000),
          home,
        );
      }
      assert.equal(await guest.evaluate(enterClub, served), 'writer');

      const shards = new Set(
        urls
          .filter(url => !url.startsWith('blob:'))
          .map(url => /shard[=-](\w+)/.exec(url)?.[1] ?? url),
      );
      assert.equal(shards.size, 2, [...shards].join());
      assert.ok(shards.has(shardOf(`tabring/gateways/${served.address}`)));
      assert.match(urls.join(), /\/tunnel\?/);
    }),
  );

  it('for one machine with Caddy works', needs('caddy'), () =>
    Deployment.run(async deployment => {
      const { port } = await deployment.signaling('--vaults ./vaults');
      await assertWorks(deployment, await deployment.caddy(port));
    }),
  );

  // The other two run its flags, and tabs/compatibility/stored-vaults.test.ts opens a database at a new server.
  long(it)(
    'for a host with one port and a database works, across a deploy',
    { skip: postgresSkipReason },
    () =>
      Deployment.run(async deployment => {
        const options = { port: await freePort(), database: (await deployment.postgres()).url };
        const server = await deployment.signaling('$PORT', options);
        await assertWorks(deployment, `http://127.0.0.1:${options.port}`, async () => {
          await server.stop();
          await deployment.signaling('$PORT', options);
        });
        assert.match(deployment.lines.join('\n'), /0 found in the database.*created[^]*1 found/);
      }),
  );
});

async function joinClub(): Promise<void> {
  const options = { network: 'club', secret: 'a made-up secret for a test' };
  window.ring = await window.Tabring.join({ ...options, signaling: '/signaling' });
}

async function serveClub() {
  const { serve } = (window as unknown as { gateway: typeof gateways }).gateway;
  const gateway = await serve(window.ring!, { rules: [] });
  const { address } = await gateway.create();
  return { address, invitation: await gateway.invite({ level: 'writer' }) };
}

async function enterClub({ address, invitation }: Awaited<ReturnType<typeof serveClub>>) {
  const { connect } = (window as unknown as { client: typeof clients }).client;
  const client = await connect({ network: 'club', address, signaling: '/signaling' });
  await client.accept(invitation);
  return client.user?.level;
}
