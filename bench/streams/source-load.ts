/* The source's processor time for one viewer and for twelve, against mesh WebRTC for four. */
import { setTimeout as sleep } from 'node:timers/promises';
import { median, ms, quantile } from '../quantile.ts';
import type { Row } from '../table.ts';
import type { StreamTab } from './stream-tab.ts';
import { percent, SPAN_MS, travelsMs, type Span, type Studio } from './studio.ts';

const VIEWER_COUNT = 12;
const MESH_COUNT = 4;
/** WebRTC starts at a low bitrate. */
const MESH_SETTLE_MS = 4_000;

export async function* measureSourceLoad(studio: Studio): AsyncGenerator<Row> {
  const { source } = studio;
  const viewers = [await studio.addTab()];
  await source.call('startMedia');
  const idle = await studio.record([], SPAN_MS / 2);
  await source.call('publish', {});
  await viewers[0]!.call('watch', { mode: 'relay' });
  const one = await studio.recordSettled([]);
  await studio.stop(viewers);

  while (viewers.length < MESH_COUNT) viewers.push(await studio.addTab());
  const [mesh, meshFrames] = await recordMesh(studio, viewers);

  while (viewers.length < VIEWER_COUNT) viewers.push(await studio.addTab());
  await source.call('publish', {});
  for (const viewer of viewers) {
    await viewer.call('watch', { mode: 'relay' });
    await viewer.untilViewer(({ state }) => state === 'playing');
  }
  const all = await studio.recordSettled(viewers);
  const travels = travelsMs(all);

  const load = (span: Span, frames = span.source.encoded.length): string =>
    `${percent(span.sourceLoad)} of a core at ${((1_000 * frames) / SPAN_MS).toFixed(1)} frames/s`;
  const ratio = (other: Span): string => `${(all.sourceLoad / other.sourceLoad).toFixed(2)} ×`;
  yield ['Source that only draws the test picture', `${percent(idle.sourceLoad)} of a core`, ''];
  yield ['Source with 1 viewer', load(one), ''];
  yield [`Source with ${VIEWER_COUNT} viewers`, load(all), ''];
  yield [`Mesh WebRTC with ${MESH_COUNT} viewers`, load(mesh, meshFrames), ''];
  yield [`Source with ${VIEWER_COUNT} viewers against 1`, ratio(one), '≤ 1.3 ×'];
  yield [`Source with ${VIEWER_COUNT} viewers against the mesh`, ratio(mesh), '≤ 0.5 ×'];
  yield ['Load of the viewers, which only relay', `${percent(all.viewersLoad)} of a core`, ''];
  const travel = `${ms(median(travels))}, ${ms(quantile(travels, 0.95))}`;
  yield ['Encoder to viewer: median, 95th percentile', travel, ''];
}

/** Also returns how many frames the source has encoded for each viewer. */
async function recordMesh(studio: Studio, viewers: readonly StreamTab[]): Promise<[Span, number]> {
  const { source } = studio;
  await source.call('startMedia');
  for (const viewer of viewers) await source.connect(viewer, 'mesh');
  await sleep(MESH_SETTLE_MS);
  const before = await source.call('meshFrames');
  const span = await studio.record([], SPAN_MS);
  const frames = (await source.call('meshFrames')) - before;
  await studio.stop(viewers);
  return [span, frames / viewers.length];
}
