import type { Environment } from '../../index.ts';
import { PIECE_BYTES, pieceCountOf } from './disk/disk.ts';
import { checks } from './errors.ts';
import type { Bytes } from './manifest.ts';
import type { Fetch } from './swarm/fetch.ts';
import type { ByteRange } from './worker/range.ts';

/** A stream fetches what its reader will take in this time, within these numbers of pieces. */
const AHEAD_MS = 20_000;
const AHEAD_COUNT_MIN = 4;
const AHEAD_COUNT_MAX = 128;

/** The reader's rate is averaged over at least this time, so that its first piece does not look fast. */
const RATE_MS_MIN = 1_000;

/** A `Blob` is built from parts of this many pieces. The browser can move finished parts out of memory. */
const PART_COUNT = 16;

/** Reads a range of a file chunk by chunk. A chunk is a view of a checked piece, and must not be changed. */
class RangeReader {
  readonly #fetch: Fetch;
  readonly #to: number;
  #at: number;

  constructor(fetch: Fetch, { from, to }: ByteRange) {
    this.#fetch = fetch;
    this.#at = from;
    this.#to = to;
  }

  /** Resolves to null at the end. With a limit, that many pieces are fetched in order; otherwise all, in any order. */
  async next(aheadCount = Infinity): Promise<Bytes | null> {
    const { size } = await this.#fetch.manifest();
    if (this.#at > size) throw checks.refusal('from', `at most the size of ${size}`, this.#at);
    const end = Math.min(this.#to, size);
    if (this.#at >= end) return null;
    const from = Math.floor(this.#at / PIECE_BYTES);
    const to = Math.min(from + aheadCount, pieceCountOf(end));
    const piece = await this.#fetch.piece({ from, to, isOrdered: aheadCount < Infinity });
    const chunk = piece.subarray(this.#at - from * PIECE_BYTES, end - from * PIECE_BYTES);
    this.#at += chunk.length;
    return chunk;
  }
}

/** A stream that begins its fetch with the first read. */
export function streamOf(
  begin: () => Fetch,
  range: ByteRange,
  environment: Environment,
): ReadableStream<Bytes> {
  let state: { fetch: Fetch; reader: RangeReader; beganMs: number } | null = null;
  let pieceCount = 0;
  const next = (): Promise<Bytes | null> => {
    if (!state) {
      const fetch = begin();
      state = { fetch, reader: new RangeReader(fetch, range), beganMs: environment.now() };
    }
    const piecesPerMs = pieceCount++ / Math.max(environment.now() - state.beganMs, RATE_MS_MIN);
    const aheadCount = Math.max(Math.ceil(piecesPerMs * AHEAD_MS), AHEAD_COUNT_MIN);
    return state.reader.next(Math.min(aheadCount, AHEAD_COUNT_MAX));
  };
  const source: UnderlyingDefaultSource<Bytes> = {
    pull: async controller => {
      let chunk: Bytes | null = null;
      try {
        chunk = await next();
      } finally {
        if (!chunk) state?.fetch.end();
      }
      // The reader may change or transfer its chunk, while the piece is still served to others.
      if (chunk) controller.enqueue(chunk.slice());
      else controller.close();
    },
    cancel: () => state?.fetch.end(),
  };
  return new ReadableStream(source, { highWaterMark: 0 });
}

export async function blobOf(fetch: Fetch, range: ByteRange, type: string): Promise<Blob> {
  const reader = new RangeReader(fetch, range);
  const parts: Blob[] = [];
  const chunks: Bytes[] = [];
  for (let chunk = await reader.next(); chunk; chunk = await reader.next()) {
    if (chunks.push(chunk) === PART_COUNT) parts.push(new Blob(chunks.splice(0)));
  }
  return new Blob([...parts, ...chunks], { type });
}
