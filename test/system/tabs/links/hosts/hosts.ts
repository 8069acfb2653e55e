import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { chromium, type Browser } from 'playwright-core';
import { CHROMIUM_FLAGS, findChromium } from '../../../../../scripts/chromium.ts';
import { untilTrue } from '../../../../../scripts/lab/processes.ts';

/** The address of the bridge, where the servers listen. The range is reserved for tests. */
export const HUB = '198.18.0.1';

function ip(...lines: readonly string[]): void {
  for (const line of lines) execFileSync('ip', line.split(' '));
}

/**
 * Hosts in network namespaces on one bridge. Each host's line passes `wirefilter`, which delays and drops packets
 * without the kernel's netem module. Must run as root in a network and mount namespace of its own.
 */
export class Hosts {
  readonly #folder = mkdtempSync(join(tmpdir(), 'tabring-hosts-'));
  readonly #children: ChildProcess[] = [];
  readonly #browsers: Browser[] = [];

  constructor() {
    mkdirSync('/run/netns', { recursive: true });
    execFileSync('mount', ['-t', 'tmpfs', 'tmpfs', '/run/netns']);
    ip('link set lo up', 'link add hub address 02:00:00:00:00:01 type bridge');
    ip(`address add ${HUB}/24 dev hub`, 'link set hub up');
  }

  /** Starts a program that ends with `close`. */
  start(program: string, args: readonly string[]): void {
    this.#children.push(spawn(program, args, { stdio: ['pipe', 'ignore', 'ignore'] }));
  }

  /** Adds a host with a browser. Delay and loss apply to each direction. `isIsolated`: it reaches only the hub. */
  async add(
    number: number,
    line: { readonly delayMs: number; readonly lossPercent: number; readonly isIsolated: boolean },
    origin: string,
  ): Promise<Browser> {
    const [host, inner, outer] = [`host${number}`, `inner${number}`, `outer${number}`];
    const [socket, wrapper] = [join(this.#folder, host), join(this.#folder, `${host}.sh`)];
    ip(`netns add ${host}`, `-n ${host} link set lo up`, `-n ${host} tuntap add ${inner} mode tap`);
    ip(`-n ${host} address add 198.18.0.${10 + number}/24 dev ${inner}`);
    // A link-local IPv6 address becomes valid later. Chromium takes that for another network, and aborts its requests.
    if (existsSync('/proc/sys/net/ipv6')) ip(`-n ${host} link set ${inner} addrgenmode none`);
    ip(`-n ${host} link set ${inner} up`, `-n ${host} route add default via ${HUB}`);
    ip(`tuntap add ${outer} mode tap`, `link set ${outer} master hub up`);
    if (line.isIsolated) execFileSync('bridge', ['link', 'set', 'dev', outer, 'isolated', 'on']);
    const hub = ['vde_switch', '--hub', '--tap', inner, '--sock', socket];
    this.start('ip', ['netns', 'exec', host, ...hub]);
    await untilTrue(() => existsSync(join(socket, 'ctl')), Boolean, 10_000);
    const faults = ['-d', String(line.delayMs), '-l', String(line.lossPercent)];
    this.start('wirefilter', ['-v', `${socket}:tap://${outer}`, ...faults]);

    const path = await findChromium({ report: () => {} });
    writeFileSync(wrapper, `#!/bin/sh\nexec ip netns exec ${host} '${path}' "$@"\n`, {
      mode: 0o700,
    });
    const args = [
      ...CHROMIUM_FLAGS,
      `--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE ${HUB}`,
      `--unsafely-treat-insecure-origin-as-secure=${origin}`,
    ];
    const browser = await chromium.launch({ executablePath: wrapper, args });
    this.#browsers.push(browser);
    return browser;
  }

  /** Starts coturn on the hub, with credentials made from this secret. Returns its URL. */
  startRelay(secret: string): string {
    this.start('turnserver', [
      ...['-n', `--listening-ip=${HUB}`, `--relay-ip=${HUB}`, '--no-tls', '--no-dtls', '--no-cli'],
      ...['--realm=test', '--use-auth-secret', `--static-auth-secret=${secret}`],
      '--log-file=stdout',
      ...[`--pidfile=${this.#folder}/pid`, `--userdb=${this.#folder}/users`],
    ]);
    return `turn:${HUB}:3478`;
  }

  async close(): Promise<void> {
    await Promise.all(this.#browsers.map(browser => browser.close()));
    for (const child of this.#children) child.kill('SIGKILL');
    rmSync(this.#folder, { recursive: true, force: true, maxRetries: 5 });
  }
}
