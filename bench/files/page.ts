import { openDisk, PIECE_BYTES } from '../../src/services/files/disk/index.ts';
import { openFiles } from '../../src/services/files/index.ts';
import { Tabring } from '../../src/index.ts';

/** A made-up file repeats itself after so many words. The number is odd, so that no two pieces are alike. */
const PERIOD_WORDS = 1_000_003;

const signaling = new URLSearchParams(location.search).get('signaling') ?? undefined;
const ring = await Tabring.join({
  network: 'swarm',
  signaling,
  role: 'member',
  placement: 'spread',
});

const disk = await openDisk(ring);

// No browser keeps another's files, so every transfer is one that the test has asked for.
const files = await openFiles(ring, { space: 0, copies: 1, disk });

/** The content of a made-up file. Its size is a multiple of four. */
export type Content = { readonly size: number; readonly seed: number };

const wordAt = (index: number, seed: number): number =>
  Math.imul((index % PERIOD_WORDS) + seed, 0x9e3779b1);

/** Adds a `Blob` whose parts share their memory. Resolves to the file's id. */
async function add({ size, seed }: Content): Promise<string> {
  const part = new Blob([new Int32Array(PERIOD_WORDS).map((_, i) => wordAt(i, seed))]);
  const parts = Array.from({ length: Math.ceil(size / part.size) }, () => part);
  return (await files.add(new Blob(parts).slice(0, size))).id;
}

/** Reads a file as a stream, and says whether it has this content. */
async function hasContent(id: string, { size, seed }: Content): Promise<boolean> {
  const reader = files.read(id).getReader();
  let [at, isSame] = [0, true];
  for (let next = await reader.read(); !next.done; next = await reader.read()) {
    for (const word of new Int32Array(next.value.buffer)) {
      if (word !== wordAt(at++, seed)) isSame = false;
    }
  }
  return isSame && at === size / 4;
}

/** Resolves to the milliseconds until the whole file is checked and on this browser's disk. */
async function timeFetch(id: string): Promise<number> {
  const beganMs = performance.now();
  await files.prefetch(id);
  return performance.now() - beganMs;
}

/** How much of a file has been flushed to this browser's disk. Its size is a multiple of a piece. */
function storedBytes(id: string): number {
  const file = disk.file(id);
  return file ? file.size - file.missing * PIECE_BYTES : 0;
}

const swarm = { ring, files, add, hasContent, timeFetch, storedBytes };

declare global {
  interface Window {
    swarm: typeof swarm;
    /** The result of a read that takes longer than a call to the page may. */
    outcome: string | undefined;
  }
}

window.swarm = swarm;
