import type { Lab, Tab } from '../../scripts/lab/lab.ts';
import type { Row } from '../table.ts';
import { addTo, MIB, openSwarm, untilSettled } from './tabs.ts';

const READER_COUNT = 6;
/** Low enough that seven tabs on two cores are limited by their uplinks. */
const UPLOAD_KBPS = 4_000;

/** One seed gives a file to one reader, and then another file to six. Each tab has its own browser context. */
export async function sixReaders(lab: Lab, size: number): Promise<Row[]> {
  const browser = await lab.launch();
  const tabs: Tab[] = [];
  while (tabs.length <= READER_COUNT) {
    tabs.push(await openSwarm(lab, browser, await browser.newContext()));
  }
  await untilSettled(tabs);
  for (const tab of tabs) {
    await tab.evaluate(uploadKbps => window.swarm.ring.configure({ uploadKbps }), UPLOAD_KBPS);
  }
  const [seed, ...readers] = tabs as [Tab, ...Tab[]];
  const sentBytes = (): Promise<number> =>
    seed.evaluate(() => window.swarm.files.metrics().bytesOut);
  const spread = async (to: readonly Tab[]): Promise<{ ms: number; copies: number }> => {
    const [id, before] = [await addTo(seed, { size, seed: to.length }), await sentBytes()];
    const times = to.map(tab => tab.evaluate(file => window.swarm.timeFetch(file), id));
    const ms = Math.max(...(await Promise.all(times)));
    return { ms, copies: ((await sentBytes()) - before) / size };
  };
  const [one, six] = [await spread(readers.slice(0, 1)), await spread(readers)];
  const what = `one seed, six readers of ${size / MIB} MiB, uploads of ${UPLOAD_KBPS / 1_000} Mbit/s`;
  const seconds = [six, one].map(({ ms }) => (ms / 1_000).toFixed(1)).join(' and ');
  return [
    [`${what}: copies that the seed sends`, six.copies.toFixed(2), '≤ 1.5'],
    [
      'time until the last has it, relative to one reader',
      `${(six.ms / one.ms).toFixed(2)} × (${seconds} s)`,
      '≤ 2 ×',
    ],
  ];
}
