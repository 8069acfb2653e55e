import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { createServer, type AddressInfo } from 'node:net';
import type { Readable } from 'node:stream';
import { skipWithout } from '../../../../scripts/lab/programs.ts';
import { Log } from '../../../../scripts/lab/log.ts';
import { untilTrue, within } from '../../../../scripts/lab/processes.ts';
import { noteConsole, recordRings } from '../../../../scripts/lab/ring-events.ts';
import { temporaryFolder } from '../../../support/runner/built.ts';
import type { AnyTab } from '../firefox-browser.ts';

const TIMEOUT_MS = 60_000;

const isInstalled = (program: string, flag: string): boolean => !spawnSync(program, [flag]).error;

/** The options of a test that needs WebKitGTK. */
export const WITH_WEBKIT = {
  skip:
    isInstalled('WebKitWebDriver', '--help') && isInstalled('Xvfb', '-help')
      ? false
      : skipWithout('WebKitWebDriver or Xvfb (in Debian: webkit2gtk-driver and xvfb)'),
};

/** WebDriver has no scripts that run first, and no events. So each evaluation records the rings, and takes their lines. */
const RECORD = `if (!window.ringLines) {
  window.ringLines = [];
  ${recordRings('line => ringLines.push(line)')}
}`;

type Evaluated = { readonly value?: unknown; readonly error?: string; readonly lines: string[] };

async function freePort(): Promise<number> {
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const { port } = server.address() as AddressInfo;
  await once(server.close(), 'close');
  return port;
}

/** An installed WebKitGTK on a virtual display, driven over WebDriver. Playwright needs a patched build. */
export class WebKit {
  /** Each leads a process group, which includes the processes that it starts. */
  readonly #children: ChildProcess[] = [];
  readonly #logs: Log[] = [];
  #url = '';
  /** A session has one current window, so the commands of different tabs must not overlap. */
  #queue: Promise<unknown> = Promise.resolve();
  /** Stays open, because a session ends with its last window. */
  #firstWindow = '';

  /** Runs a test with a WebKit of its own. */
  static async run(test: (webkit: WebKit) => Promise<void>, flags: string[] = []): Promise<void> {
    const webkit = new WebKit();
    const kill = (): void => webkit.#kill();
    process.once('exit', kill);
    try {
      await within('the start of WebKit', TIMEOUT_MS, webkit.#start(flags));
      await test(webkit);
    } finally {
      for (const log of webkit.#logs) log.end('closed');
      process.off('exit', kill);
      kill();
    }
  }

  async openTab(url: string): Promise<AnyTab> {
    const { handle } = await this.#inWindow<{ handle: string }>(
      this.#firstWindow,
      'POST',
      '/window/new',
      {
        type: 'tab',
      },
    );
    await this.#inWindow(handle, 'POST', '/url', { url });
    const log = new Log(`WebKit, tab ${this.#logs.length + 1}`);
    this.#logs.push(log);
    return {
      evaluate: async code => {
        const script = `${RECORD} return Promise.resolve().then(() => (${code})).then(
          value => ({ value }),
          error => ({ error: [error?.code, error, error?.cause, error?.stack].join(' ') }),
        ).then(outcome => JSON.stringify({ ...outcome, lines: ringLines.splice(0) }))`;
        const json = await this.#inWindow<string>(handle, 'POST', '/execute/sync', {
          script,
          args: [],
        });
        const { value, error, lines } = JSON.parse(json) as Evaluated;
        for (const line of lines) noteConsole(log, 'debug', line);
        if (error !== undefined) throw new Error(`in WebKit: ${error}`);
        return value;
      },
      close: () => this.#inWindow(handle, 'DELETE', '/window'),
    };
  }

  async #start(flags: string[]): Promise<void> {
    const display = spawn('Xvfb', ['-displayfd', '3', '-nolisten', 'tcp'], {
      stdio: ['ignore', 'ignore', 'ignore', 'pipe'],
      detached: true,
    });
    this.#children.push(display);
    const [number] = (await once(display.stdio[3] as Readable, 'data')) as [Buffer];
    const [port, home] = [await freePort(), temporaryFolder()];
    const env = {
      PATH: process.env['PATH'],
      HOME: home,
      XDG_RUNTIME_DIR: home,
      DISPLAY: `:${number.toString().trim()}`,
      // Without a GPU, compositing takes most of the processor time.
      WEBKIT_DISABLE_COMPOSITING_MODE: '1',
    };
    const options = { env, stdio: 'ignore', detached: true } as const;
    this.#children.push(spawn('WebKitWebDriver', ['--host=127.0.0.1', `--port=${port}`], options));
    this.#url = `http://127.0.0.1:${port}`;
    const isUp = (): Promise<boolean> =>
      fetch(`${this.#url}/status`).then(
        ({ ok }) => ok,
        () => false,
      );
    await untilTrue(isUp, Boolean, TIMEOUT_MS);
    const alwaysMatch = {
      timeouts: { script: TIMEOUT_MS },
      'webkitgtk:browserOptions': { args: ['--automation', ...flags] },
    };
    const { sessionId } = await this.#send<{ sessionId: string }>('POST', '/session', {
      capabilities: { alwaysMatch },
    });
    this.#url += `/session/${sessionId}`;
    this.#firstWindow = await this.#send('GET', '/window');
  }

  #kill(): void {
    for (const { pid, exitCode, signalCode } of this.#children.splice(0).reverse()) {
      // On SIGTERM, Xvfb removes its lock file.
      if (pid !== undefined && (exitCode ?? signalCode) === null) process.kill(-pid, 'SIGTERM');
    }
  }

  #inWindow<Result>(handle: string, method: string, path: string, body?: object): Promise<Result> {
    const result = this.#queue.then(async () => {
      await this.#send('POST', '/window', { handle });
      return this.#send<Result>(method, path, body);
    });
    this.#queue = Promise.allSettled([result]);
    return result;
  }

  async #send<Result>(method: string, path: string, body?: object): Promise<Result> {
    const response = await fetch(this.#url + path, {
      method,
      body: body ? JSON.stringify(body) : null,
      signal: AbortSignal.timeout(2 * TIMEOUT_MS),
    });
    const { value } = (await response.json()) as { value: Result };
    if (!response.ok) throw new Error(`${method} ${path}: ${JSON.stringify(value)}`);
    return value;
  }
}
