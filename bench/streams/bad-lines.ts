/* One viewer behind a line that loses packets or is too slow, next to others on good lines. */
import { setTimeout as sleep } from 'node:timers/promises';
import { ms } from '../quantile.ts';
import type { Row } from '../table.ts';
import { Line } from './line.ts';
import { heardShare, isWrong, longestGapMs, type Records } from './records.ts';
import type { StreamTab } from './stream-tab.ts';
import { percent, SETTLE_MS, type Studio } from './studio.ts';

const LOSSY_MS = 60_000;
const SLOW_MS = 25_000;
/** The pictures that were on their way when the line became slow have drained by then. */
const DRAIN_MS = 5_000;
const LOW_KBPS = 150;
/** With fewer viewers, the slow one would be a fifth of them, and the source would lower the bitrate. */
const OTHER_COUNT = 5;

export async function* measureLoss(studio: Studio): AsyncGenerator<Row> {
  await studio.source.call('publish', {});
  const line = new Line();
  const far = await addFarViewer(studio, line);
  Object.assign(line, { delayMs: 25, lossRatio: 0.03 });
  const { source, viewers } = await studio.record([far], LOSSY_MS);
  const [{ pictures, sounds }] = viewers as [Records];
  const { targetKbps } = await studio.source.call('source');
  const { bufferMs } = await far.call('viewer');
  const end = `in the end ${targetKbps} kbit/s, and a buffer of ${ms(bufferMs)}`;
  yield ['**50 ms round trip, 3 % loss**', `${line.droppedCount} packets lost; ${end}`, ''];
  yield ['Frames shown', percent(pictures.length / source.encoded.length), '≥ 95 %'];
  yield ['Wrong pictures', String(pictures.filter(isWrong).length), '0'];
  yield ['Time with sound', percent(heardShare(sounds)), ''];
}

export async function* measureSlowLine(studio: Studio): AsyncGenerator<Row> {
  await studio.source.call('publish', {});
  const line = new Line();
  const far = await addFarViewer(studio, line);
  const others: StreamTab[] = [];
  while (others.length < OTHER_COUNT) others.push(await studio.addViewer({ mode: 'relay' }));
  await sleep(SETTLE_MS);

  line.downKbps = 300;
  const { source, viewers, otherLoad } = await studio.record([far, ...others], SLOW_MS);
  const { level, bufferMs } = await far.call('viewer');
  line.downKbps = Infinity;
  const startMs = performance.now();
  await far.untilViewer(viewer => viewer.level === 'full');
  const recoveryMs = performance.now() - startMs;

  const [{ pictures, sounds }, ...rest] = viewers as [Records, ...Records[]];
  const silenceMs = longestGapMs([...sounds.filter(({ hz }) => hz > 0), ...sounds.slice(-1)]);
  const lost = Math.max(...rest.map(viewer => 1 - arrivedShare(source, viewer)));
  const end = `in the end level \`${level}\`, and a buffer of ${ms(bufferMs)}`;
  yield ['**One viewer at 300 kbit/s**', `${pictures.length} pictures; ${end}`, ''];
  const sound = `${percent(heardShare(sounds))}, ${ms(silenceMs)}`;
  yield ['Its time with sound, its longest silence', sound, 'sound goes on'];
  const later = sounds.filter(({ atMs }) => atMs >= sounds[0]!.atMs + DRAIN_MS);
  yield ['Its time with sound after the first 5 s', percent(heardShare(later)), 'sound goes on'];
  yield ['Its wrong pictures', String(pictures.filter(isWrong).length), '0'];
  yield ['Frames that the others lose', percent(lost), '< 1 %'];
  yield ['Load of other programs', percent(otherLoad), ''];
  yield ['Back at the top level after', ms(recoveryMs), '≤ 30 s'];
}

/** The source loop lowers the bitrate this far, which the test picture cannot reach at 360p. */
export async function* measureLowBitrate(studio: Studio): AsyncGenerator<Row> {
  await studio.source.call('publish', { kbps: LOW_KBPS });
  const viewer = await studio.addViewer({ mode: 'compare' });
  const { pictures } = (await studio.record([viewer], SLOW_MS)).viewers[0]!;
  const { kbps, height } = await studio.source.call('source');
  const title = `**A target of ${LOW_KBPS} kbit/s**`;
  yield [title, `in the end ${kbps} kbit/s at ${height}p`, `≤ 1.1 × the target`];
  yield ['Wrong pictures', `${pictures.filter(isWrong).length} of ${pictures.length}`, '0'];
}

async function addFarViewer(studio: Studio, line: Line): Promise<StreamTab> {
  const far = await studio.addViewer({ mode: 'compare', hasSound: true, uploadKbps: 0 }, line);
  await sleep(SETTLE_MS);
  return far;
}

/** The share of the span's frames that have reached a viewer. The last second may be on its way. */
function arrivedShare({ encoded }: Records, { arrived }: Records): number {
  const timestamps = new Set(arrived.map(({ timestamp }) => timestamp));
  const sent = encoded.slice(3, -30);
  return sent.filter(({ timestamp }) => timestamps.has(timestamp)).length / sent.length;
}
