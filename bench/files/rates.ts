import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Lab, Tab, TabBrowser } from '../../scripts/lab/lab.ts';
import { addTo, MIB, openSwarm, untilSettled } from './tabs.ts';
import { buildPage } from '../others/build-page.ts';
import { installOthers } from '../others/install.ts';
import type { Server } from '../others/servers/server.ts';
import { version } from '../others/versions.ts';
import { joined, pageUrl } from '../pipes/tabs.ts';
import { median } from '../quantile.ts';
import type { Row } from '../table.ts';

declare const torrents: {
  seed(file: { size: number; seed: number; tracker: string }): Promise<number[]>;
  timeFetch(torrent: number[]): Promise<number>;
  clear(): Promise<void>;
};

export const TORRENT_PAGES = {
  '/torrent.html':
    '<link rel="icon" href="data:,"><script type="module" src="/webtorrent.js"></script>',
};

const WAY_NAMES = ['files', 'bare data channel', 'WebTorrent'];

type Pair = readonly [sender: TabBrowser, receiver: TabBrowser];

/** Moves one file from the first browser to the second in new tabs, and resolves to the milliseconds. */
type Way = (size: number, seed: number) => Promise<number>;

async function inTabs(opening: Promise<Tab[]>, work: (a: Tab, b: Tab) => Promise<number>) {
  const [sender, receiver] = (await opening) as [Tab, Tab];
  const ms = await work(sender, receiver);
  await Promise.all([sender.close(), receiver.close()]);
  return ms;
}

function overBareChannel(lab: Lab, pair: Pair): Way {
  const open = async (browser: TabBrowser): Promise<Tab> =>
    (await joined(await browser.openTab(pageUrl(lab)))).tab;
  return bytes =>
    inTabs(Promise.all(pair.map(open)), async (sender, receiver) => {
      // The page's ring is not needed, and must not compete with the channel.
      await Promise.all(
        [sender, receiver].map(t => t.evaluate(() => window.pipeBench.ring.leave())),
      );
      const offer = await sender.evaluate(() => window.pipeBench.describe(null));
      const answer = await receiver.evaluate(sdp => window.pipeBench.describe(sdp), offer);
      await sender.evaluate(sdp => window.pipeBench.openBare(sdp), answer);
      const transfer = { bytes, messageBytes: 64 * 1024 };
      return bytes / 1_000 / (await sender.evaluate(t => window.pipeBench.overBare(t), transfer));
    });
}

function overWebTorrent(tracker: string, pair: Pair): Way {
  const open = async (browser: TabBrowser): Promise<Tab> => {
    const tab = await browser.openTab('/torrent.html');
    await tab.waitFor(() => 'torrents' in window);
    return tab;
  };
  return (size, seed) =>
    inTabs(Promise.all(pair.map(open)), async (sender, receiver) => {
      const torrent = await sender.evaluate(file => torrents.seed(file), { size, seed, tracker });
      const ms = await receiver.evaluate(file => torrents.timeFetch(file), torrent);
      for (const tab of [sender, receiver]) await tab.evaluate(() => torrents.clear());
      return ms;
    });
}

/** The tabs stay open for all rounds, as their ring must outlive them. The rates of `add` go to the list. */
async function overFiles(lab: Lab, [first, second]: Pair, addRates: number[]): Promise<Way> {
  const [sender, receiver] = [await openSwarm(lab, first), await openSwarm(lab, second)];
  await untilSettled([sender, receiver]);
  return async (size, seed) => {
    const beganMs = performance.now();
    const id = await addTo(sender, { size, seed });
    addRates.push(size / 1_000 / (performance.now() - beganMs));
    return receiver.evaluate(file => window.swarm.timeFetch(file), id);
  };
}

/** Builds WebTorrent's page into the folder, and starts its tracker. */
export async function startWebTorrent(folder: string): Promise<Server> {
  const installed = await installOthers(line => console.error(line));
  await buildPage(join(installed, 'pages/webtorrent.js'), 'webtorrent', folder);
  const module = pathToFileURL(join(installed, 'servers/webtorrent.js')).href;
  return ((await import(module)) as { serve(): Promise<Server> }).serve();
}

/** Moves files between two browsers with profiles on disk, in three ways that take turns. */
export async function rates(
  lab: Lab,
  { size, roundCount, tracker }: { size: number; roundCount: number; tracker: string },
): Promise<Row[]> {
  const pair = [await lab.launch({ profile: true }), await lab.launch({ profile: true })] as const;
  const addRates: number[] = [];
  const ways = [
    await overFiles(lab, pair, addRates),
    overBareChannel(lab, pair),
    overWebTorrent(tracker, pair),
  ];
  const samples = ways.map((): number[] => []);
  for (let round = 1; round <= roundCount; round++) {
    for (const [i, way] of ways.entries()) {
      const rate = size / 1_000 / (await way(size, round));
      samples[i]!.push(rate);
      console.error(`round ${round}, ${WAY_NAMES[i]}: ${rate.toFixed(1)} MB/s`);
    }
  }
  const [files, bare, torrent] = samples as [number[], number[], number[]];
  const shown = (all: number[]): string => all.map(rate => rate.toFixed(1)).join(', ');
  const against = (other: number[]): string =>
    `${(median(files) / median(other)).toFixed(2)} × (${shown(other)} MB/s)`;
  return [
    [`${size / MIB} MiB added: hashed and stored`, `${shown(addRates)} MB/s`, ''],
    [`${size / MIB} MiB between two browsers, checked and stored`, `${shown(files)} MB/s`, ''],
    ['relative to a bare data channel', against(bare), '≥ 0.7 ×'],
    [`relative to WebTorrent ${version('webtorrent')}`, against(torrent), '≥ 1.3 ×'],
  ];
}
