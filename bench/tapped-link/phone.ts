import type { Lab, Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import { processorMs } from '../processor-time.ts';
import { PHONE } from '../visits/visit.ts';
import { MobileLine } from './line.ts';
import type { Proxy } from './proxy.ts';

declare global {
  interface Window {
    /** Resolves to the page's time when the list shows this item. */
    untilListed(name: string): Promise<number>;
    /** Set by a page that can tell when the server has its edits. */
    flush?(): Promise<void>;
    connections: RTCPeerConnection[];
  }
}

export interface PhoneOptions {
  /** Its WebRTC reaches the other phones directly, as in one Wi-Fi. Those packets bypass the line. */
  readonly isDirect?: boolean;
}

/** Runs in the page before its scripts. */
function preparePage({ isDirect = false }: PhoneOptions): void {
  const shownMs = new Map<string | null, number>();
  const waiting = new Map<string | null, (ms: number) => void>();
  new MutationObserver(() => {
    const nowMs = performance.now();
    for (const { textContent: name } of document.querySelectorAll('li > span')) {
      if (!shownMs.has(name)) shownMs.set(name, nowMs);
      waiting.get(name)?.(nowMs);
    }
  }).observe(document, { subtree: true, childList: true });
  window.untilListed = async name =>
    shownMs.get(name) ?? new Promise<number>(resolve => waiting.set(name, resolve));
  window.connections = [];
  // Two mobile lines have no route to each other without STUN. A link that may only use TURN has none either.
  window.RTCPeerConnection = class extends RTCPeerConnection {
    constructor(configuration?: RTCConfiguration) {
      super({ ...configuration, iceTransportPolicy: isDirect ? 'all' : 'relay' });
      window.connections.push(this);
    }
  };
}

/** A browser with a new profile, behind a line of its own. */
export class Phone {
  readonly line: MobileLine;
  readonly #browser: TabBrowser;
  readonly #url: string;
  #tab: Tab | null = null;

  private constructor(browser: TabBrowser, line: MobileLine, port: number) {
    this.line = line;
    this.#browser = browser;
    this.#url = `https://127.0.0.1:${port}/`;
  }

  static async start(
    lab: Lab,
    { port, keyHash }: Proxy,
    options: PhoneOptions = {},
  ): Promise<Phone> {
    const args = [`--user-agent=${PHONE}`, `--ignore-certificate-errors-spki-list=${keyHash}`];
    const [browser, line] = [await lab.launch({ profile: true, args }), new MobileLine()];
    await browser.context.addInitScript(preparePage, options);
    return new Phone(browser, line, await line.open(port));
  }

  get tab(): Tab {
    if (!this.#tab) throw new Error('the phone has no open page');
    return this.#tab;
  }

  /** No connection is left from the last visit. */
  async open(fragment: string): Promise<void> {
    this.line.dropConnections();
    this.#tab = await this.#browser.openTab(this.#url + fragment);
  }

  /** Resolves to the time since the tap. */
  untilListed(name: string): Promise<number> {
    return this.tab.evaluate(one => window.untilListed(one), name);
  }

  /** Resolves when the list shows the items. */
  async add(names: readonly string[]): Promise<void> {
    await this.tab.evaluate(all => {
      for (const name of all) {
        (document.querySelector('input') as HTMLInputElement).value = name;
        document.forms[0]?.requestSubmit();
      }
      return Promise.all(all.map(name => window.untilListed(name)));
    }, names);
  }

  nowMs(): Promise<number> {
    return this.tab.evaluate(() => performance.now());
  }

  /** The processor time that the processes of this browser's pages have taken so far. */
  async processorMs(): Promise<number> {
    const pids = await this.#browser.rendererPids();
    return pids.reduce((sum, pid) => sum + processorMs(pid), 0);
  }

  /** The same for all processes of the browser. One of them sends the packets of all pages. */
  browserMs(): number {
    return processorMs(this.#browser.pid);
  }

  /** The packets that WebRTC has sent and received so far. `checks` are those of STUN, which renew the consent to send. */
  packets(): Promise<{ readonly checks: number; readonly data: number }> {
    return this.tab.evaluate(async () => {
      const counts = { checks: 0, data: 0 };
      for (const connection of window.connections) {
        if (connection.connectionState !== 'connected') continue;

        for (const one of (await connection.getStats()).values()) {
          if (one.type !== 'candidate-pair') continue;
          counts.checks += one.requestsSent + one.responsesSent;
          counts.checks += one.requestsReceived + one.responsesReceived;
          counts.data += one.packetsSent + one.packetsReceived;
        }
      }
      return counts;
    });
  }

  /** The compressed size of the scripts that had arrived at this time of the page. */
  codeBytesAt(atMs: number): Promise<number> {
    return this.tab.evaluate(ms => {
      const files = performance.getEntriesByType('resource') as PerformanceResourceTiming[];
      const scripts = files.filter(one => one.name.endsWith('.js') && one.responseEnd <= ms);
      return scripts.reduce((sum, { encodedBodySize }) => sum + encodedBodySize, 0);
    }, atMs);
  }

  async end(): Promise<void> {
    await this.#browser.close();
    this.line.close();
  }
}
