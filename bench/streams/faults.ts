/* Relays that fail, a source that reloads, and bad lines. The source has two places. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ms } from '../quantile.ts';
import { Line } from './line.ts';
import { isWrong, longestGapMs, type Records } from './records.ts';
import type { StreamTab } from './stream-tab.ts';
import { IS_TRIAL, percent, type Row, type Span, type Studio } from './studio.ts';

const SETTINGS = { uploadKbps: 1_500, ...(IS_TRIAL && { height: 90, frameRate: 10 }) };
/** Long enough to find a spare parent. */
const SETTLE_MS = IS_TRIAL ? 500 : 2_500;
const FAULT_MS = 2_500;
const LINE_MS = IS_TRIAL ? 2_000 : 12_000;

/** Ways in which a relay fails, and the longest freeze that each may cause. */
const FAULTS: readonly [string, (relay: StreamTab) => Promise<unknown>, string][] = [
  ['killed', relay => relay.tab.kill(), '≤ 1 s'],
  ['closed', relay => relay.tab.close(), '≤ 200 ms'],
  ['stopped', relay => suspend(relay), '≤ 1 s'],
];

export async function* measureFaults(studio: Studio): AsyncGenerator<Row> {
  await studio.source.call('publish', SETTINGS);
  const line = new Line();
  try {
    const relays = [await addViewer(studio, 2_000), await addViewer(studio, 2_000)];
    const leaf = await addViewer(studio, 0);
    for (const [name, fail, target] of FAULTS) {
      await sleep(SETTLE_MS);
      const { parent } = await leaf.untilViewer(viewer =>
        relays.some(({ id }) => id === viewer.parent),
      );
      const [relay] = relays.splice(
        relays.findIndex(({ id }) => id === parent),
        1,
      );
      const span = await studio.record([leaf], FAULT_MS, () => fail(relay!));
      yield [`Longest pause between pictures: the relay is ${name}`, pauseOf(span), target];
      await relay!.tab.page.close();
      // The leaf may have taken the free place of the source, which the next relay needs.
      await leaf.call('stop');
      await sleep(1_000);
      relays.push(await addViewer(studio, 2_000));
      await leaf.call('watch', { mode: 'decode', uploadKbps: 0 });
    }
    yield* sourceRows(studio, [...relays, leaf]);

    await leaf.tab.close();
    const far = await studio.addTab(line);
    await far.call('watch', { mode: 'compare', hasSound: true, uploadKbps: 0 });
    yield* lineRows(studio, { line, far, others: relays });
  } finally {
    line.close();
  }
}

async function addViewer(studio: Studio, uploadKbps: number): Promise<StreamTab> {
  const viewer = await studio.addTab();
  await viewer.call('watch', { mode: 'decode', uploadKbps });
  await viewer.untilViewer(({ state }) => state === 'playing');
  return viewer;
}

/** Halts the page's scripts, and leaves its connections open. */
async function suspend({ tab: { page } }: StreamTab): Promise<void> {
  const session = await page.context().newCDPSession(page);
  await session.send('Debugger.enable');
  await session.send('Debugger.pause');
}

/** A viewer that has not recovered by the end of the span counts with the time until then. */
function pauseOf({ source, viewers }: Span): string {
  const ends = source.encoded.slice(-1);
  return ms(Math.max(...viewers.map(({ pictures }) => longestGapMs([...pictures, ...ends]))));
}

/** The share of the span's frames that have reached a viewer. The last second may be on its way. */
function arrivedShare({ encoded }: Records, { arrived }: Records): number {
  const timestamps = new Set(arrived.map(({ timestamp }) => timestamp));
  const sent = encoded.slice(3, -30);
  return sent.filter(({ timestamp }) => timestamps.has(timestamp)).length / sent.length;
}

async function* lineRows(
  studio: Studio,
  { line, far, others }: { line: Line; far: StreamTab; others: readonly StreamTab[] },
): AsyncGenerator<Row> {
  const heard = ({ sounds }: Records): string =>
    percent(sounds.filter(({ hz }) => hz > 0).length / sounds.length);
  await far.untilViewer(({ state }) => state === 'playing');
  await sleep(SETTLE_MS);

  Object.assign(line, { delayMs: 25, lossRatio: 0.03 });
  const lossy = await studio.record([far], LINE_MS);
  const [records] = lossy.viewers as [Records];
  const figure = `50 ms round trip, 3 % loss (${line.droppedCount} packets)`;
  yield [
    `${figure}: frames shown`,
    percent(records.pictures.length / lossy.source.encoded.length),
    '≥ 95 %',
  ];
  yield [`${figure}: wrong pictures`, String(records.pictures.filter(isWrong).length), '0'];
  yield [`${figure}: time with sound`, heard(records), ''];
  Object.assign(line, { delayMs: 0, lossRatio: 0 });
  await far.untilViewer(({ level }) => level === 'full');

  line.downKbps = 300;
  const slow = await studio.record([far, ...others], LINE_MS);
  const { level } = await far.call('viewer');
  const later = await studio.record([far], LINE_MS / 2);
  const [own, ...rest] = slow.viewers as [Records, ...Records[]];
  const lost = Math.max(...rest.map(viewer => 1 - arrivedShare(slow.source, viewer)));
  yield [
    'One viewer at 300 kbit/s: its time with sound at first and later, its level',
    `${heard(own)}, ${heard(later.viewers[0]!)}, ${level}`,
    'sound goes on',
  ];
  yield ['One viewer at 300 kbit/s: frames that others lose', percent(lost), '< 1 %'];
  line.downKbps = Infinity;
  const startMs = performance.now();
  await far.untilViewer(viewer => viewer.level === 'full');
  yield [
    'One viewer at 300 kbit/s: back at the top level after',
    ms(performance.now() - startMs),
    '≤ 30 s',
  ];
}

async function* sourceRows(studio: Studio, viewers: readonly StreamTab[]): AsyncGenerator<Row> {
  const { source, lab } = studio;
  await sleep(SETTLE_MS);
  const span = await studio.record(viewers, FAULT_MS, () => source.call('replaceTracks', {}));
  yield ['Longest pause between pictures: `replaceTrack`', pauseOf(span), 'no stall'];

  await source.tab.page.reload();
  await source.join(lab, 'member');
  await sleep(1_000); // The viewers play the rest of their buffers.
  const startMs = await source.call('publish', SETTINGS);
  const firstMs = await Promise.all(
    viewers.map(async viewer => {
      const { pictures } = await viewer.record(all =>
        all.pictures.some(({ atMs }) => atMs > startMs),
      );
      return pictures.find(({ atMs }) => atMs > startMs)!.atMs - startMs;
    }),
  );
  yield [
    'The source reloads: `publish` to the last viewer’s picture',
    ms(Math.max(...firstMs)),
    '≤ 3 s',
  ];
}
