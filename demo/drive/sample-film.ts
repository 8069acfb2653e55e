import {
  BufferTarget,
  CanvasSource,
  getFirstEncodableVideoCodec,
  Output,
  WebMOutputFormat,
} from 'mediabunny';
import { draw, HEIGHT, SECONDS, WIDTH } from './samples.ts';

const FRAME_RATE = 15;

/** Returns null in a browser that cannot encode WebM. */
export async function encodeFilm(): Promise<Blob | null> {
  const codec = await getFirstEncodableVideoCodec(['vp8', 'vp9']);
  if (!codec) return null;
  const canvas = new OffscreenCanvas(WIDTH, HEIGHT);
  const target = new BufferTarget();
  const output = new Output({ format: new WebMOutputFormat(), target });
  const source = new CanvasSource(canvas, { codec, bitrate: 600_000, latencyMode: 'realtime' });
  output.addVideoTrack(source, { frameRate: FRAME_RATE });
  await output.start();
  for (let frame = 0; frame < SECONDS * FRAME_RATE; frame++) {
    draw(canvas, frame / FRAME_RATE);
    await source.add(frame / FRAME_RATE, 1 / FRAME_RATE);
  }
  await output.finalize();
  return target.buffer && new Blob([target.buffer]);
}
