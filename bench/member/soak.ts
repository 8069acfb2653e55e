import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { BrowserTab } from '../../member/browser-tab.ts';
import { Browser } from '../../member/browser.ts';
import { ORIGIN, readBelow } from '../../member/site.ts';
import { findChromium, ONLY_THIS_MACHINE } from '../../scripts/chromium.ts';
import { ROOT } from '../../scripts/root.ts';
import { table, tell, whole } from '../table.ts';
import { BenchPeer, NETWORK, ownOf } from './peer.ts';

const MODULE = `export default () => {
  const show = () => console.log('heap', performance.memory.totalJSHeapSize);
  setInterval(show, 20_000);
};`;

/** A member that changes and reads one of 500 keys each second, and reloads every two minutes. */
const pageOf = (signaling: string): string => `<script type="module">
  import { Tabring } from '/index.js';
  setTimeout(() => location.reload(), 120_000);
  const options = { network: '${NETWORK}', signaling: '${signaling}', role: 'member', mayFound: false };
  const ring = await Tabring.join(options);
  setInterval(async () => {
    const key = 'key ' + Math.floor(500 * Math.random());
    await ring.put(key, crypto.getRandomValues(new Uint8Array(1_000)));
    await ring.get(key);
    console.log('done');
  }, 1_000);
</script>`;

type Sample = { readonly minute: number; readonly heap: number; readonly outside: number };

/** Follows the memory of an always-on peer under light use, with a backup every ten minutes. */
export async function measure(minutes = 120): Promise<string> {
  const peer = new BenchPeer();
  let browser: Browser | undefined;
  try {
    peer.start(MODULE, ['--backups', 'backups', '--backup-every', '10m']);
    const [signaling] = await peer.said(/http:\S+\/signaling/);
    await peer.said(/is on the ring/);
    const [executable, data] = [await findChromium(), join(peer.folder, 'user')];
    browser = await Browser.launch({
      executable,
      data,
      flags: [ONLY_THIS_MACHINE],
      origin: ORIGIN,
    });
    const counts = await use(browser, signaling);
    const samples: Sample[] = [];
    for (let minute = 1; minute <= minutes; minute++) {
      await sleep(60_000);
      const memory = peer.memory();
      const heap = Number([...peer.log.matchAll(/heap (\d+)/g)].at(-1)?.[1]) / 1e6;
      samples.push({ minute, heap, outside: ownOf(memory) - heap });
      const parts = Object.entries({ all: memory.all, ...memory.own, heap });
      const sizes = parts.map(([name, size]) => `${name} ${size.toFixed(1)}`).join(', ');
      tell(`minute ${minute}: MB: ${sizes}; ${counts.done} writes, ${counts.failed} failures`);
    }
    const countOf = (pattern: RegExp): number => peer.log.match(pattern)?.length ?? 0;
    return `${quarters(samples)}

${whole(counts.done)} writes and reads, ${counts.failed} failures, ${countOf(/: snapshot of/g)} backups, ${countOf(/reopening it|restarting it/g)} restarts.`;
  } finally {
    await browser?.close();
    await peer.remove();
  }
}

async function use(browser: Browser, signaling: string): Promise<{ done: number; failed: number }> {
  const counts = { done: 0, failed: 0 };
  const page = { type: 'text/html', body: Buffer.from(pageOf(signaling)) };
  const pages = {
    url: `${ORIGIN}/`,
    origin: ORIGIN,
    servedOrigin: ORIGIN,
    isApplication: true,
    hostScript: () => '',
    read: (url: string) =>
      url === pages.url ? page : readBelow(join(ROOT, 'dist/browser'), new URL(url).pathname),
  };
  const onEnd = (why: string): void => {
    counts.failed++;
    tell(`the user's tab: ${why}`);
  };
  const tab = await BrowserTab.open(browser.devTools);
  await tab.load(pages, false, {
    onReport(report) {
      if (report.type !== 'problem') return;
      if (report.text.endsWith('done')) counts.done++;
      else onEnd(report.text);
    },
    onEnd: tell,
  });
  return counts;
}

function quarters(samples: readonly Sample[]): string {
  const size = Math.ceil(samples.length / 4);
  const rows = [0, 1, 2, 3]
    .map(quarter => samples.slice(quarter * size, (quarter + 1) * size))
    .filter(part => part.length > 1)
    .map(part => [
      `${part[0]?.minute} to ${part.at(-1)?.minute}`,
      `${whole(meanOf(part.map(({ heap }) => heap)))} MB`,
      `${whole(meanOf(part.map(({ outside }) => outside)))} MB`,
      `${slopeOf(part).toFixed(2)} MB`,
    ]);
  return table(['minutes', "the page's heap", 'outside it', 'its growth in a minute'], rows);
}

function meanOf(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length;
}

/** By least squares. */
function slopeOf(samples: readonly Sample[]): number {
  const middle = meanOf(samples.map(({ minute }) => minute));
  const covariance = meanOf(samples.map(({ minute, outside }) => (minute - middle) * outside));
  return covariance / meanOf(samples.map(({ minute }) => (minute - middle) ** 2));
}
