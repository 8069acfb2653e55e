import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { chmodSync, cpSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { build } from 'esbuild';
import { Postgres, postgresSkipReason } from '../../../scripts/lab/postgres.ts';
import { untilTrue } from '../../../scripts/lab/processes.ts';
import { ROOT } from '../../../scripts/root.ts';
import { SignalingProcess } from '../../../src/testing/signaling-process.ts';
import { builtSignaling, temporaryFolder } from '../../support/runner/built.ts';
import { withLab, type Lab, type Tab, type TabBrowser } from '../tabs/harness.ts';
import { blockOf, folderFor, replaced } from './documented.ts';
import { needs } from './loopback.ts';
import { FOR_SELF_SIGNED, TRUSTING } from './self-signed.ts';

const GUIDE = 'docs/operate/deployment.md';
export const DATABASE = 'postgres://tabring:PASSWORD@db.example.org/tabring';

/** The application's script. Its page has the names of a `releasedPage`. */
export const SCRIPT = '/assets/app-Bx3_k9aQ.js';

export const WITH_NGINX_AND_DATABASE = { skip: needs('nginx').skip || postgresSkipReason };

let application: Promise<string> | undefined;

async function buildApplication(): Promise<string> {
  const folder = temporaryFolder();
  const entryPoints = [join(ROOT, 'test/system/tabs/pages/as-released.ts')];
  await build({ entryPoints, bundle: true, format: 'esm', outfile: join(folder, SCRIPT) });
  const head = '<!doctype html><link rel="icon" href="data:,">';
  writeFileSync(
    join(folder, 'index.html'),
    `${head}<script type="module" src="${SCRIPT}"></script>`,
  );
  writeFileSync(join(folder, '.env'), 'private');
  chmodSync(folder, 0o755);
  return folder;
}

export async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

/** The servers of the deployment guide, on loopback. Only their addresses differ from the guide. */
export class Deployment {
  /** The working directory, with the application in `dist`. */
  readonly folder = folderFor('root');
  /** What the servers have printed. */
  readonly lines: string[] = [];
  readonly #lab: Lab;
  readonly #stops: (() => Promise<unknown>)[] = [];
  #browser: Promise<TabBrowser> | undefined;

  private constructor(lab: Lab) {
    this.#lab = lab;
  }

  static async run(test: (deployment: Deployment) => Promise<void>): Promise<void> {
    const folder = await (application ??= buildApplication());
    return withLab({ folder }, async lab => {
      const deployment = new Deployment(lab);
      cpSync(folder, join(deployment.folder, 'dist'), { recursive: true });
      try {
        await test(deployment);
      } catch (cause) {
        const said = deployment.lines.slice(-60).join('\n');
        throw new Error(`${String(cause)}\nThe servers said:\n${said}`, { cause });
      } finally {
        // The pages end first, because a gateway reports a server that has gone.
        await Promise.all(lab.browsers.map(browser => browser.close()));
        await Promise.all(deployment.#stops.map(stop => stop()));
      }
    });
  }

  /** Opens an address in a context of its own, which shares nothing with other tabs. The script runs before each page. */
  async device(url: string, script?: string | (() => void)): Promise<Tab> {
    this.#browser ??= this.#lab.launch(FOR_SELF_SIGNED);
    const browser = await this.#browser;
    const context = await browser.newContext(TRUSTING);
    if (script !== undefined) await context.addInitScript(script);
    return browser.openTab(url, context);
  }

  /** Runs the guide's command that has this part. */
  async signaling(part: string, { port = 0, database = '' } = {}): Promise<SignalingProcess> {
    const words = blockOf(GUIDE, part)
      .replace('0.0.0.0', '127.0.0.1')
      .replace(/--port \S+/, `--port ${port}`)
      .split(/[\s\\]+/)
      .filter(Boolean);
    const hasDatabase = words[0] === `TABRING_VAULTS=${DATABASE}`;
    const server = await SignalingProcess.start({
      command: [await builtSignaling()],
      args: words.slice(words.indexOf('tabring-signaling') + 1),
      env: { ...process.env, ...(hasDatabase && { TABRING_VAULTS: database }) },
      cwd: this.folder,
      host: '127.0.0.1',
      port,
      onLine: line => this.lines.push(`${port}: ${line}`),
    });
    this.#stops.push(() => server.stop());
    return server;
  }

  async postgres(): Promise<Postgres> {
    const postgres = await Postgres.start();
    this.#stops.push(() => postgres.stop());
    return postgres;
  }

  /** The recipe for several processes. */
  async several() {
    const postgres = await this.postgres();
    const ports = [await freePort(), await freePort()];
    const processes = await Promise.all(
      ports.map(async (port, i) => {
        const part = `\nnpx tabring-signaling --port 900${i} `;
        const start = () => this.signaling(`/tabring \\${part}`, { port, database: postgres.url });
        const one = {
          server: await start(),
          restart: async () => void (one.server = await start()),
        };
        return one;
      }),
    );
    return { postgres, processes, site: await this.nginx(ports) };
  }

  /** Resolves to the site's address. Caddy signs the certificate of `localhost` itself. */
  async caddy(upstream: number): Promise<string> {
    const port = await freePort();
    const local = ['admin off', 'default_bind 127.0.0.1', 'auto_https disable_redirects'];
    const settings = [...local, 'local_certs', 'skip_install_trust'].join('\n');
    const site = replaced(blockOf(GUIDE, 'reverse_proxy'), '9000', `${upstream}`);
    const file = join(this.folder, 'Caddyfile');
    writeFileSync(file, `{\n${settings}\n}\n${replaced(site, 'example.org', `localhost:${port}`)}`);
    await this.#proxy(port, ['caddy', 'run', '--config', file]);
    return `https://localhost:${port}`;
  }

  /** Resolves to the site's address. */
  async nginx(upstreams: readonly number[]): Promise<string> {
    const port = await freePort();
    let site = blockOf(GUIDE, 'proxy_pass');
    site = replaced(site, /:900([01])/g, ':UPSTREAM$1');
    for (const [i, upstream] of upstreams.entries()) {
      site = replaced(site, `UPSTREAM${i}`, `${upstream}`);
    }
    site = replaced(site, 'listen 443', `listen 127.0.0.1:${port}`);
    site = replaced(site, '/etc/ssl/example.org', this.folder);
    site = replaced(site, '/var/www/my-app', join(this.folder, 'dist'));
    const file = join(this.folder, 'nginx.conf');
    const main = `daemon off; worker_processes 2; pid ${this.folder}/pid; events {}`;
    writeFileSync(file, `${main} http { include /etc/nginx/mime.types; access_log off; ${site} }`);
    await this.#proxy(port, ['nginx', '-c', file, '-e', join(this.folder, 'nginx.log')]);
    return `https://localhost:${port}`;
  }

  async #proxy(port: number, [program = '', ...args]: readonly string[]): Promise<void> {
    const env = { PATH: `${process.env['PATH']}:/usr/sbin`, HOME: this.folder };
    const child = spawn(program, args, { env, stdio: ['ignore', 'ignore', 'pipe'] });
    child.stderr.on('data', (data: Buffer) => this.lines.push(String(data).trim()));
    const ended = once(child, 'exit');
    this.#stops.push(() => (child.kill(), ended));
    const isReady = async (): Promise<boolean> => {
      const to = { host: '127.0.0.1', port, servername: 'localhost', rejectUnauthorized: false };
      const socket = connectTls(to);
      return once(socket, 'secureConnect')
        .then(Boolean, () => false)
        .finally(() => socket.destroy());
    };
    if (!(await untilTrue(isReady, Boolean, 30_000))) throw new Error(`${program} did not start`);
  }
}

/** The numbers that a process reports of itself. */
export async function statusOf({ url }: SignalingProcess): Promise<Record<string, number>> {
  return (await (await fetch(url)).json()) as Record<string, number>;
}
