/* Twelve viewers: delay and the source's processor time, against a bare tree and mesh WebRTC. */
import { setTimeout as sleep } from 'node:timers/promises';
import { median, ms, quantile } from '../quantile.ts';
import type { Recording } from './page/recorder.ts';
import { delayMsOf, isWrong, skewsMs } from './records.ts';
import type { StreamTab } from './stream-tab.ts';
import { IS_TRIAL, percent, travelsMs, type Row, type Span, type Studio } from './studio.ts';

const VIEWER_COUNT = IS_TRIAL ? 5 : 12;
const MESH_COUNT = 4;
const SETTLE_MS = IS_TRIAL ? 500 : 4_000;
const SPAN_MS = IS_TRIAL ? 2_000 : 10_000;
const PLACES = { source: 4, viewer: 3 };

/** All viewers decode. The last two draw, and the last one plays sound. */
function recordingOf(index: number): Recording {
  return {
    mode: index < VIEWER_COUNT - 2 ? 'decode' : 'draw',
    hasSound: index === VIEWER_COUNT - 1,
  };
}

const framesPerSecond = (count: number): string => ((1_000 * count) / SPAN_MS).toFixed(1);

export async function* measureAudience(studio: Studio): AsyncGenerator<Row> {
  const { source } = studio;
  const viewers: StreamTab[] = [];
  for (let i = 0; i < VIEWER_COUNT; i++) viewers.push(await studio.addTab());
  const stop = (): Promise<unknown> =>
    Promise.all([source, ...viewers].map(tab => tab.call('stop')));
  const settled = (tabs: readonly StreamTab[]): Promise<Span> =>
    sleep(SETTLE_MS).then(() => studio.record(tabs, SPAN_MS));

  await source.call('publish', {});
  const firstMs = [await timeToPicture(viewers[0]!, 0)];
  const one = await settled(viewers.slice(0, 1));
  for (let i = 1; i < VIEWER_COUNT; i++) firstMs.push(await timeToPicture(viewers[i]!, i));
  const all = await settled(viewers);
  const { depth, kbps } = await source.call('source');
  yield ['Depth of the tree, and video bitrate', `${depth}, ${kbps} kbit/s`, ''];
  yield [
    'First picture: median, slowest',
    `${ms(median(firstMs))}, ${ms(Math.max(...firstMs))}`,
    '≤ 1 s',
  ];
  yield* pictureRows(all);
  await stop();

  await startBareTree(source, viewers);
  const bare = await settled(viewers);
  for (const share of [0.5, 0.95]) {
    const [own, other] = [quantile(travelsMs(all), share), quantile(travelsMs(bare), share)];
    const figure = `Encoder to viewer, ${100 * share}th percentile: stream, bare tree`;
    yield [figure, `${ms(own)}, ${ms(other)}: ${(own / other).toFixed(2)} ×`, '≤ 2 ×'];
  }
  const loads = [all, bare].map(span => percent(span.sourceLoad + span.viewersLoad));
  yield ['All browsers, share of a core: stream, bare tree', loads.join(', '), ''];
  await stop();

  await source.call('startMedia');
  for (const viewer of viewers.slice(0, MESH_COUNT)) await connect(source, viewer, 'mesh');
  await sleep(2 * SETTLE_MS); // WebRTC starts at a low bitrate.
  const before = await source.call('meshFrames');
  const mesh = await studio.record([], SPAN_MS);
  const meshCount = ((await source.call('meshFrames')) - before) / MESH_COUNT;
  yield* loadRows({ one, all, mesh }, meshCount);
}

async function timeToPicture(viewer: StreamTab, index: number): Promise<number> {
  const startMs = await viewer.call('watch', recordingOf(index));
  const { pictures } = await viewer.record(all => all.pictures.length > 0);
  return pictures[0]!.atMs - startMs;
}

function* pictureRows({ source, viewers }: Span): Generator<Row> {
  const pictures = viewers.flatMap(viewer => viewer.pictures);
  const delays = pictures.map(delayMsOf);
  const arrivedCount = viewers.reduce((sum, viewer) => sum + viewer.arrived.length, 0);
  const inTime = delays.filter(delayMs => delayMs <= 500).length;
  const offered = Math.max(arrivedCount, viewers.length * source.encoded.length);
  yield ['Encoded frames shown within 500 ms', percent(inTime / offered), '≥ 95 %'];
  yield [
    'Drawing to showing: median, 95th percentile',
    `${ms(median(delays))}, ${ms(quantile(delays, 0.95))}`,
    '',
  ];
  yield ['Wrong pictures', String(pictures.filter(isWrong).length), '0'];
  const skews = skewsMs(viewers.at(-1)!.pictures, viewers.at(-1)!.sounds).map(Math.abs);
  yield [
    `Sound against picture, ${skews.length} beeps: median, worst`,
    `${ms(median(skews))}, ${ms(quantile(skews, 1))}`,
    '≤ 80 ms',
  ];
}

function* loadRows(
  { one, all, mesh }: Record<'one' | 'all' | 'mesh', Span>,
  meshCount: number,
): Generator<Row> {
  const load = ({ sourceLoad, source }: Span, count = source.encoded.length): string =>
    `${percent(sourceLoad)} of a core at ${framesPerSecond(count)} frames/s`;
  const ratio = (other: Span): string => `${(all.sourceLoad / other.sourceLoad).toFixed(2)} ×`;
  yield ['Source with 1 viewer', load(one), ''];
  yield [`Source with ${VIEWER_COUNT} viewers`, load(all), ''];
  yield [`Mesh WebRTC with ${MESH_COUNT} viewers`, load(mesh, meshCount), ''];
  yield [`Source with ${VIEWER_COUNT} viewers against 1`, ratio(one), '≤ 1.3 ×'];
  yield [`Source with ${VIEWER_COUNT} viewers against the mesh`, ratio(mesh), '≤ 0.5 ×'];
}

/** A tree with as many places in each tab as the stream has by default. */
async function startBareTree(source: StreamTab, viewers: readonly StreamTab[]): Promise<void> {
  for (const [i, viewer] of viewers.entries()) {
    await connect(
      viewers[Math.floor((i - PLACES.source) / PLACES.viewer)] ?? source,
      viewer,
      'bare',
    );
    await viewer.call('watchBare', recordingOf(i));
  }
  await source.call('startMedia');
  await source.call('sendBare');
}

async function connect(parent: StreamTab, child: StreamTab, kind: 'mesh' | 'bare'): Promise<void> {
  await parent.call('accept', await child.call('answer', await parent.call('offer', kind)));
}
