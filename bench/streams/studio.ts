import { readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Lab, TabBrowser } from '../../scripts/lab/lab.ts';
import type { WatchOptions } from '../../src/services/streams/index.ts';
import { processorMs } from '../processor-time.ts';
import type { Line } from './line.ts';
import type { Recording } from './page/recorder.ts';
import type { Records } from './records.ts';
import { StreamTab } from './stream-tab.ts';

export const PAGE = '/bench/streams/page/index.html';

/** Long enough to find a spare parent. */
export const SETTLE_MS = 2_500;
export const SPAN_MS = 10_000;

export const percent = (share: number): string => `${(100 * share).toFixed(1)} %`;

/** What the source and some viewers have done in one span of time. */
export interface Span {
  /** The processor time of the source's browser, as a share of one core. */
  readonly sourceLoad: number;
  /** The same for the viewers' browser. */
  readonly viewersLoad: number;
  /** The same for all other processes, except those of low priority. */
  readonly otherLoad: number;
  readonly source: Records;
  readonly viewers: readonly Records[];
}

/** A source in a browser of its own, and a second browser with a profile for each viewer. */
export class Studio {
  readonly lab: Lab;
  readonly source: StreamTab;
  readonly #sourceBrowser: TabBrowser;
  readonly #viewerBrowser: TabBrowser;

  private constructor(lab: Lab, source: StreamTab, browsers: readonly [TabBrowser, TabBrowser]) {
    this.lab = lab;
    this.source = source;
    [this.#sourceBrowser, this.#viewerBrowser] = browsers;
  }

  static async open(lab: Lab): Promise<Studio> {
    const browsers = await Promise.all([lab.launch({ profile: true }), lab.launch()]);
    const source = await StreamTab.open(browsers[0], PAGE, browsers[0].context);
    return new Studio(lab, await source.join(lab, 'member'), browsers);
  }

  /** Opens a tab that has joined the ring, and does not watch yet. */
  async addTab(line?: Line): Promise<StreamTab> {
    const viewer = await StreamTab.open(this.#viewerBrowser, PAGE);
    if (line) {
      await line.serve(viewer.tab.page);
      await viewer.call('useRelay');
    }
    return viewer.join(this.lab, 'guest');
  }

  /** Opens a tab that watches, and waits until frames arrive there. */
  async addViewer(options: WatchOptions & Recording, line?: Line): Promise<StreamTab> {
    const viewer = await this.addTab(line);
    await viewer.call('watch', options);
    await viewer.untilViewer(({ state }) => state === 'playing');
    return viewer;
  }

  /** Stops all sending and playing. The tabs stay on the ring. */
  async stop(viewers: readonly StreamTab[]): Promise<void> {
    await Promise.all([this.source, ...viewers].map(tab => tab.call('stop')));
  }

  async recordSettled(viewers: readonly StreamTab[]): Promise<Span> {
    await sleep(SETTLE_MS);
    return this.record(viewers, SPAN_MS);
  }

  /** Records for a time. `event` runs half a second after the start. */
  async record(
    viewers: readonly StreamTab[],
    spanMs: number,
    event?: () => Promise<unknown>,
  ): Promise<Span> {
    const take = (): Promise<Records[]> => Promise.all(viewers.map(viewer => viewer.call('take')));
    const used = (): number[] => [
      ...[this.#sourceBrowser, this.#viewerBrowser].map(({ pid }) => processorMs(pid)),
      machineMs(),
    ];
    await Promise.all([take(), this.source.call('take')]);
    const [before, startMs] = [used(), performance.now()];
    await Promise.all([sleep(spanMs), sleep(500).then(event)]);
    const [sourceLoad = NaN, viewersLoad = NaN, machineLoad = NaN] = used().map(
      (ms, i) => (ms - before[i]!) / (performance.now() - startMs),
    );
    const source = await this.source.call('take');
    const otherLoad = machineLoad - sourceLoad - viewersLoad;
    return { sourceLoad, viewersLoad, otherLoad, source, viewers: await take() };
  }
}

/** The processor time of the whole machine so far, without idling and processes of low priority. */
function machineMs(): number {
  const [user = 0, , system = 0, , , ...interruptsAndSteal] = readFileSync('/proc/stat', 'utf8')
    .split(/\s+/)
    .slice(1, 9)
    .map(Number);
  return 10 * interruptsAndSteal.reduce((sum, ticks) => sum + ticks, user + system);
}

/** The time from the encoder to a viewer, for each frame that was encoded and has arrived in the span. */
export function travelsMs({ source, viewers }: Span): number[] {
  const encoded = new Map(source.encoded.map(({ timestamp, atMs }) => [timestamp, atMs]));
  return viewers.flatMap(({ arrived }) =>
    arrived.flatMap(({ timestamp, atMs }) =>
      encoded.has(timestamp) ? [atMs - encoded.get(timestamp)!] : [],
    ),
  );
}
