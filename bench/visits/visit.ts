import { readdirSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as wait } from 'node:timers/promises';
import type { CDPSession } from 'playwright-core';
import type { Lab, Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import { Line } from './line.ts';
import type {} from './pages/club.ts';

export const PHONE =
  'Mozilla/5.0 (Linux; Android 10; K) AppleWebKit/537.36 (KHTML, like Gecko) Chrome/140.0.0.0 Mobile Safari/537.36';

/** A page is at rest when it has moved fewer bytes, and used less processor time, in one such interval. */
const REST_MS = 3_000;
const REST_BYTES = 30_000;
const REST_PROCESSOR_MS = 300;
const REST_COUNT_MAX = 200;

/** What a visit has cost so far. */
export interface Cost {
  /** From the server and from other tabs. Of data channels, both directions count. */
  readonly downBytes: number;
  /** In both directions. */
  readonly bytes: number;
  readonly tripCount: number;
  /** Of the page's main thread. */
  readonly processorMs: number;
}

interface VisitOptions {
  readonly profile: string;
  readonly page: string;
  readonly port: number;
  /** The visit that imports the rows is not measured, so its line has no delay. */
  readonly isFilling?: boolean;
}

/** Runs in the page before its scripts. */
function countChannelBytes(): void {
  window.channelBytes = 0;
  const count = (data: unknown): void => {
    window.channelBytes +=
      typeof data === 'string' ? data.length : (data as ArrayBuffer).byteLength;
  };
  const watch = (channel: RTCDataChannel): RTCDataChannel => {
    const send = channel.send.bind(channel);
    channel.send = (data: unknown) => {
      count(data);
      send(data as string);
    };
    channel.addEventListener('message', ({ data }) => count(data));
    return channel;
  };
  window.RTCPeerConnection = class extends RTCPeerConnection {
    constructor(configuration?: RTCConfiguration) {
      super(configuration);
      this.addEventListener('datachannel', ({ channel }) => watch(channel));
    }

    override createDataChannel(label: string, options?: RTCDataChannelInit): RTCDataChannel {
      return watch(super.createDataChannel(label, options));
    }
  };
}

/** One page in a phone's browser, which is started for it. */
export class Visit {
  readonly tab: Tab;
  readonly #browser: TabBrowser;
  readonly #line: Line;
  readonly #session: CDPSession;

  private constructor(browser: TabBrowser, line: Line, tab: Tab, session: CDPSession) {
    this.tab = tab;
    this.#browser = browser;
    this.#line = line;
    this.#session = session;
  }

  static async begin(
    lab: Lab,
    { profile, page, port, isFilling = false }: VisitOptions,
  ): Promise<Visit> {
    const browser = await lab.launch({ profile, args: [`--user-agent=${PHONE}`] });
    await browser.context.addInitScript(countChannelBytes);
    const line = new Line();
    if (isFilling) line.delayMs = 0;
    const query = `server=${await line.open(port)}${isFilling ? '&filling' : ''}`;
    const tab = await browser.openTab(`/${page}?${query}`);
    const session = await browser.context.newCDPSession(tab.page);
    await session.send('Performance.enable');
    return new Visit(browser, line, tab, session);
  }

  async cost(): Promise<Cost> {
    const { upBytes, downBytes, tripCount } = this.#line;
    const { metrics } = await this.#session.send('Performance.getMetrics');
    const channelBytes = await this.tab.evaluate(() => window.channelBytes);
    return {
      downBytes: downBytes + channelBytes,
      bytes: upBytes + downBytes + channelBytes,
      tripCount,
      processorMs: 1_000 * (metrics.find(({ name }) => name === 'ThreadTime')?.value ?? NaN),
    };
  }

  /** Waits for the work that follows in the background. */
  async rest(): Promise<void> {
    let last = await this.cost();
    for (let count = 0; count < REST_COUNT_MAX; count++) {
      await wait(REST_MS);
      const next = await this.cost();
      const isIdle = next.processorMs - last.processorMs < REST_PROCESSOR_MS;
      if (isIdle && next.bytes - last.bytes < REST_BYTES) return;
      last = next;
    }
    throw new Error(`the page is still busy after ${(REST_COUNT_MAX * REST_MS) / 1_000} s`);
  }

  /** Objects and buffers, without garbage. */
  async heapBytes(): Promise<number> {
    await this.#session.send('HeapProfiler.collectGarbage');
    const { usedSize, backingStorageSize } = await this.#session.send('Runtime.getHeapUsage');
    return usedSize + backingStorageSize;
  }

  async end(): Promise<void> {
    await this.tab.close();
    await this.#browser.close();
    this.#line.close();
  }
}

/** The size of the files in which a profile has its IndexedDB. */
export function diskBytesOf(profile: string): number {
  const folder = join(profile, 'Default', 'IndexedDB');
  const files = readdirSync(folder, { recursive: true, encoding: 'utf8' });
  const sizes = files.map(name => statSync(join(folder, name)));
  return sizes.reduce((sum, file) => sum + (file.isFile() ? file.size : 0), 0);
}
