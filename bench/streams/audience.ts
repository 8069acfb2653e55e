/* The delay and the source's processor time, against a bare tree and mesh WebRTC. */
import { setTimeout as sleep } from 'node:timers/promises';
import { median, ms, quantile } from '../quantile.ts';
import type { Recording } from './page/recorder.ts';
import { delayMsOf, isWrong } from './records.ts';
import type { StreamTab } from './stream-tab.ts';
import { IS_TRIAL, percent, travelsMs, type Row, type Span, type Studio } from './studio.ts';

const VIEWER_COUNT = IS_TRIAL ? 5 : 12;
/** As many viewers as two cores can decode for. The others only relay. */
const DECODER_COUNT = IS_TRIAL ? 4 : 6;
const MESH_COUNT = 4;
const SETTLE_MS = IS_TRIAL ? 500 : 2_000;
const SPAN_MS = IS_TRIAL ? 2_000 : 6_000;
/** Two places in each tab give the few decoders a tree of depth 2. */
const PLACES = 2;
const UPLOAD = { uploadKbps: 1_500 };

const recordingOf = (index: number): Recording => ({
  mode: index === DECODER_COUNT - 1 ? 'draw' : 'decode',
});

const framesPerSecond = (count: number): string => ((1_000 * count) / SPAN_MS).toFixed(1);

export async function* measureAudience(studio: Studio): AsyncGenerator<Row> {
  const { source } = studio;
  const viewers: StreamTab[] = [];
  const addTabs = async (count: number): Promise<void> => {
    while (viewers.length < count) viewers.push(await studio.addTab());
  };
  const stop = (): Promise<unknown> =>
    Promise.all([source, ...viewers].map(tab => tab.call('stop')));

  await addTabs(MESH_COUNT);
  await source.call('startMedia');
  for (const viewer of viewers) await connect(source, viewer, 'mesh');
  await sleep(2 * SETTLE_MS); // WebRTC starts at a low bitrate.
  const before = await source.call('meshFrames');
  const mesh = await studio.record([], SPAN_MS);
  const meshCount = ((await source.call('meshFrames')) - before) / MESH_COUNT;
  await stop();

  await addTabs(DECODER_COUNT);
  await source.call('startMedia');
  const idle = await studio.record([], SPAN_MS / 2);
  const shown = yield* measureShow(studio, viewers);
  await stop();
  await startBareTree(source, viewers);
  yield* travelRows(shown, await settled(studio, viewers));
  await stop();

  await source.call('publish', {});
  await viewers[0]!.call('watch', { mode: 'relay' });
  const one = await settled(studio, []);
  await addTabs(VIEWER_COUNT);
  for (const viewer of viewers.slice(1)) {
    await viewer.call('watch', { mode: 'relay' });
    await viewer.untilViewer(({ state }) => state === 'playing');
  }
  const all = await settled(studio, viewers);
  const travels = travelsMs(all);
  yield [`${VIEWER_COUNT} viewers that only relay`, `all browsers ${loadOf(all)}`, ''];
  yield [
    'Encoder to viewer: median, 95th percentile',
    `${ms(median(travels))}, ${ms(quantile(travels, 0.95))}`,
    '',
  ];
  yield ['Source that only draws the test picture', `${percent(idle.sourceLoad)} of a core`, ''];
  yield* loadRows({ one, all, mesh }, meshCount);
}

function* travelRows(stream: Span, bare: Span): Generator<Row> {
  for (const share of [0.5, 0.95]) {
    const [own, other] = [quantile(travelsMs(stream), share), quantile(travelsMs(bare), share)];
    const figure = `Encoder to viewer, ${100 * share}th percentile: stream, bare tree`;
    yield [figure, `${ms(own)}, ${ms(other)}: ${(own / other).toFixed(2)} ×`, '≤ 2 ×'];
  }
  yield ['All browsers with the bare tree', loadOf(bare), ''];
}

async function settled(studio: Studio, viewers: readonly StreamTab[]): Promise<Span> {
  await sleep(SETTLE_MS);
  return studio.record(viewers, SPAN_MS);
}

function loadOf({ sourceLoad, viewersLoad }: Span): string {
  return `${percent(sourceLoad + viewersLoad)} of a core`;
}

async function* measureShow(
  studio: Studio,
  viewers: readonly StreamTab[],
): AsyncGenerator<Row, Span> {
  await studio.source.call('publish', UPLOAD);
  const firstMs: number[] = [];
  for (const [i, viewer] of viewers.entries()) {
    const startMs = await viewer.call('watch', { ...recordingOf(i), ...UPLOAD });
    const { pictures } = await viewer.record(all => all.pictures.length > 0);
    firstMs.push(pictures[0]!.atMs - startMs);
  }
  const span = await settled(studio, viewers);
  const { depth, kbps } = await studio.source.call('source');
  const pictures = span.viewers.flatMap(viewer => viewer.pictures);
  const delays = pictures.map(delayMsOf);
  // Frames that a viewer did not get count as not shown.
  const offered = span.viewers.reduce(
    (sum, viewer) => sum + Math.max(viewer.arrived.length, span.source.encoded.length),
    0,
  );
  yield [
    `${DECODER_COUNT} viewers that decode, one of which draws`,
    `depth ${depth}, ${kbps} kbit/s; all browsers ${loadOf(span)}`,
    '',
  ];
  yield [
    'First picture: median, slowest',
    `${ms(median(firstMs))}, ${ms(Math.max(...firstMs))}`,
    '≤ 1 s',
  ];
  yield [
    'Frames shown within 500 ms',
    percent(delays.filter(each => each <= 500).length / offered),
    '≥ 95 %',
  ];
  yield [
    'Drawing to showing: median, 95th percentile',
    `${ms(median(delays))}, ${ms(quantile(delays, 0.95))}`,
    '',
  ];
  yield ['Unreadable frame numbers', String(pictures.filter(isWrong).length), '0'];
  return span;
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

/** A tree with as many places in each tab as the stream has. */
async function startBareTree(source: StreamTab, viewers: readonly StreamTab[]): Promise<void> {
  for (const [i, viewer] of viewers.entries()) {
    await connect(viewers[Math.floor(i / PLACES) - 1] ?? source, viewer, 'bare');
    await viewer.call('watchBare', recordingOf(i));
  }
  await source.call('startMedia');
  await source.call('sendBare');
}

async function connect(parent: StreamTab, child: StreamTab, kind: 'mesh' | 'bare'): Promise<void> {
  await parent.call('accept', await child.call('answer', await parent.call('offer', kind)));
}
