import { setMaxListeners } from 'node:events';
import { messageOf } from '../src/core/kernel/errors.ts';
import { peerName } from '../src/elements/shared/names.ts';
import { BackOff } from './back-off.ts';
import { pause } from './bounded.ts';
import { BrowserTab } from './browser-tab.ts';
import { Browser } from './browser.ts';
import type { ClientServer } from './clients/server.ts';
import type { DataFolder } from './data-folder.ts';
import { NoAnswer } from './devtools.ts';
import type { Health } from './page/health.ts';
import { CONTROL_NAME, type Control, type Report } from './page/report.ts';
import { clearStaleLock } from './profile-lock.ts';
import type { Site } from './site.ts';
import type { Problem } from './status/status.ts';
import { Refusal, StoreGuard } from './store/guard.ts';
import { printable } from './terminal.ts';
import { toolOf, type CallTool } from './tool-tab.ts';

/** Each new attempt of a module reopens its tab, so keys wait for a moment. */
const MODULE_RETRY_MS_MAX = 300_000;

/** Pause between two looks of the `StoreGuard`. */
const GUARD_MS = 2_000;

/** How long a page may take to call `Tabring.join`. */
const BEGIN_TIMEOUT_MS = 60_000;
/** How long a tab may take to answer the command, beyond the work it was asked for. */
const ANSWER_TIMEOUT_MS = 3_000;

/** How long a tab may take to ask all owners, and to try a read of the slots that look blocked. */
const HEALTH_MS = 20_000;

export interface MemberOptions {
  readonly site: Site;
  readonly tabCount: number;
  /** The folder of the browser's profile, with the replicas in it. */
  readonly folder: DataFolder;
  /** The path of Chromium or Chrome. */
  readonly executable: string;
  readonly browserFlags: readonly string[];
  /** How long `stop` lets the tabs hand their replicas over; 0 skips that. */
  readonly leaveMs: number;
  /** Passes WebSocket clients to the tabs. */
  readonly clients?: ClientServer | null;
  /** How long a tab may be silent before it counts as hung; for tests. */
  readonly hangMs?: number;
  /** Takes a line for the log. */
  readonly report: (line: string) => void;
}

/** Headless tabs that keep replicas of a network. A tab or browser that crashes, ends or hangs is started again. */
export class Member {
  readonly #options: MemberOptions;
  /** By the number of the tab. */
  readonly #tabs = new Map<number, { readonly tab: BrowserTab; readonly over: AbortSignal }>();
  /** Why the module has failed, by the number of its tab. */
  readonly #failures = new Map<number, string>();
  readonly #stopping = new AbortController();
  readonly #guard: StoreGuard;
  #browser: Browser | null = null;
  #supervising: Promise<void> = Promise.resolve();

  private constructor(options: MemberOptions) {
    this.#options = options;
    this.#guard = new StoreGuard(options.folder.path, options.report);
  }

  /** Resolves when the browser runs; its tabs open and join by themselves. May reject with `Refusal`. */
  static async start(options: MemberOptions): Promise<Member> {
    const member = new Member(options);
    member.#supervising = member.#supervise(await member.#launch());
    return member;
  }

  /** Resolves after `stop`. Rejects with `Refusal` when the folder is found damaged; the browser has ended then. */
  get ended(): Promise<void> {
    return this.#supervising;
  }

  /** The open tabs, for tests. */
  get tabs(): readonly BrowserTab[] {
    return [...this.#tabs.values()].map(({ tab }) => tab);
  }

  /** Calls the built-in page of an open tab; null if none is open. */
  get tool(): CallTool | null {
    const [first] = this.#tabs.values();
    return first ? toolOf(first.tab, first.over) : null;
  }

  problems(): Problem[] {
    const problems = [...new Set(this.#failures.values())].map((text): Problem => ({
      code: 'module',
      text: `the module has failed: ${text}`,
    }));
    if (this.#options.clients?.hasGateway !== false) return problems;
    return [...problems, { code: 'gateway', text: 'no gateway serves the clients' }];
  }

  /** The state of the network; null if no tab is on the ring and answers. */
  health(): Promise<Health | null> {
    return this.#askAny<Health>('health()', HEALTH_MS);
  }

  /** The options with which the tabs have joined, which may be the application's own. */
  connection(): Promise<ReturnType<Control['connection']>> {
    return this.#askAny('connection()', 0);
  }

  async #askAny<T>(call: string, workMs: number): Promise<T | null> {
    for (const tab of this.tabs) {
      const answer = await ask(tab, call, workMs);
      if (answer) return answer as T;
    }
    return null;
  }

  /** Ends the browser. With `leaveMs` above 0, first hands the replicas to other members, if any are present. */
  async stop(): Promise<void> {
    // Between two browsers, another command may have taken the folder.
    const { tabs } = this;
    const isOwner = this.#browser !== null;
    this.#stopping.abort();
    await this.#handOver(tabs);
    await Promise.all(tabs.map(tab => tab.close()));
    await this.#browser?.close();
    await this.#supervising;
    if (isOwner) await this.#guard.close();
  }

  get #isStopping(): boolean {
    return this.#stopping.signal.aborted;
  }

  /**
   * Leaving removes a tab's store, so it needs a lasting heir. Tabs of this browser would only hand over to each other,
   * and a visitor on probation may take the only copy away.
   */
  async #handOver(tabs: readonly BrowserTab[]): Promise<void> {
    const { leaveMs, report } = this.#options;
    if (leaveMs === 0) return;
    if (!(await askAll(tabs, 'hasOtherMembers()', 0)).includes(true)) {
      return report('no other member is present: the data stays in the folder');
    }
    report('handing the replicas to the members present');
    const results = await askAll(tabs, `leave(${leaveMs})`, leaveMs);
    if (results.every(isDone => isDone)) return report('the tabs have left');
    report(`the hand-over did not finish within ${leaveMs} ms: the rest stays in the folder`);
  }

  async #launch(): Promise<Browser> {
    const { executable, folder, browserFlags: flags, site, report } = this.#options;
    await clearStaleLock(folder.path, report);
    const browser = await Browser.launch({
      executable,
      data: folder.path,
      flags,
      origin: site.origin,
    });
    try {
      await this.#guard.admit(await browser.majorVersion());
    } catch (error) {
      await browser.close();
      throw error;
    }
    this.#browser = browser;
    return this.#browser;
  }

  async #supervise(first: Browser): Promise<void> {
    const { report, tabCount } = this.#options;
    const backOff = new BackOff();
    for (let browser: Browser | null = first; ;) {
      if (this.#isStopping) return browser?.close();
      if (browser) {
        const gone = new AbortController();
        const signal = AbortSignal.any([gone.signal, this.#stopping.signal]);
        setMaxListeners(tabCount + 1, signal);
        for (let number = 1; number <= tabCount; number++) {
          void this.#keepOpen(number, browser, signal);
        }
        void browser.ended.then(() => gone.abort());
        try {
          for (; !gone.signal.aborted; await pause(GUARD_MS, gone.signal)) await this.#guard.look();
        } finally {
          gone.abort();
          this.#browser = null;
          await browser.close();
        }
        if (this.#isStopping) return;
      }
      const waitMs = backOff.next();
      report(`the browser has exited; restarting it in ${waitMs / 1_000} s`);
      await pause(waitMs, this.#stopping.signal);
      if (this.#isStopping) return;
      browser = await this.#launch().catch((error: unknown) => {
        if (error instanceof Refusal) throw error;
        report(messageOf(error));
        return null;
      });
    }
  }

  /** Keeps one tab open until the signal fires. */
  async #keepOpen(number: number, browser: Browser, signal: AbortSignal): Promise<void> {
    const backOff = new BackOff();
    const retries = new BackOff(MODULE_RETRY_MS_MAX);
    while (!signal.aborted) {
      const over = new AbortController();
      signal.addEventListener('abort', () => over.abort(), { signal: over.signal });
      let tab: BrowserTab | undefined;
      let end: unknown;
      try {
        tab = await BrowserTab.open(browser.devTools);
        if (signal.aborted) return;
        this.#tabs.set(number, { tab, over: over.signal });
        end = await this.#run(number, tab, retries, over.signal);
      } catch (error) {
        end = error;
      }
      over.abort(new Error('the tab has ended'));
      if (this.#tabs.get(number)?.tab === tab) this.#tabs.delete(number);
      if (signal.aborted) return;
      if (end instanceof NoAnswer) {
        // The cause may be in any of the browser's processes.
        this.#say(number, `hangs: ${end.message}; ending the browser`);
        return browser.close();
      }
      const waitMs = end === null ? 0 : backOff.next();
      if (waitMs > 0) this.#say(number, `${messageOf(end)}; reopening it in ${waitMs / 1_000} s`);
      await tab?.close();
      await pause(waitMs, signal);
    }
  }

  /**
   * Loads the page. Resolves to the reason when the tab must be replaced, or to null if it is replaced at once or
   * `over` has fired. Rejects with `NoAnswer` if it hangs.
   */
  #run(
    number: number,
    tab: BrowserTab,
    retries: BackOff,
    over: AbortSignal,
  ): Promise<string | null> {
    const { site, folder, clients, hangMs } = this.#options;
    const deliver = (batch: string): Promise<unknown> =>
      tab.evaluate(`window.${CONTROL_NAME}.takeClients("${batch}")`);
    const bridge = clients?.attach(deliver, over);
    return new Promise((onEnd, reject) => {
      let timer = setTimeout(onEnd, BEGIN_TIMEOUT_MS, NOT_BEGUN);
      over.addEventListener('abort', () => {
        clearTimeout(timer);
        onEnd(null);
      });
      const onStartFailed = (text: string): void => {
        const waitMs = retries.next();
        this.#failures.set(number, text.split('\n', 1).join());
        this.#say(number, `the module has failed; next attempt in ${waitMs / 1_000} s: ${text}`);
        clearTimeout(timer);
        timer = setTimeout(onEnd, waitMs, null);
      };
      const onReport = (report: Report): void => {
        if (report.type === 'status') folder.onJoined();
        if (over.aborted) return;
        if (report.type === 'began') clearTimeout(timer);
        else if (report.type === 'clients') bridge?.take(report.batch);
        else if (report.type === 'ended') onEnd(`has ended: ${report.text}`);
        else if (report.type === 'started') this.#failures.delete(number);
        else if (report.type === 'startFailed') onStartFailed(report.text);
        else this.#say(number, describe(report, folder));
      };
      tab
        .load(site, folder.mayFound, { onReport, onEnd })
        .then(() => tab.watch(over, hangMs))
        .catch(reject);
    });
  }

  /** The text may come from other peers: it must not control the terminal, or pass for another line. */
  #say(number: number, text: string): void {
    const lines = text.split('\n').map(printable);
    this.#options.report(`tab ${number}: ${lines.join('\n    ')}`);
  }
}

const NOT_BEGUN = `has not joined the network within ${BEGIN_TIMEOUT_MS / 1_000} s: its page must call Tabring.join without user interaction, and use this release of tabring`;

const STATUS_TEXTS: Readonly<Record<string, string>> = {
  joining: 'is joining',
  alone: 'is on the ring, alone',
  joined: 'is on the ring, with others',
  isolated: 'has lost all other peers and is reconnecting',
  paused: 'is paused',
};

function describe(
  report: Exclude<Report, { type: 'began' | 'ended' | 'clients' | 'started' | 'startFailed' }>,
  folder: DataFolder,
): string {
  if (report.type === 'away') {
    return `waits for a member: this network has data, and no browser that keeps it is online. If that data is gone for good, restore a backup. To found an empty network, create the file ${folder.mayFoundFile} and restart`;
  }
  if (report.type === 'empty') {
    const why = folder.mayFound
      ? 'its page joins with mayFound: false'
      : `the folder has belonged to a network. Check the name and the secret. To found an empty network, create the file ${folder.mayFoundFile} and restart`;
    return `waits for a member: it has no data of this network, and ${why}`;
  }
  if (report.type === 'status') return `${STATUS_TEXTS[report.status]} (${peerName(report.id)})`;
  return report.type === 'failed' ? `could not join, retrying: ${report.text}` : report.text;
}

/** Calls a method of a tab's `Control`. Null if the tab is loading, fails or hangs. */
function ask(tab: BrowserTab, call: string, workMs: number): Promise<unknown> {
  return tab
    .evaluate(`window.${CONTROL_NAME}.${call}`, workMs + ANSWER_TIMEOUT_MS)
    .catch(() => null);
}

function askAll(tabs: readonly BrowserTab[], call: string, workMs: number): Promise<boolean[]> {
  return Promise.all(tabs.map(async tab => (await ask(tab, call, workMs)) === true));
}
