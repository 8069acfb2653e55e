/* Viewers that all decode: their delays, against a fixed tree of bare channels. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { BroadcastSettings } from '../../src/services/streams/index.ts';
import { median, ms, quantile } from '../quantile.ts';
import type { Row } from '../table.ts';
import type { Recording } from './page/recorder.ts';
import { delayMsOf, isWrong, type Picture } from './records.ts';
import type { StreamTab } from './stream-tab.ts';
import { percent, SETTLE_MS, travelsMs, type Span, type Studio } from './studio.ts';

interface Audience {
  readonly viewerCount: number;
  readonly settings: Required<Pick<BroadcastSettings, 'height' | 'frameRate' | 'kbps'>>;
}

const FULL = { height: 360, frameRate: 30, kbps: 600 };
const SMALL = { height: 180, frameRate: 15, kbps: 200 };

/** In ascending order, because even a tab that does not watch takes processor time. */
export const AUDIENCES = {
  six: [{ viewerCount: 6, settings: FULL }],
  twelve: [
    { viewerCount: 12, settings: SMALL },
    { viewerCount: 12, settings: FULL },
  ],
} satisfies Record<string, readonly Audience[]>;

/** Each tab feeds this many others, in both trees. */
const PLACES = 3;
/** On one machine each join delays all viewers, and their buffers take some seconds to shrink again. */
const JOINS_MS = 6_000;

/** The last two viewers draw. They are the deepest in the tree. */
function recordingOf(index: number, { viewerCount }: Audience): Recording {
  return { mode: index >= viewerCount - 2 ? 'draw' : 'decode' };
}

export async function* measureAudience(
  studio: Studio,
  audiences: readonly Audience[],
): AsyncGenerator<Row> {
  const viewers: StreamTab[] = [];
  for (const audience of audiences) {
    while (viewers.length < audience.viewerCount) viewers.push(await studio.addTab());
    await sleep(SETTLE_MS);
    const firstMs = await startStream(studio.source, viewers, audience);
    await sleep(JOINS_MS);
    const stream = await studio.recordSettled(viewers);
    const { depth, kbps } = await studio.source.call('source');
    await studio.stop(viewers);
    await startBareTree(studio.source, viewers, audience);
    const bare = await studio.recordSettled(viewers);
    await studio.stop(viewers);

    const { height, frameRate } = audience.settings;
    const title = `**${viewers.length} viewers, ${height}p at ${frameRate} frames/s**`;
    yield [title, `depth ${depth}, ${kbps} kbit/s`, ''];
    yield ['First picture of each viewer', firstMs.map(each => ms(each)).join(', '), '≤ 1 s'];
    yield* comparisonRows(stream, bare);
  }
}

/** Returns each viewer's time from `watch` to its first picture. */
async function startStream(
  source: StreamTab,
  viewers: readonly StreamTab[],
  audience: Audience,
): Promise<number[]> {
  const uploadKbps = (PLACES + 0.5) * (1.1 * audience.settings.kbps + 48);
  await source.call('publish', { ...audience.settings, uploadKbps });
  const firstMs: number[] = [];
  for (const [i, viewer] of viewers.entries()) {
    const startMs = await viewer.call('watch', { ...recordingOf(i, audience), uploadKbps });
    const { pictures } = await viewer.record(all => all.pictures.length > 0);
    firstMs.push(pictures[0]!.atMs - startMs);
  }
  return firstMs;
}

async function startBareTree(
  source: StreamTab,
  viewers: readonly StreamTab[],
  audience: Audience,
): Promise<void> {
  for (const [i, viewer] of viewers.entries()) {
    await (viewers[Math.floor(i / PLACES) - 1] ?? source).connect(viewer, 'bare');
    await viewer.call('watchBare', recordingOf(i, audience));
  }
  await source.call('startMedia');
  await source.call('sendBare', audience.settings);
}

function* comparisonRows(stream: Span, bare: Span): Generator<Row> {
  const both = (figure: string, of: (span: Span) => string, target = ''): Row => [
    `${figure}: stream, bare tree`,
    `${of(stream)}, ${of(bare)}`,
    target,
  ];
  yield both('Load of all browsers', span => percent(span.sourceLoad + span.viewersLoad));
  yield both('Load of other programs', span => percent(span.otherLoad));
  yield both('Frames encoded', span => String(span.source.encoded.length));
  yield both('Frames shown within 500 ms', span => percent(punctualShare(span)), '≥ 95 %');
  yield both('Drawing to showing, median', span => ms(median(picturesOf(span).map(delayMsOf))));
  for (const share of [0.5, 0.95]) {
    const [own, other] = [quantile(travelsMs(stream), share), quantile(travelsMs(bare), share)];
    const figure = `Encoder to viewer, ${100 * share}th percentile: stream, bare tree`;
    yield [figure, `${ms(own)}, ${ms(other)}: ${(own / other).toFixed(2)} ×`, '≤ 2 ×'];
  }
  yield ['Wrong pictures', String(picturesOf(stream).filter(isWrong).length), '0'];
}

function picturesOf({ viewers }: Span): Picture[] {
  return viewers.flatMap(({ pictures }) => pictures);
}

/** Frames that a viewer did not get count as not shown. */
function punctualShare(span: Span): number {
  const offered = span.viewers.reduce(
    (sum, { arrived }) => sum + Math.max(arrived.length, span.source.encoded.length),
    0,
  );
  return picturesOf(span).filter(picture => delayMsOf(picture) <= 500).length / offered;
}
