import { BrowserNetwork, type TestNetwork } from '../../src/testing/network.ts';
import { TemporaryVaults } from '../../src/testing/signaling-process.ts';
import { startSignalingProcess, type SignalingProcess } from '../signaling-process.ts';
import { removeProfile, TabBrowser, type BrowserOptions } from './browser.ts';
import { explained, Log } from './log.ts';
import { serveFolder, type WebServer } from './web-server.ts';

export { TabBrowser, type BrowserOptions } from './browser.ts';
export { Tab } from './tab.ts';
export { waitFor, type WaitOptions } from './wait-for.ts';

export interface LabOptions {
  /** The folder whose files are served to tabs. */
  readonly folder: string;
  /** Documents by path, beside the files of `folder`. */
  readonly pages?: Readonly<Record<string, string>>;
  /** Sent with every answer of the web server. */
  readonly headers?: Readonly<Record<string, string>>;
  /** Start a signaling server. With an array: with these options of its command. */
  readonly signaling?: boolean | readonly string[];
  /** A build of the signaling server; by default it runs from its sources. */
  readonly signalingScript?: string;
  /** Address of all servers: this machine alone by default. */
  readonly host?: string;
  /** Whether uncaught errors in pages fail the test; they do by default. */
  readonly ignorePageErrors?: boolean;
  /** The defaults of its browsers. */
  readonly browserDefaults?: BrowserOptions;
}

/** The servers and browsers of a test or benchmark with real tabs. `close` ends all of them. */
export class Lab {
  /** Where pages are: `http://127.0.0.1:PORT/`. */
  readonly url: string;
  readonly browsers: TabBrowser[] = [];
  readonly #options: LabOptions;
  readonly #host: string;
  readonly #server: WebServer;
  readonly #profiles = new Set<string>();
  readonly #networks: TestNetwork[] = [];
  readonly #vaults = new TemporaryVaults();
  readonly #serverLogs: Log[] = [];
  #launchCount = 0;
  #signaling: SignalingProcess | undefined;
  #signalingPort = 0;

  private constructor(options: LabOptions, host: string, server: WebServer) {
    this.#options = options;
    this.#host = host;
    this.#server = server;
    this.url = server.url;
  }

  /** Starts the servers. The caller must call `close` in any case, as `withLab` does. */
  static async start(options: LabOptions): Promise<Lab> {
    const { folder, pages, headers, signaling = false, host = '127.0.0.1' } = options;
    const served = { ...(pages && { pages }), ...(headers && { headers }) };
    const server = await serveFolder(folder, host, served);
    const lab = new Lab(options, host, server);
    try {
      if (signaling !== false) await lab.startSignaling();
      return lab;
    } catch (error) {
      await lab.close();
      throw error;
    }
  }

  /** The signaling server that is running. */
  get signaling(): SignalingProcess {
    if (this.#signaling === undefined) throw new Error('this lab has no signaling server running');
    return this.#signaling;
  }

  /** The folder with the signaling server's vaults. It survives restarts, and `close` removes it. */
  get vaultsFolder(): string {
    return this.#vaults.path;
  }

  /** Starts the signaling server, again at the same port if there was one before. */
  async startSignaling(): Promise<SignalingProcess> {
    const { signaling } = this.#options;
    const log = new Log('the signaling server');
    this.#serverLogs.push(log);
    this.#signaling = await startSignalingProcess({
      log,
      port: this.#signalingPort,
      host: this.#host,
      args: [...this.#vaults.args, ...(typeof signaling === 'object' ? signaling : [])],
      script: this.#options.signalingScript,
    });
    this.#signalingPort = this.#signaling.port;
    return this.#signaling;
  }

  /** Ends the signaling server: politely, or by SIGKILL, which nothing in it notices. */
  async stopSignaling(signal: 'SIGTERM' | 'SIGKILL' = 'SIGKILL'): Promise<void> {
    await this.#signaling?.stop(signal);
    this.#signaling = undefined;
  }

  /** Starts a Chromium. Profile folders are removed at the end, those handed in too. */
  async launch(options: BrowserOptions = {}): Promise<TabBrowser> {
    const prefix = ++this.#launchCount > 1 ? `browser ${this.#launchCount}, ` : '';
    const defaults = { ...this.#options.browserDefaults, prefix };
    const browser = await TabBrowser.launch(this.url, { ...defaults, ...options });
    this.browsers.push(browser);
    if (browser.profile !== undefined) this.#profiles.add(browser.profile);
    return browser;
  }

  /**
   * The network of `tabring/testing` on the lab's signaling server, in a new browser. Its people open paths of the lab,
   * and their pages are among that browser's `tabs`.
   */
  async network(options: BrowserOptions = {}): Promise<TestNetwork> {
    const tabs = await this.launch(options);
    const network = new BrowserNetwork({
      browser: { newContext: given => tabs.watchedContext({ baseURL: this.url, ...given }) },
      signaling: this.signaling.url,
    });
    this.#networks.push(network);
    return network;
  }

  /** Takes what the tabs and the signaling server have said, for the message of a failure. */
  said(): string {
    const tabs = this.browsers.flatMap(browser => browser.tabs);
    return Log.take([...tabs.map(tab => tab.log), ...this.#serverLogs]);
  }

  /** Ends everything that was started. Rejects if errors in pages went unnoticed. */
  async close(): Promise<void> {
    await Promise.all(this.browsers.map(browser => browser.close()));
    await Promise.all(this.#networks.map(network => network.close()));
    await this.stopSignaling('SIGTERM');
    await this.#vaults.remove();
    await this.#server.close();
    for (const profile of this.#profiles) removeProfile(profile);
    const errors = this.browsers.flatMap(({ tabs }) => tabs).flatMap(tab => tab.errors);
    if (errors.length > 0 && this.#options.ignorePageErrors !== true) {
      throw new Error(`errors in pages:\n${errors.join('\n')}`);
    }
  }
}

/** Runs a test in a lab of its own; on failure the error says what its tabs and its server had said. */
export async function withLab<T>(options: LabOptions, test: (lab: Lab) => Promise<T>): Promise<T> {
  const lab = await Lab.start(options);
  let result: T;
  try {
    result = await test(lab);
  } catch (error) {
    const said = lab.said();
    // The first failure is the one to see; what closing adds to it is most likely its echo.
    await lab.close().catch(() => {});
    throw explained(error, said);
  }
  await lab.close();
  return result;
}
