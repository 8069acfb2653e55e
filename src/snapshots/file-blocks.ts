import type { Tabring } from '../index.ts';
import { codeOf, imported } from '../kit/errors.ts';
import { PASSING } from '../services/files/passing.ts';
import type { Files } from '../services/files/types.ts';
import { BLOCK_BYTES, type Block, type FileHead } from './format.ts';

/** These errors end the backup. After any other one of the library, the rows and the other files are still worth keeping. */
const ENDINGS = new Set<unknown>(['aborted', 'closed', 'left']);

/** Files whose first bytes are requested ahead: it takes seconds to find that a file's keepers are away. */
const AHEAD_COUNT = 8;

/** What the blocks of one file add to its bytes, at most: a share of them, and the blocks `file` and `missing`. */
const OVERHEAD = { share: 1e-4, bytes: 256 } as const;

/** How often the application may open or close the files while one of them is read. */
const REOPEN_COUNT_MAX = 16;

export interface FilesRequest {
  readonly ring: Tabring;
  /** The caller's handle, if it has passed one. */
  readonly files: Files | boolean;
  readonly signal: AbortSignal;
  /** How much the snapshot may still grow. */
  readonly roomBytes: () => number;
}

type Reading = {
  readonly head: FileHead;
  readonly chunks: AsyncGenerator<Uint8Array, void>;
  readonly first: Promise<IteratorResult<Uint8Array, void>>;
};

/** The blocks of these files. A file that cannot be read, or does not fit, ends early with a block that says why. */
export async function* blocksOfFiles(
  heads: readonly FileHead[],
  request: FilesRequest,
): AsyncGenerator<Block> {
  const source = new FileSource(request);
  const ahead = new Map<FileHead, Reading>();
  const fitting = fittingOf(heads, request.roomBytes());
  const begin = (head: FileHead): void => {
    const chunks = source.read(head.id);
    const first = chunks.next();
    first.catch(() => {}); // It is awaited in its turn.
    ahead.set(head, { head, chunks, first });
  };
  try {
    fitting.splice(0, AHEAD_COUNT).forEach(begin);
    for (const head of heads) {
      yield { kind: 'file', body: head };
      const reading = ahead.get(head);
      if (!reading) {
        yield { kind: 'missing', body: { id: head.id, code: 'no-space' } };
        continue;
      }
      yield* blocksOf(reading);
      ahead.delete(head);
      fitting.splice(0, 1).forEach(begin);
    }
  } finally {
    await source.close();
  }
}

function fittingOf(heads: readonly FileHead[], roomBytes: number): FileHead[] {
  let leftBytes = roomBytes - (heads.length + 1) * OVERHEAD.bytes;
  return heads.filter(({ size }) => {
    const bytes = size * (1 + OVERHEAD.share);
    if (bytes > leftBytes) return false;
    leftBytes -= bytes;
    return true;
  });
}

async function* blocksOf({ head, chunks, first }: Reading): AsyncGenerator<Block> {
  try {
    for (let next = await first; !next.done; next = await chunks.next()) {
      for (let at = 0; at < next.value.length; at += BLOCK_BYTES) {
        yield { kind: 'data', body: next.value.subarray(at, at + BLOCK_BYTES) };
      }
    }
  } catch (error) {
    const code = codeOf(error);
    if (typeof code !== 'string' || ENDINGS.has(code)) throw error;
    yield { kind: 'missing', body: { id: head.id, code } };
  }
}

/** Reads files with the caller's handle, or else with one that it opens for the first file. */
class FileSource {
  readonly #ring: Tabring;
  readonly #given: Files | null;
  readonly #ending = new AbortController();
  readonly #signal: AbortSignal;
  #own: Promise<Files> | null = null;

  constructor({ ring, files, signal }: FilesRequest) {
    this.#ring = ring;
    this.#given = typeof files === 'boolean' ? null : files;
    this.#signal = AbortSignal.any([signal, this.#ending.signal]);
  }

  async *read(id: string): AsyncGenerator<Uint8Array, void> {
    let from = 0;
    for (let count = 0; ; count++) {
      this.#signal.throwIfAborted();
      const opening = this.#given ?? this.#openOwn();

      try {
        const options = { from, signal: this.#signal, [PASSING]: true };
        const reader = (await opening).read(id, options).getReader();
        for (let next = await reader.read(); !next.done; next = await reader.read()) {
          from += next.value.length;
          yield next.value;
        }
        return;
      } catch (error) {
        const hasEnded = this.#ring.status === 'left' || count === REOPEN_COUNT_MAX;
        if (codeOf(error) !== 'closed' || this.#given || hasEnded) throw error;
        if (this.#own === opening) this.#own = null;
      }
    }
  }

  async close(): Promise<void> {
    this.#ending.abort();
    const [own] = await Promise.allSettled([this.#own]); // A read has thrown its error.
    if (own.status === 'fulfilled') await own.value?.close();
  }

  #openOwn(): Promise<Files> {
    this.#own ??= this.#open();
    return this.#own;
  }

  async #open(): Promise<Files> {
    const loading = imported(import('../services/files/open-files.ts'));
    return (await this.#ring.environment.external(loading)).openReader(this.#ring);
  }
}
