/* Relays that fail, and a source that changes its tracks and reloads. The source has two places. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ms } from '../quantile.ts';
import type { Row } from '../table.ts';
import { longestGapMs, type Picture } from './records.ts';
import type { StreamTab } from './stream-tab.ts';
import { SETTLE_MS, type Span, type Studio } from './studio.ts';

const SETTINGS = { uploadKbps: 1_500 };
const FAULT_MS = 2_500;
const ROUND_COUNT = 3;

/** Ways in which a relay fails, and the longest freeze that each may cause. */
const FAULTS: readonly [string, (relay: StreamTab) => Promise<unknown>, string][] = [
  ['killed', relay => relay.tab.kill(), '≤ 1 s'],
  ['closed', relay => relay.tab.close(), '≤ 200 ms'],
  ['stopped', relay => suspend(relay), '≤ 1 s'],
];

export async function* measureFaults(studio: Studio): AsyncGenerator<Row> {
  await studio.source.call('publish', SETTINGS);
  const addRelay = (): Promise<StreamTab> => studio.addViewer({ mode: 'decode' });
  const relays = new Set([await addRelay(), await addRelay()]);
  const leaf = await studio.addViewer({ mode: 'decode', uploadKbps: 0 });
  for (const [name, fail, target] of FAULTS) {
    const pauses: string[] = [];
    while (pauses.length < ROUND_COUNT) {
      await sleep(SETTLE_MS);
      const relay = await parentOf(leaf, [...relays]);
      pauses.push(pauseOf(await studio.record([leaf], FAULT_MS, () => fail(relay))));
      await relay.tab.page.close();
      relays.delete(relay);
      // The leaf may have taken the free place of the source, which the next relay needs.
      await leaf.call('stop');
      relays.add(await addRelay());
      await leaf.call('watch', { mode: 'decode', uploadKbps: 0 });
    }
    yield [`Longest pause between pictures: the relay is ${name}`, pauses.join(', '), target];
  }
  yield await replaceTracks(studio, [...relays, leaf]);
  yield await reloadSource(studio, [...relays, leaf]);
}

async function parentOf(leaf: StreamTab, relays: readonly StreamTab[]): Promise<StreamTab> {
  const relayOf = (parent: string | null): StreamTab | undefined =>
    relays.find(({ id }) => id === parent);
  const { parent } = await leaf.untilViewer(viewer => relayOf(viewer.parent) !== undefined);
  return relayOf(parent)!;
}

/** Halts the page's scripts, and leaves its connections open. */
async function suspend({ tab: { page } }: StreamTab): Promise<void> {
  const session = await page.context().newCDPSession(page);
  await session.send('Debugger.enable');
  await session.send('Debugger.pause');
}

/**
 * A viewer that has not recovered by the end of the span counts with the time until then. The
 * encoder's longest pause, in brackets, shows when the whole machine was held up.
 */
function pauseOf({ source, viewers }: Span): string {
  const ends = source.encoded.slice(-1);
  const pausesMs = viewers.map(({ pictures }) => longestGapMs([...pictures, ...ends]));
  return `${ms(Math.max(...pausesMs))} (${Math.round(longestGapMs(source.encoded))})`;
}

async function replaceTracks(studio: Studio, viewers: readonly StreamTab[]): Promise<Row> {
  const { source } = studio;
  const pauses: string[] = [];
  while (pauses.length < ROUND_COUNT) {
    await source.call('prepareTracks');
    await sleep(SETTLE_MS);
    const span = await studio.record(viewers, FAULT_MS, () => source.call('replaceTracks', {}));
    pauses.push(pauseOf(span));
  }
  return ['Longest pause between pictures: `replaceTrack`', pauses.join(', '), 'no stall'];
}

async function reloadSource({ source, lab }: Studio, viewers: readonly StreamTab[]): Promise<Row> {
  await source.tab.page.reload();
  await source.join(lab, 'member');
  await sleep(1_000); // The viewers play the rest of their buffers.
  const startMs = await source.call('publish', SETTINGS);
  const isNew = ({ atMs }: Picture): boolean => atMs > startMs;
  const firstMs = await Promise.all(
    viewers.map(async viewer => {
      const { pictures } = await viewer.record(all => all.pictures.some(isNew));
      return pictures.find(isNew)!.atMs - startMs;
    }),
  );
  const figure = 'The source reloads: `publish` to the last viewer’s picture';
  return [figure, ms(Math.max(...firstMs)), '≤ 3 s'];
}
