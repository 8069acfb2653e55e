import { spawn, type ChildProcess } from 'node:child_process';
import { EventEmitter, on, once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { WebSocket } from 'ws';
import { skipWithout } from '../../../scripts/lab/programs.ts';
import { newProfile, removeProfile } from '../../../scripts/lab/browser.ts';
import { Log } from '../../../scripts/lab/log.ts';
import { noteConsole, recordRings } from '../../../scripts/lab/ring-events.ts';
import { findFirefox } from '../../support/firefox.ts';
import { within } from '../../../scripts/lab/processes.ts';

const TIMEOUT_MS = 60_000;

/** The options of a test that needs Firefox. On each test, so that the runner names and counts what it skips. */
export const WITH_FIREFOX = {
  skip: findFirefox() ? false : skipWithout('Firefox (see FIREFOX_PATH)'),
};

const OFF = [
  'remote.prefs.recommended', // With these, tabs would not behave as a user's do.
  'media.peerconnection.ice.obfuscate_host_addresses', // Network namespaces have no mDNS.
  // Background traffic.
  'app.normandy.enabled',
  'browser.newtabpage.enabled',
  'browser.newtab.preload',
  'browser.region.update.enabled',
  'browser.safebrowsing.malware.enabled',
  'browser.safebrowsing.phishing.enabled',
  'datareporting.healthreport.uploadEnabled',
  'datareporting.policy.dataSubmissionEnabled',
  'dom.push.connection.enabled',
  'extensions.update.enabled',
  'media.gmp-manager.updateEnabled',
  'network.captive-portal-service.enabled',
  'network.connectivity-service.enabled',
  // Dialogs of a new profile.
  'browser.aboutwelcome.enabled',
  'browser.preonboarding.enabled',
  'browser.shell.checkDefaultBrowser',
  // A profile that is used again after a kill starts without its former tabs.
  'browser.sessionstore.resume_from_crash',
];

const PREFERENCES = {
  'media.autoplay.default': 0, // Sound may start without a click.
  'toolkit.startup.max_resumed_crashes': -1, // No safe mode after several kills.
  ...Object.fromEntries(OFF.map(name => [name, false])),
  // Whatever else Firefox looks for, it finds only this machine.
  'network.dns.forceResolve': '127.0.0.1',
  'network.trr.mode': 5,
  'network.proxy.type': 0,
};

type Answer = { id?: number; error?: string; message?: string; result?: unknown };
type Notice = { method?: string; params?: unknown };
type Logged = { source: { context?: string }; level: string; text: string };
type Evaluated = { result?: { value: string }; exceptionDetails?: { text: string } };

/** What the tests need of a tab, in either browser. */
export interface AnyTab {
  /** Evaluates an expression, and awaits its result. */
  evaluate(expression: string): Promise<unknown>;
  /** Closes the tab as a user does. */
  close(): Promise<void>;
}

interface FirefoxOptions {
  /** The profile folder; by default a new one. */
  readonly profile?: string;
  /** Starts a process group, so that one signal reaches all processes of the browser. */
  readonly detached?: boolean;
}

/** An installed Firefox, driven over WebDriver BiDi; Playwright needs a patched build. */
export class Firefox {
  /** Emits the events that `session.subscribe` has asked for, by their method. */
  readonly events = new EventEmitter();
  readonly #child: ChildProcess;
  readonly #ended: Promise<unknown>;
  readonly #profile: string;
  readonly #waiting = new Map<number | undefined, (answer: Answer) => void>();
  /** By the browsing context of each tab of `openTab`. */
  readonly #logs = new Map<string | undefined, Log>();
  #socket: WebSocket | undefined;
  #lastId = 0;

  private constructor(
    executable: string,
    { profile = newProfile(), detached = false }: FirefoxOptions,
  ) {
    this.#profile = profile;
    const lines = Object.entries(PREFERENCES).map(
      ([name, value]) => `user_pref("${name}", ${JSON.stringify(value)});\n`,
    );
    writeFileSync(join(profile, 'user.js'), lines.join(''));
    const flags = ['--headless', '--no-remote', '--remote-debugging-port=0', '--profile', profile];
    this.#child = spawn(executable, [...flags, 'about:blank'], {
      env: { ...process.env, HOME: profile, MOZ_CRASHREPORTER_DISABLE: '1' },
      stdio: ['ignore', 'ignore', 'pipe'],
      detached,
    });
    this.events.on('log.entryAdded', ({ source, level, text }: Logged) => {
      const log = this.#logs.get(source.context);
      if (log) noteConsole(log, level, text);
    });
    this.#ended = once(this.#child, 'close');
    const kill = (): void => void this.#child.kill('SIGKILL');
    process.once('exit', kill);
    this.#child.once('exit', () => process.off('exit', kill));
  }

  get child(): ChildProcess {
    return this.#child;
  }

  static async launch(executable = findFirefox()!, options: FirefoxOptions = {}): Promise<Firefox> {
    const firefox = new Firefox(executable, options);
    try {
      await within('the start of Firefox', TIMEOUT_MS, firefox.#connect());
      return firefox;
    } catch (error) {
      await firefox.close();
      throw error;
    }
  }

  /** Runs a test with a Firefox of its own. */
  static async run(test: (firefox: Firefox) => Promise<void>): Promise<void> {
    const firefox = await Firefox.launch();
    try {
      await test(firefox);
    } finally {
      await firefox.close();
    }
  }

  async openTab(url: string): Promise<AnyTab> {
    const { context } = await this.send<{ context: string }>('browsingContext.create', {
      type: 'tab',
    });
    const contexts = [context];
    this.#logs.set(context, new Log(`Firefox, tab ${this.#logs.size + 1}`));
    await this.send('session.subscribe', { events: ['log.entryAdded'], contexts });
    await this.send('script.addPreloadScript', {
      functionDeclaration: `() => ${recordRings()}`,
      contexts,
    });
    await this.send('browsingContext.navigate', { context, url, wait: 'complete' });
    return {
      evaluate: async code => {
        const expression = `Promise.resolve(${code}).then(value => JSON.stringify({ value }))`;
        const params = { expression, target: { context }, awaitPromise: true };
        const { result, exceptionDetails } = await this.send<Evaluated>(
          'script.evaluate',
          params,
          `in Firefox: ${code.slice(0, 200)}`,
        );
        if (!result) throw new Error(`in Firefox: ${exceptionDetails?.text}`);
        return (JSON.parse(result.value) as { value?: unknown }).value;
      },
      close: () => this.send('browsingContext.close', { context, promptUnload: true }),
    };
  }

  /** Kills the browser, whose other processes follow, and removes its profile. */
  async close(): Promise<void> {
    for (const log of this.#logs.values()) log.end('closed');
    this.#socket?.terminate();
    this.#child.kill('SIGKILL');
    await within('the end of Firefox', TIMEOUT_MS, this.#ended);
    removeProfile(this.#profile);
  }

  async #connect(): Promise<void> {
    const socket = new WebSocket(`${await this.#address()}/session`);
    this.#socket = socket;
    socket.on('message', (data: Buffer) => {
      const answer = JSON.parse(data.toString()) as Answer & Notice;
      if (answer.method !== undefined) this.events.emit(answer.method, answer.params);
      this.#waiting.get(answer.id)?.(answer);
      this.#waiting.delete(answer.id);
    });
    socket.on('close', () => {
      for (const answer of this.#waiting.values()) {
        answer({ error: 'closed', message: 'the browser has ended' });
      }
    });
    await once(socket, 'open');
    await this.send('session.new', { capabilities: {} });
  }

  async #address(): Promise<string> {
    const lines = on(createInterface({ input: this.#child.stderr! }), 'line', { close: ['close'] });
    let said = '';
    for await (const [line] of lines as AsyncIterable<[string]>) {
      const address = /ws:\/\/\S+/.exec(line)?.[0];
      if (address !== undefined) return address;
      said += `\n${line}`;
    }
    throw new Error(`Firefox does not start:${said}`);
  }

  /** Sends a command of WebDriver BiDi. */
  async send<Result>(method: string, params: object, what = method): Promise<Result> {
    const id = ++this.#lastId;
    const answer = new Promise<Answer>(resolve => this.#waiting.set(id, resolve));
    this.#socket!.send(JSON.stringify({ id, method, params }));
    const { error, message, result } = await within(what, TIMEOUT_MS, answer);
    if (error !== undefined) throw new Error(`${method}: ${error}: ${message}`);
    return result as Result;
  }
}
