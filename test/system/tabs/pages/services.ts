import * as v from 'valibot';
import { Tabring, type JoinOptions } from '../../../../src/index.ts';
import { collection } from '../../../../src/services/collections/index.ts';
import { openFiles } from '../../../../src/services/files/index.ts';
import * as streams from '../../../../src/services/streams/index.ts';

/* A page with the services. It has `Tabring` and `streams` under the same names as a page of `releasedPage`. */
declare global {
  interface Window {
    streams: typeof streams;
  }
}

const row = v.object({ id: v.number(), title: v.string(), due: v.number(), slug: v.string() });

/** Uncaught errors, and the ring's problems. */
const problems: string[] = [];
addEventListener('error', ({ message }) => problems.push(message));
addEventListener('unhandledrejection', ({ reason }) => problems.push(String(reason)));

async function start(network: string, options: Partial<JoinOptions> = {}): Promise<void> {
  const ring = await Tabring.join({ network, ...options });
  ring.on('problem', ({ error }) => problems.push(`${error.code}: ${error.message}`));
  const tasks = collection(ring, 'tasks', {
    row,
    indexes: { due: ['due'] },
    unique: { slug: ['slug'] },
    search: ['title'],
  });
  Object.assign(window, { ring, tasks, files: await openFiles(ring) });
}

/** Bytes that depend only on the size. */
function sample(size: number): Uint8Array<ArrayBuffer> {
  return Uint8Array.from({ length: size }, (_, i) => Math.imul(i + size, 0x9e3779b1) >>> 24);
}

async function isSample(data: Blob | ReadableStream, size: number): Promise<boolean> {
  const bytes = new Uint8Array(await new Response(data).arrayBuffer());
  return bytes.length === size && sample(size).every((byte, i) => byte === bytes[i]);
}

Object.assign(window, { Tabring, streams, problems, start, sample, isSample });
