import { Tabring, type PeerId, type Pipe } from '../../src/index.ts';

/** The buffer with which a bare data channel is fastest. */
const BARE_BUFFER_BYTES = 256 * 1024;

const signaling = new URLSearchParams(location.search).get('signaling') ?? undefined;
const ring = await Tabring.join({
  replicationDegree: 4, // The benchmark waits for that number of cells.
  network: 'pipes',
  signaling,
  role: 'member',
  store: 'memory',
  placement: 'spread',
});

const seen = { sunkBytes: 0, suspicions: 0 };
ring.on('trace', ({ entry }) => {
  if (entry.data?.type === 'detector.suspect') seen.suspicions += 1;
});

// On both kinds of channel, a message of one byte ends a transfer and is answered.
ring.accept('sink', async pipe => {
  for await (const message of pipe) {
    seen.sunkBytes += message.length;
    if (message.length === 1) pipe.send(message);
  }
});
ring.accept('unread', () => {});

const connection = new RTCPeerConnection();
const bare = connection.createDataChannel('bare', { negotiated: true, id: 0 });
bare.binaryType = 'arraybuffer';
bare.bufferedAmountLowThreshold = BARE_BUFFER_BYTES / 2;

function next(target: EventTarget, type: string): Promise<unknown> {
  return new Promise(resolve => target.addEventListener(type, resolve, { once: true }));
}

/** Makes the offer of the bare connection, or the answer to this offer, with all candidates. */
async function describe(offer: string | null): Promise<string> {
  if (offer !== null) {
    await connection.setRemoteDescription({ type: 'offer', sdp: offer });
    bare.onmessage = ({ data }: MessageEvent<ArrayBuffer>) => {
      if (data.byteLength === 1) bare.send(data);
    };
  }
  await connection.setLocalDescription();
  while (connection.iceGatheringState !== 'complete') {
    await next(connection, 'icegatheringstatechange');
  }
  return connection.localDescription!.sdp;
}

async function openBare(answer: string): Promise<void> {
  const opened = next(bare, 'open');
  await connection.setRemoteDescription({ type: 'answer', sdp: answer });
  await opened;
}

export type Transfer = { readonly bytes: number; readonly messageBytes: number };

/** Resolves to the rate in MB/s. */
async function overBare({ bytes, messageBytes }: Transfer): Promise<number> {
  const [message, beganMs] = [new Uint8Array(messageBytes), performance.now()];
  for (let sent = 0; sent < bytes; sent += messageBytes) {
    if (bare.bufferedAmount >= BARE_BUFFER_BYTES) await next(bare, 'bufferedamountlow');
    bare.send(message);
  }
  bare.send(new Uint8Array(1));
  await next(bare, 'message');
  return bytes / 1_000 / (performance.now() - beganMs);
}

/** Resolves to the rate in MB/s of a new pipe. */
async function overPipe(peer: PeerId, { bytes, messageBytes }: Transfer): Promise<number> {
  const pipe = await ring.connect(peer, 'sink');
  const [message, beganMs] = [new Uint8Array(messageBytes), performance.now()];
  for (let sent = 0; sent < bytes; sent += messageBytes) {
    await pipe.ready;
    pipe.send(message);
  }
  pipe.send(new Uint8Array(1));
  await pipe[Symbol.asyncIterator]().next();
  pipe.close();
  return bytes / 1_000 / (performance.now() - beganMs);
}

/** Opens a pipe, and keeps it full for as long as it lasts. */
async function flood(peer: PeerId, name: 'sink' | 'unread'): Promise<void> {
  const pipe: Pipe = await ring.connect(peer, name);
  const run = async (): Promise<void> => {
    while (pipe.send(new Uint8Array(256 * 1024))) await pipe.ready;
  };
  run().catch(() => {}); // The figures show a pipe that has ended early.
}

/** Reads a key ten times a second, whether or not earlier reads have finished. Resolves to their durations. */
async function timeReads(durationMs: number): Promise<number[]> {
  const reads: Promise<number>[] = [];
  for (const endMs = performance.now() + durationMs; performance.now() < endMs;) {
    const beganMs = performance.now();
    reads.push(ring.get('key').then(() => performance.now() - beganMs));
    await new Promise<void>(resolve => ring.after(100, resolve));
  }
  return Promise.all(reads);
}

const bench = { ring, seen, describe, openBare, overBare, overPipe, flood, timeReads };

declare global {
  interface Window {
    pipeBench: typeof bench;
  }
}

window.pipeBench = bench;
