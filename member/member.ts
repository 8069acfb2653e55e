import { existsSync, mkdirSync, readFileSync, statSync } from 'node:fs';
import { extname, join, normalize, sep } from 'node:path';
import { chromium, type BrowserContext, type Page, type Route } from 'playwright-core';
import { build } from 'vite';
import { shortName } from '../src/elements/shared/names.ts';
import { cachedBuild } from '../test/build/cached-build.ts';
import { inBuild } from '../test/build/config.ts';
import { CHROMIUM_FLAGS, findChromium } from '../test/chromium.ts';
import { ROOT } from '../test/runner/files.ts';
import { REPORT_NAME, SECRET_NAME, type Report } from './page/report.ts';

/**
 * Where the browser takes the pages to be from, whatever is or is not served there: its stores belong to
 * this address. Browsers trust names below localhost as they do https, and look none of them up.
 */
const ORIGIN = 'http://member.localhost';

const TYPES: Readonly<Record<string, string>> = { '.html': 'text/html', '.js': 'text/javascript' };

/** Between the end of a tab, or of the browser, and the next one. */
const RESTART_MS = 1_000;
const RESTART_MS_MAX = 60_000;
/** A tab that was well for so long may be restarted at once again. */
const WELL_MS = 60_000;

/** How long tabs may take to say goodbye. */
const CLOSE_TIMEOUT_MS = 5_000;

export interface MemberOptions {
  readonly network: string;
  /** Of a closed network. */
  readonly secret?: string;
  readonly tabCount: number;
  readonly signaling: string;
  /** The folder of the browser's profile, with the replicas in it. */
  readonly data: string;
  /** Replicas of each item, if it founds the network. */
  readonly degree?: number;
  /** Takes a line for whoever reads along. */
  readonly report: (line: string) => void;
}

/**
 * Headless tabs that keep replicas of a network until they are told to end. One that crashes, or whose
 * peer has ended, is opened again, and so is the browser.
 */
export class Member {
  readonly #options: MemberOptions;
  readonly #address: string;
  readonly #executablePath: string;
  readonly #pages: string;
  /** By the number of the tab. */
  readonly #tabs = new Map<number, Page>();
  readonly #restartMs = new Map<number, number>();
  readonly #wake = new AbortController();
  #context: BrowserContext | null = null;

  private constructor(options: MemberOptions, executablePath: string, pages: string) {
    this.#options = options;
    this.#executablePath = executablePath;
    this.#pages = pages;
    const { network, signaling, degree } = options;
    const query = new URLSearchParams({ network, signaling });
    if (degree !== undefined) query.set('degree', String(degree));
    this.#address = `${ORIGIN}/member/page/index.html?${query}`;
  }

  /** Resolves when all tabs are open; they join, and go on trying, by themselves. */
  static async start(options: MemberOptions): Promise<Member> {
    prepareFolder(options.data);
    const [executablePath, pages] = await Promise.all([
      findChromium({ report: options.report }),
      builtMemberPage(),
    ]);
    const member = new Member(options, executablePath, pages);
    await member.#launch();
    return member;
  }

  /** Its tabs now, for tests. */
  get tabs(): readonly Page[] {
    return [...this.#tabs.values()];
  }

  /** Has the tabs say goodbye, and ends the browser. The folder keeps what they held. */
  async stop(): Promise<void> {
    this.#wake.abort();
    const closed = this.tabs.map(async page => {
      const closing = new Promise(resolve => page.once('close', resolve));
      await page.close({ runBeforeUnload: true });
      await closing;
    });
    const late = new Promise(resolve => setTimeout(resolve, CLOSE_TIMEOUT_MS).unref());
    await Promise.race([Promise.allSettled(closed), late]);
    await this.#context?.close();
  }

  get #isEnding(): boolean {
    return this.#wake.signal.aborted;
  }

  async #launch(): Promise<void> {
    const context = await this.#openBrowser();
    this.#context = context;
    // For the browser a page that came from no server is from far away: the signaling server may be near.
    await context.grantPermissions(['local-network-access'], { origin: ORIGIN });
    await context.route(`${ORIGIN}/**`, route => this.#serve(route));
    await context.exposeBinding(REPORT_NAME, ({ page }, report: Report) =>
      this.#onReport(page, report),
    );
    const { secret } = this.#options;
    if (secret !== undefined) {
      await context.addInitScript(`window.${SECRET_NAME} = ${JSON.stringify(secret)};`);
    }
    context.on('close', () => void this.#onBrowserGone());
    const [blank] = context.pages(); // A profile opens with a tab.
    const numbers = Array.from({ length: this.#options.tabCount }, (_, i) => i + 1);
    await Promise.all(numbers.map(number => this.#open(number)));
    await blank?.close();
  }

  async #openBrowser(): Promise<BrowserContext> {
    const isRoot = process.getuid?.() === 0;
    const { data } = this.#options;
    try {
      return await chromium.launchPersistentContext(data, {
        executablePath: this.#executablePath,
        args: [...CHROMIUM_FLAGS],
        chromiumSandbox: !isRoot, // It refuses to start as root.
        // This command ends it, after the tabs have said goodbye.
        handleSIGINT: false,
        handleSIGTERM: false,
        handleSIGHUP: false,
      });
    } catch (error) {
      const text = error instanceof Error ? error.message : String(error);
      if (!/ProcessSingleton|existing browser session|profile is already in use/i.test(text)) {
        throw error;
      }
      throw new Error(`${data} is in use by another member: name another folder with --data.`, {
        cause: error,
      });
    }
  }

  /** Answers in place of a server. */
  async #serve(route: Route): Promise<void> {
    const path = join(this.#pages, normalize(new URL(route.request().url()).pathname));
    const isThere = path.startsWith(this.#pages + sep) && existsSync(path);
    if (!isThere || !statSync(path).isFile()) return route.fulfill({ status: 404 });
    const contentType = TYPES[extname(path)] ?? 'application/octet-stream';
    return route.fulfill({ contentType, body: readFileSync(path) });
  }

  async #open(number: number): Promise<void> {
    const context = this.#context;
    if (!context || this.#isEnding) return;
    const page = await context.newPage();
    this.#tabs.set(number, page);
    const openedMs = performance.now();
    const again = (why: string): void => {
      if (this.#tabs.get(number) !== page || this.#isEnding) return;
      this.#tabs.delete(number);
      if (performance.now() - openedMs > WELL_MS) this.#restartMs.delete(number);
      void this.#reopen(number, page, why);
    };
    page.on('crash', () => again('has crashed'));
    page.on('close', () => again('was closed'));
    await page.goto(this.#address);
  }

  /** Less and less often, if it does not last. */
  async #reopen(number: number, former: Page, why: string): Promise<void> {
    const waitMs = this.#restartMs.get(number) ?? RESTART_MS;
    this.#restartMs.set(number, Math.min(2 * waitMs, RESTART_MS_MAX));
    this.#say(number, `${why}; it is opened again in ${waitMs / 1_000} s`);
    const context = this.#context;
    await former.close().catch(() => {}); // A crashed one need not answer.
    await this.#pause(waitMs);
    if (context !== this.#context) return; // All tabs are opened with the next browser.
    try {
      await this.#open(number);
    } catch (error) {
      if (context === this.#context && !this.#isEnding) this.#say(number, String(error));
    }
  }

  async #onBrowserGone(): Promise<void> {
    this.#context = null;
    this.#tabs.clear();
    for (let waitMs = RESTART_MS; !this.#isEnding; waitMs = Math.min(2 * waitMs, RESTART_MS_MAX)) {
      this.#options.report(`the browser has ended; it is started again in ${waitMs / 1_000} s`);
      await this.#pause(waitMs);
      if (this.#isEnding) return;
      try {
        return await this.#launch();
      } catch (error) {
        this.#options.report(error instanceof Error ? error.message : String(error));
      }
    }
  }

  /** Ends early when the member does. */
  #pause(waitMs: number): Promise<void> {
    return new Promise(resolve => {
      const timer = setTimeout(resolve, waitMs);
      const end = (): void => {
        clearTimeout(timer);
        resolve();
      };
      this.#wake.signal.addEventListener('abort', end, { once: true });
    });
  }

  #onReport(page: Page, report: Report): void {
    const number = [...this.#tabs].find(([, each]) => each === page)?.[0];
    if (number === undefined || this.#isEnding) return;
    switch (report.type) {
      case 'status':
        return this.#say(number, `${STATUS_TEXTS[report.status]} (${shortName(report.id)})`);
      case 'problem':
        return this.#say(number, report.text);
      case 'failed':
        return this.#say(number, `could not join, and tries again: ${report.text}`);
      case 'ended':
        this.#tabs.delete(number);
        return void this.#reopen(number, page, `has ended: ${report.text}`);
    }
  }

  #say(number: number, text: string): void {
    this.#options.report(`tab ${number}: ${text}`);
  }
}

const STATUS_TEXTS: Readonly<Record<string, string>> = {
  joining: 'is joining',
  alone: 'is on the ring, alone',
  joined: 'is on the ring, with others',
  isolated: 'has lost all others, and looks for them',
  paused: 'is paused',
};

function prepareFolder(data: string): void {
  try {
    mkdirSync(data, { recursive: true });
  } catch (cause) {
    const why = cause instanceof Error ? cause.message : String(cause);
    throw new Error(`No data can be kept in ${data}: ${why}`, { cause });
  }
}

function builtMemberPage(): Promise<string> {
  const input = join(ROOT, 'member/page/index.html');
  return cachedBuild({
    name: 'member',
    sources: ['member'],
    build: async outDir => {
      await build(inBuild(outDir, { build: { rolldownOptions: { input } } }));
    },
  });
}
