import type { CDPSession, Page } from 'playwright-core';
import { crashPage } from '../../src/testing/crash-page.ts';
import { explained, Log } from './log.ts';
import { untilEnded, within } from './processes.ts';
import { noteConsole } from './ring-events.ts';
import { waitFor, type WaitOptions } from './wait-for.ts';

const CRASH_TIMEOUT_MS = 10_000;
/** Longer than anything is meant to take: a promise that nobody keeps is to fail its own test. */
const EVALUATE_TIMEOUT_MS = 4 * 60_000;

/** One page, under a name for messages, with what it printed and what went wrong in it. */
export class Tab {
  readonly page: Page;
  readonly name: string;
  /** The events of its rings, console lines, uncaught errors and unhandled rejections. */
  readonly log: Log;
  /** Uncaught errors and unhandled rejections: `Lab.close` fails if there is any. */
  readonly errors: string[] = [];
  readonly #rendererPids: () => Promise<number[]>;
  #hasCrashed = false;

  constructor(page: Page, name: string, rendererPids: () => Promise<number[]>) {
    this.page = page;
    this.name = name;
    this.#rendererPids = rendererPids;
    this.log = new Log(name);
    page.on('console', message => noteConsole(this.log, message.type(), message.text()));
    page.on('domcontentloaded', () => this.log.note(`loaded ${page.url()}`));
    page.on('close', () => this.log.end(this.#hasCrashed ? 'crashed' : 'closed'));
    page.on('pageerror', error => {
      const text = error.stack || error.message; // A failed `import()` has an empty stack.
      this.errors.push(`${name}: ${text}`);
      this.log.note(`uncaught: ${text}`);
    });
    page.on('crash', () => (this.#hasCrashed = true));
  }

  get hasCrashed(): boolean {
    return this.#hasCrashed;
  }

  /** Runs a function in the page, and waits for what it promises. It sees nothing of the test but its argument. */
  evaluate<R, A>(run: (arg: A) => R | Promise<R>, arg: A): Promise<R>;
  evaluate<R>(run: () => R | Promise<R>): Promise<R>;
  evaluate<R, A>(run: (arg: A) => R | Promise<R>, arg?: A): Promise<R> {
    // Playwright's own type unwraps handles, which a plain argument has none of.
    const result = this.page.evaluate(run as (arg: unknown) => R | Promise<R>, arg as unknown);
    return within(`${this.name}: ${run.toString().slice(0, 200)}`, EVALUATE_TIMEOUT_MS, result);
  }

  /** Waits until the condition is met in the page: see `waitFor`. */
  waitFor<R, A = undefined, S = unknown>(
    condition: (arg: A) => R | Promise<R>,
    options: WaitOptions<A, S> = {},
  ) {
    return waitFor(this.page, condition, options).catch((error: unknown) => {
      throw explained(error, `in ${this.name}`);
    });
  }

  /**
   * Ends the renderer process of this tab, as a crash or the system's memory killer does: no event
   * reaches the page. Resolves when the process is gone, with the time of the crash (`performance.now()`).
   */
  async kill(): Promise<number> {
    const before = await this.#rendererPids();
    await crashPage(this.page, this.name);
    const crashedMs = performance.now();
    const after = new Set(await this.#rendererPids());
    const ended = before.filter(pid => !after.has(pid));
    const left = await untilEnded(ended, CRASH_TIMEOUT_MS);
    if (ended.length === 0 || left.length > 0) {
      throw new Error(`${this.name}: its renderer process did not end`);
    }
    await this.page.close();
    return crashedMs;
  }

  /** Closes the tab the way a user does: the page hears `pagehide`, and may say goodbye. */
  async close(): Promise<void> {
    if (this.page.isClosed()) return;
    const closed = new Promise(resolve => this.page.once('close', resolve));
    await this.page.close({ runBeforeUnload: true });
    await within(`${this.name}: its closing`, CRASH_TIMEOUT_MS, closed);
  }

  /**
   * Stops all tasks of the page, as phones do to pages in the background; it hears `freeze`. Only
   * in a browser launched for `lifecycle`, and only while another tab is in front.
   */
  async freeze(): Promise<void> {
    await (await this.#session()).send('Page.setWebLifecycleState', { state: 'frozen' });
  }

  /** Ends a freeze; the page hears `resume`. */
  async resume(): Promise<void> {
    await (await this.#session()).send('Page.setWebLifecycleState', { state: 'active' });
  }

  #sessionPromise: Promise<CDPSession> | undefined;

  #session(): Promise<CDPSession> {
    this.#sessionPromise ??= this.page.context().newCDPSession(this.page);
    return this.#sessionPromise;
  }
}
