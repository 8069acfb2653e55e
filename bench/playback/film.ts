import {
  BufferTarget,
  EncodedPacket,
  EncodedVideoPacketSource,
  Mp4OutputFormat,
  Output,
} from 'mediabunny';

const FPS = 24;

export interface FilmOptions {
  readonly seconds: number;
  /** The picture is 16 : 9. */
  readonly height: number;
  readonly kbps: number;
}

type Encoded = { packet: EncodedPacket; metadata: EncodedVideoChunkMetadata | undefined };

/** One second of moving blocks in VP9, beginning with a key frame. */
async function encodeSecond({ height, kbps }: FilmOptions): Promise<Encoded[]> {
  const width = (height * 16) / 9;
  const canvas = new OffscreenCanvas(width, height);
  const context = canvas.getContext('2d')!;
  const encoded: Encoded[] = [];
  const encoder = new VideoEncoder({
    output: (chunk, metadata) =>
      encoded.push({ packet: EncodedPacket.fromEncodedChunk(chunk), metadata }),
    error: reportError,
  });
  const codec = 'vp09.00.21.08';
  encoder.configure({
    codec,
    width,
    height,
    bitrate: kbps * 1000,
    framerate: FPS,
    latencyMode: 'realtime',
  });
  for (let i = 0; i < FPS; i++) {
    for (let block = 0; block < height; block++) {
      context.fillStyle = `hsl(${Math.random() * 360} 80% ${Math.random() * 100}%)`;
      context.fillRect(Math.random() * width, Math.random() * height, 12, 12);
    }
    const frame = new VideoFrame(canvas, { timestamp: (i * 1e6) / FPS, duration: 1e6 / FPS });
    encoder.encode(frame, { keyFrame: i === 0 });
    frame.close();
  }
  await encoder.flush();
  encoder.close();
  return encoded;
}

/** An MP4 film with its index at the end, as cameras write it. It repeats one second, which is cheap to encode. */
export async function makeFilm(options: FilmOptions): Promise<Blob> {
  const second = await encodeSecond(options);
  const output = new Output({
    format: new Mp4OutputFormat({ fastStart: false }),
    target: new BufferTarget(),
  });
  const source = new EncodedVideoPacketSource('vp9');
  output.addVideoTrack(source, { frameRate: FPS });
  await output.start();
  for (let start = 0; start < options.seconds; start++) {
    for (const { packet, metadata } of second) {
      await source.add(packet.clone({ timestamp: start + packet.timestamp }), metadata);
    }
  }
  await output.finalize();
  return new Blob([output.target.buffer!], { type: 'video/mp4' });
}
