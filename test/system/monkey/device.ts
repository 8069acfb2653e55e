import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { newProfile, removeProfile } from '../../../scripts/lab/browser.ts';
import { within } from '../../../scripts/lab/processes.ts';
import type { BrowserDriver, Launch, TabDriver } from './drivers.ts';
import type { Journal } from './journal.ts';

const PROGRESS_MS = 30_000;
const POLL_MS = 100;

/** Milliseconds, or a function for a limit that can grow during the wait. */
export type Limit = number | (() => number);

/** Repeats an attempt until it succeeds. At the deadline for progress, it rejects with the last error. */
export async function eventually<T>(
  what: string,
  attempt: () => Promise<T>,
  limit: Limit = PROGRESS_MS,
): Promise<T> {
  const startMs = performance.now();
  const limitMs = (): number => (typeof limit === 'number' ? limit : limit());
  const leftMs = (): number => startMs + limitMs() - performance.now();

  let last: unknown = 'no answer';
  while (leftMs() > 0) {
    try {
      return await within(what, leftMs(), attempt());
    } catch (error) {
      if (leftMs() > POLL_MS) last = error;
      await sleep(POLL_MS);
    }
  }
  throw new Error(`${what}: not within ${limitMs() / 1_000} s (${String(last)})`);
}

export class MonkeyTab {
  readonly name: string;
  readonly driver: TabDriver;

  constructor(name: string, driver: TabDriver) {
    this.name = name;
    this.driver = driver;
  }

  async evaluate<T>(code: string): Promise<T> {
    const text = await this.driver.evaluate(
      `(async () => JSON.stringify({ value: await (${code}) }))()`,
    );
    return (JSON.parse(text) as { value: T }).value;
  }

  until(condition: string): Promise<void> {
    return eventually(`${this.name}: ${condition}`, async () => {
      if (!(await this.evaluate(`Boolean(${condition})`))) throw new Error('it is false');
    });
  }

  /** Clicks a link within the document. */
  async route(id: string): Promise<void> {
    await this.evaluate(`${await this.#link(id)}.click()`);
  }

  /** Clicks a link to another document. */
  async follow(id: string): Promise<void> {
    await this.navigate(`${await this.#link(id)}.click()`);
  }

  /** Runs code that leaves the document. Waits until the next one is shown, but not until it has joined. */
  async navigate(code: string): Promise<void> {
    await this.evaluate(`window.isShown = false, setTimeout(() => ${code})`);
    await this.until('window.isShown');
  }

  async #link(id: string): Promise<string> {
    const link = `document.getElementById('${id}')`;
    await this.until(link);
    return link;
  }
}

interface DeviceOptions {
  readonly launch: Launch;
  readonly url: string;
  readonly journal: Journal;
}

/** A profile on disk, and the browser that runs on it. */
export class Device {
  readonly name: string;
  tabs: MonkeyTab[] = [];
  readonly #options: DeviceOptions;
  readonly #profile = newProfile();
  #browser: BrowserDriver | undefined;
  #openedCount = 0;

  /** A stopped browser would not notice the end of this process. */
  readonly #onExit = (): void => {
    this.signal('SIGKILL');
    removeProfile(this.#profile);
  };

  constructor(name: string, options: DeviceOptions) {
    this.name = name;
    this.#options = options;
    process.once('exit', this.#onExit);
  }

  async start(): Promise<void> {
    this.#browser = await this.#options.launch(this.#profile);
  }

  async open(path = 'one'): Promise<MonkeyTab> {
    const { url, journal } = this.#options;
    const name = `${this.name}.${++this.#openedCount}`;
    journal.note(`${name} opens`);
    const tab = new MonkeyTab(name, await this.#browser!.open(url + path, journal.listenTo(name)));
    this.tabs.push(tab);
    await tab.until('window.isShown');
    return tab;
  }

  async end(tab: MonkeyTab, how: 'close' | 'crash'): Promise<void> {
    await within(`${tab.name}: ${how}`, PROGRESS_MS, tab.driver[how]!());
    this.tabs = this.tabs.filter(other => other !== tab);
  }

  /** Signals all processes of the browser. Returns whether it was running. */
  signal(signal: NodeJS.Signals): boolean {
    const child = this.#browser?.child;
    return (
      child?.exitCode === null && child.signalCode === null && process.kill(-child.pid!, signal)
    );
  }

  async kill(): Promise<void> {
    this.tabs = [];
    if (this.signal('SIGKILL')) await once(this.#browser!.child, 'exit');
  }

  async remove(): Promise<void> {
    await this.kill();
    removeProfile(this.#profile);
    process.off('exit', this.#onExit);
  }
}
