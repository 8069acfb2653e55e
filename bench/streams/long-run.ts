/* One viewer for ten minutes: sound against picture, and memory. */
import { readFileSync } from 'node:fs';
import { median, ms, quantile } from '../quantile.ts';
import type { Row } from '../table.ts';
import { delayMsOf, heardShare, skewsMs } from './records.ts';
import type { StreamTab } from './stream-tab.ts';
import { percent, type Studio } from './studio.ts';

const MINUTES = 10;
/** Drift and leaks do not depend on the size, and a small stream leaves the machine usable. */
const SETTINGS = { height: 180, frameRate: 15, kbps: 200 };

export async function* measureLongRun(studio: Studio): AsyncGenerator<Row> {
  const viewer = await studio.addTab();
  await studio.source.call('publish', SETTINGS);
  await viewer.call('watch', { mode: 'draw', hasSound: true });
  for (let minute = 1; minute <= MINUTES; minute++) {
    const { pictures, sounds } = (await studio.record([viewer], 60_000)).viewers[0]!;
    const skews = skewsMs(pictures, sounds);
    const worstMs = quantile(skews.map(Math.abs), 0.95);
    const memory = await Promise.all([studio.source, viewer].map(tab => memoryOf(studio, tab)));
    const figures = [
      `sound ${median(skews).toFixed(0)} ms after the picture (95 % of ${skews.length} beeps within ${ms(worstMs)})`,
      `silent ${percent(1 - heardShare(sounds))}`,
      `delay ${ms(median(pictures.map(delayMsOf)))}`,
      `source ${memory[0]}`,
      `viewer ${memory[1]}`,
    ];
    yield [`Minute ${minute}`, figures.join('; '), '≤ 80 ms, flat memory'];
  }
}

/** The page's heap after a collection, and the resident size of its process, which holds its pictures. */
async function memoryOf({ lab }: Studio, { tab: { page } }: StreamTab): Promise<string> {
  const session = await page.context().newCDPSession(page);
  await session.send('HeapProfiler.collectGarbage');
  const { usedSize } = await session.send('Runtime.getHeapUsage');
  await session.detach();
  const owner = lab.browsers.find(({ tabs }) => tabs.some(tab => tab.page === page))!;
  const residentKb = (await owner.rendererPids()).map(pid =>
    Number(/VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))?.[1]),
  );
  return `${(usedSize / 1e6).toFixed(1)} MB of heap in ${Math.round(Math.max(...residentKb) / 1_000)} MB`;
}
