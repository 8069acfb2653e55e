import { spawn, type ChildProcess } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { settlesWithin } from './bounded.ts';
import { BROWSER_SESSION, DevTools } from './devtools.ts';
import { showAlive } from './profile-lock.ts';
import { hasSqlite } from './store/layout.ts';

const FLAGS = [
  '--headless',
  '--remote-debugging-pipe',
  '--no-startup-window',
  '--no-first-run',
  '--no-default-browser-check',
  '--disable-gpu',
  '--disable-dev-shm-usage', // Containers have little shared memory.
  // A server has no keyring, and asking for one blocks.
  '--password-store=basic',
  '--use-mock-keychain',
  // All tabs work at full speed, although only one is in front.
  '--disable-background-timer-throttling',
  '--disable-backgrounding-occluded-windows',
  '--disable-renderer-backgrounding',
  // The browser contacts no third party.
  '--disable-background-networking',
  '--disable-breakpad',
  '--disable-component-update',
  '--disable-component-extensions-with-background-pages',
  '--disable-default-apps',
  '--disable-extensions',
  '--disable-quic',
  '--disable-sync',
];

const DISABLED_FEATURES = [
  'WebRtcHideLocalIpsWithMdns', // A server's address is no secret, and its network may lack mDNS.
  'HttpsUpgrades',
  'HttpsFirstBalancedModeAutoEnable',
  'MediaRouter',
  'OptimizationHints',
  'NetworkTimeServiceQuerying',
  'AimEnabled',
  'PreconnectToSearch',
  'Translate',
  'WebUIOmniboxPopup',
  'WebUIOmniboxAimPopup',
];

/** IndexedDB stays in LevelDB, whose files `StoreGuard` can verify, unless a profile has left it already. */
const SQLITE_FEATURES = ['IdbSqliteBackingStore', 'IdbSqliteOnDiskRollout'];

/**
 * A page needs permission to reach a signaling server on this machine or its local network; the name depends on the
 * browser's version. Persistent storage is never evicted.
 */
const PERMISSIONS = [
  'local-network-access',
  'local-network',
  'loopback-network',
  'persistent-storage',
];

/** Variables of this command that the browser has no use for. */
const SECRETS = new Set(['TABRING_SECRET', 'TURN_SECRET', 'TURN_CREDENTIAL']);

const CLOSE_TIMEOUT_MS = 5_000;

/** Chromium's exit code when another process has the profile. */
const PROFILE_IN_USE = 21;
/** How much of the end of its output is kept, to explain a failed start. */
const OUTPUT_CHARS_MAX = 2_000;

export interface BrowserOptions {
  readonly executable: string;
  /** The profile folder. */
  readonly data: string;
  /** Further command-line flags. */
  readonly flags: readonly string[];
  /** The origin of the page. */
  readonly origin: string;
}

/** One headless Chromium process. */
export class Browser {
  readonly devTools: DevTools;
  /** Resolves to the exit code when the process has ended; null if a signal ended it. */
  readonly ended: Promise<number | null>;
  readonly #child: ChildProcess;
  #output = '';

  private constructor({ executable, data, flags }: BrowserOptions) {
    const sandbox = process.getuid?.() === 0 ? ['--no-sandbox'] : []; // It refuses to start as root.
    const variables = Object.entries(process.env).filter(([name]) => !SECRETS.has(name));
    const disabled = [...DISABLED_FEATURES, ...(hasSqlite(data) ? [] : SQLITE_FEATURES)];
    const own = [`--disable-features=${disabled.join()}`, `--user-data-dir=${data}`];
    const child = spawn(executable, [...FLAGS, ...sandbox, ...own, ...flags], {
      env: Object.fromEntries(variables),
      stdio: ['ignore', 'ignore', 'pipe', 'pipe', 'pipe'],
      // Ctrl+C signals the whole process group, but the browser must run until its tabs have left.
      detached: process.platform !== 'win32',
    });
    this.#child = child;
    const note = (text: unknown): void => {
      this.#output = (this.#output + String(text)).slice(-OUTPUT_CHARS_MAX);
    };
    child.stderr?.on('data', note);
    this.ended = new Promise(resolve => {
      child.once('exit', resolve).on('error', error => {
        note(error.message);
        resolve(null);
      });
    });
    void this.ended.then(() => this.#kill()); // A helper process that hangs outlives the browser.
    this.devTools = new DevTools(child.stdio[4] as Readable, child.stdio[3] as Writable);
  }

  /** Rejects with an `Error` that says why the browser does not start. */
  static async launch(options: BrowserOptions): Promise<Browser> {
    const browser = new Browser(options);
    const isAnswered = await browser.#send('Browser.getVersion').then(
      () => true,
      () => false, // Explained below, by the browser's output.
    );
    if (!isAnswered) {
      await browser.close();
      throw browser.#explain(await browser.ended, options);
    }
    void browser.ended.then(showAlive(options.data));
    const { origin } = options;
    const grant = (name: string): Promise<unknown> =>
      browser.#send('Browser.setPermission', { origin, permission: { name }, setting: 'granted' });
    await Promise.allSettled(PERMISSIONS.map(grant)); // Each version refuses the names that it lacks.
    return browser;
  }

  async majorVersion(): Promise<number> {
    const { product } = (await this.#send('Browser.getVersion')) as { product: string };
    return Number(/\/(\d+)/.exec(product)?.[1] ?? 0);
  }

  /** Ends the browser in order, so that it writes its files; kills it if that takes too long. */
  async close(): Promise<void> {
    this.#send('Browser.close').catch(() => {}); // It may exit before it answers.
    if (!(await settlesWithin(CLOSE_TIMEOUT_MS, this.ended))) this.#kill();
    await this.ended;
  }

  /** Kills the browser's whole process group. */
  #kill(): void {
    const { pid } = this.#child;
    if (pid === undefined || process.platform === 'win32') return void this.#child.kill('SIGKILL');
    try {
      process.kill(-pid, 'SIGKILL');
    } catch {
      // All its processes have ended.
    }
  }

  #send(method: string, params?: object): Promise<unknown> {
    return this.devTools.send(BROWSER_SESSION, method, params);
  }

  #explain(code: number | null, { data, executable }: BrowserOptions): Error {
    const output = this.#output.trim();
    if (/on another computer/.test(output)) {
      return new Error(
        `${data} is in use by another member, on another host or in another container.`,
      );
    }
    if (code === PROFILE_IN_USE || /ProcessSingleton|existing browser session/i.test(output)) {
      return new Error(`${data} is in use by another member: choose another folder with --data.`);
    }
    const advice = /sandbox|namespace/i.test(output)
      ? '\nIf this system has no sandbox for it, as in many containers, pass --browser-flag=--no-sandbox.'
      : '';
    return new Error(`${executable} failed to start (exit code ${code}):\n${output}${advice}`);
  }
}
