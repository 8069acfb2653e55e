import { decode } from '../core/kernel/codec.ts';
import { partitionOf } from '../core/replication/content/partition-key.ts';
import { partitionKey, toSortKey } from '../core/replication/content/sort-key.ts';
import { FilesError, type FilesErrorCode } from '../services/files/errors.ts';
import { isInline, parseRecord } from '../services/files/keeping/record.ts';
import { SHARDS } from '../services/files/keeping/rows.ts';
import type { Files } from '../services/files/types.ts';
import { BLOCK_BYTES, type Block, type FileHead, type StoredItem } from './format.ts';

const PARTITIONS = new Set(SHARDS.map(shard => partitionKey(`tabring/files/${shard}`)));

/** These errors concern one file. Any other one ends the backup. */
const MISSING = new Set<FilesErrorCode>(['away', 'lost', 'denied', 'damaged', 'gone', 'not-found']);

/** Files whose first bytes are requested ahead: it takes seconds to find that a file's keepers are away. */
const AHEAD_COUNT = 8;

type Reading = {
  readonly head: FileHead;
  readonly reader: ReadableStreamDefaultReader<Uint8Array>;
  readonly first: Promise<ReadableStreamReadResult<Uint8Array>>;
};

/** Finds the pinned files among the items of a snapshot; see `services/files/keeping/rows.ts`. */
export class PinnedFiles {
  readonly #nowMs: number;
  readonly #heads = new Map<string, FileHead>();
  readonly #pinned = new Set<string>();

  /** `nowMs`: the ring's shared time, by which temporary pins end. */
  constructor(nowMs: number) {
    this.#nowMs = nowMs;
  }

  /** Those whose bytes are not among the items. */
  get heads(): FileHead[] {
    return [...this.#heads.values()].filter(({ id }) => this.#pinned.has(id));
  }

  note([key, bytes]: StoredItem): void {
    const partition = partitionOf(key);
    if (partition === null || !PARTITIONS.has(partition)) return;
    const [kind, id = ''] = toSortKey(key.slice(partition.length)).split('/', 2);
    const value = decode(bytes)?.value;
    const hasEnded = typeof value === 'number' && value <= this.#nowMs;
    if ((kind === 'p' || kind === 't') && !hasEnded) this.#pinned.add(id);
    const record = kind === 'r' ? parseRecord(value) : null;
    if (record && !isInline(record)) {
      this.#heads.set(id, { id, size: record.size, copies: record.copies });
    }
  }
}

/** The blocks of these files. A file that cannot be read ends early, with a block that says why. */
export async function* blocksOfFiles(
  files: Files,
  heads: readonly FileHead[],
  signal: AbortSignal,
): AsyncGenerator<Block> {
  const ahead: Reading[] = [];
  const begin = (head: FileHead): void => {
    const reader = files.read(head.id, { signal }).getReader();
    const first = reader.read();
    first.catch(() => {}); // It is awaited in its turn.
    ahead.push({ head, reader, first });
  };
  try {
    heads.slice(0, AHEAD_COUNT).forEach(begin);
    for (let next = AHEAD_COUNT; ahead[0]; next++) {
      yield* blocksOf(ahead[0]);
      ahead.shift();
      heads.slice(next, next + 1).forEach(begin);
    }
  } finally {
    for (const { reader } of ahead) reader.cancel().catch(() => {}); // It may have failed already.
  }
}

async function* blocksOf({ head, reader, first }: Reading): AsyncGenerator<Block> {
  yield { kind: 'file', body: head };
  try {
    for (let next = await first; !next.done; next = await reader.read()) {
      for (let at = 0; at < next.value.length; at += BLOCK_BYTES) {
        yield { kind: 'data', body: next.value.subarray(at, at + BLOCK_BYTES) };
      }
    }
  } catch (error) {
    if (!(error instanceof FilesError) || !MISSING.has(error.code)) throw error;
    yield { kind: 'missing', body: { id: head.id, code: error.code } };
  }
}
