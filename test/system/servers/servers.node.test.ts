import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, it } from 'node:test';
import { iceIssuerFrom } from '../../../signaling/ice.ts';
import { builtSignaling } from '../../support/runner/built.ts';
import { isLong, long } from '../../support/scale.ts';
import { blockOf, folderFor, replaced } from './documented.ts';
import { needs, withLoopback, type Loopback } from './loopback.ts';

/*
 * Goal: the files in docs/operate/deployment.md work with Debian's coturn and nginx. Method: run them with
 * the users and limits of Debian's services, at their documented ports, in a network that has only loopback.
 */

/** The signaling server's limit of connected pages. */
const PAGES_MAX = 5_000;
const SECRET = 'north-wind';

describe('the coturn files of docs/operate/deployment.md', { concurrency: 2 }, () => {
  const WITH_COTURN = needs('turnserver', 'turnutils_uclient');
  const config = blockOf('docs/operate/deployment.md', 'use-auth-secret');
  const urls = /TURN_URLS='(.+)'/
    .exec(blockOf('docs/operate/deployment.md', 'TURN_URLS'))![1]!
    .split(',');
  const onPort443 = (text: string): string => replaced(text, '5349', '443');

  function start(network: Loopback, text: string, capabilities: readonly string[] = []) {
    const folder = folderFor('turnserver');
    const file = join(folder, 'turnserver.conf');
    writeFileSync(
      file,
      replaced(replaced(text, '/etc/coturn', folder), 'THE-CONTENT-OF-THE-FILE', SECRET),
    );
    const user = ['setpriv', '--reuid=turnserver', '--regid=turnserver', '--init-groups'];
    const granted = capabilities.flatMap(name => [
      `--inh-caps=+${name}`,
      `--ambient-caps=+${name}`,
    ]);
    // The test's clients can be nowhere but on loopback.
    const local = ['--listening-ip=127.0.0.1', '--relay-ip=127.0.0.1', '--allow-loopback-peers'];
    const files = ['-c', file, '--pidfile=', '--log-file=stdout', '--userdb=:memory:'];
    return network.start([...user, ...granted, 'turnserver', ...files, ...local]);
  }

  /** Two clients with the signaling server's credentials exchange messages through the relay. */
  async function assertRelays(network: Loopback, url: string): Promise<void> {
    const [, scheme, port = ''] = /^(turns?):[^:]+:(\d+)/.exec(url)!;
    await network.untilListening(Number(port));
    const { username = '', credential = '' } = iceIssuerFrom({
      TURN_URLS: url,
      TURN_SECRET: SECRET,
    })(Date.now()).iceServers[0]!;
    const flags = [
      '-y',
      '-c',
      '-p',
      port,
      '-u',
      username,
      '-w',
      credential,
      ...(scheme === 'turns' ? ['-t', '-S'] : []),
    ];
    const output = await network.run(['turnutils_uclient', ...flags, '127.0.0.1']);
    assert.match(output, /tot_send_msgs=\d+, tot_recv_msgs=[1-9]/, `${url}: ${output}`);
  }

  it('relay at each documented address', WITH_COTURN, () =>
    withLoopback(async network => {
      start(network, config);
      await Promise.all(urls.map(url => assertRelays(network, url)));
    }),
  );

  it('relay on port 443 with the documented capability', WITH_COTURN, () =>
    withLoopback(async network => {
      const [, name = ''] = /^AmbientCapabilities=CAP_(\w+)$/m.exec(
        blockOf('docs/operate/deployment.md', '[Service]'),
      )!;
      start(network, onPort443(config), [name.toLowerCase()]);
      await assertRelays(network, onPort443(urls.find(url => url.startsWith('turns:'))!));
    }),
  );

  long(it)('need that capability for port 443', WITH_COTURN, () =>
    withLoopback(async network => {
      assert.match(
        await start(network, onPort443(config)).ended(),
        /Cannot bind .*127\.0\.0\.1:443/i,
      );
    }),
  );
});

describe('the nginx files of docs/operate/deployment.md', () => {
  const WITH_NGINX = needs('nginx', 'prlimit');

  /** Starts one worker with Debian's `nginx.conf` and the documented site, and returns how many of the pages it admits. */
  function admitted(pageCount: number, change: (main: string) => string): Promise<number> {
    return withLoopback(async network => {
      const folder = folderFor('root');
      writeFileSync(join(folder, 'index.html'), 'the application');
      const site = blockOf('docs/operate/deployment.md', 'proxy_pass');
      writeFileSync(
        join(folder, 'site'),
        replaced(site, /\/etc\/ssl\/example\.org|\/var\/www\/my-app/g, folder),
      );
      let main = change(readFileSync('/etc/nginx/nginx.conf', 'utf8'));
      main = replaced(main, /^worker_processes .*/gm, 'worker_processes 1;');
      main = replaced(main, /\/run(?=\/nginx)|\/var\/log\/nginx|\/etc\/nginx\/conf\.d/g, folder);
      main = replaced(main, '/etc/nginx/sites-enabled/*', join(folder, 'site'));
      const file = join(folder, 'main');
      writeFileSync(file, main);
      network.start([
        process.execPath,
        await builtSignaling(),
        '--port',
        '9000',
        '--marks',
        'none',
      ]);
      // systemd gives a service a soft limit of 1,024 open files.
      network.start([
        'prlimit',
        '--nofile=1024:',
        'nginx',
        '-c',
        file,
        '-e',
        'stderr',
        '-g',
        'daemon off;',
      ]);
      await Promise.all([network.untilListening(443), network.untilListening(9_000)]);
      const crowd = [
        join(import.meta.dirname, 'crowd.mjs'),
        join(folder, 'fullchain.pem'),
        `${pageCount}`,
      ];
      const { page, openCount } = JSON.parse(await network.run([process.execPath, ...crowd])) as {
        page: string;
        openCount: number;
      };
      assert.equal(page, 'the application');
      return openCount;
    });
  }

  const pageCount = isLong ? PAGES_MAX : 600;

  it(
    `serve the application, and keep ${pageCount} tabs connected through one worker`,
    WITH_NGINX,
    async () => {
      const limits = blockOf('docs/operate/deployment.md', 'worker_connections');
      const change = (main: string): string => replaced(main, /^events \{[^}]*\}/gm, limits);
      assert.equal(await admitted(pageCount, change), pageCount);
    },
  );

  long(it)("are needed: Debian's limits admit at most 384 WebSockets", WITH_NGINX, async () => {
    const count = await admitted(600, main => main);
    assert.ok(count > 300 && count <= 384, `${count} WebSockets`);
  });
});
