import * as v from 'valibot';
import { isSameBytes } from '../core/kernel/bytes.ts';
import { decode } from '../core/kernel/codec.ts';
import { crc32c } from '../runtime/store/crc32c.ts';
import { ByteReader } from './byte-reader.ts';
import { damaged, SnapshotError } from './errors.ts';
import {
  BODIES,
  BODY_BYTES_MAX,
  CHECKSUM_BYTES,
  FORMAT,
  HEAD_BYTES,
  KINDS,
  MAGIC,
  type Block,
} from './format.ts';
import { Tally } from './tally.ts';
import type { SnapshotHeader, SnapshotSource, SnapshotSummary } from './types.ts';

/** How other files begin that are easily taken for a snapshot. */
const OTHER_FILES = [
  ['\x89tabring', 'it is the export of one peer, which Tabring.import takes'],
  ['age-encryption', 'it is encrypted with age, so decrypt it first'],
  ['-----BEGIN AGE', 'it is encrypted with age, so decrypt it first'],
] as const;

/** Reads the blocks of a snapshot, and checks each before it is returned. It keeps one block in memory. */
export class BlockReader {
  readonly #bytes: ByteReader;
  readonly #tally = new Tally();
  #checksum = 0;
  #isOver = false;

  /** Reads the file up to its header. The caller must close the reader. */
  static async open(source: SnapshotSource, signal?: AbortSignal): Promise<BlockReader> {
    const reader = new BlockReader(await ByteReader.open(source, signal));
    try {
      await reader.#readSignature();
      await reader.next();
      return reader;
    } catch (error) {
      reader.close();
      throw error;
    }
  }

  private constructor(bytes: ByteReader) {
    this.#bytes = bytes;
  }

  get header(): SnapshotHeader {
    return this.#tally.header;
  }

  /** The contents of the blocks so far. */
  get summary(): SnapshotSummary {
    return this.#tally.summary(this.#bytes.offset);
  }

  /** The next block; null once the trailer and the end of the file have been checked. */
  async next(): Promise<Block | null> {
    if (this.#isOver) return null;
    const { offset } = this.#bytes;
    const head = await this.#readChecked(HEAD_BYTES);
    const kind = KINDS[(head[0] ?? 0) - 1];
    const length = new DataView(head.buffer).getUint32(1, true);
    const block = kind && length <= BODY_BYTES_MAX && parse(kind, await this.#readChecked(length));
    if (!block || !this.#tally.add(block)) {
      throw damaged(`the block at byte ${offset} is not valid`);
    }
    if (block.kind !== 'trailer') return block;
    if ((await this.#bytes.read(1)).length > 0) throw damaged('there are bytes after its end');
    this.#isOver = true;
    return null;
  }

  close(): void {
    this.#bytes.close();
  }

  async #readSignature(): Promise<void> {
    const length = MAGIC.length + 1;
    const bytes = await this.#bytes.read(length + CHECKSUM_BYTES);
    const format = bytes[MAGIC.length] ?? 0;
    this.#checksum = crc32c(Uint8Array.of(...MAGIC, format));
    const isWhole = bytes.length === length + CHECKSUM_BYTES;
    const isChecked =
      isWhole && new DataView(bytes.buffer).getUint32(length, true) === this.#checksum;
    const isOurs = isSameBytes(bytes.subarray(0, MAGIC.length), MAGIC.subarray(0, bytes.length));
    if (!isOurs && !isChecked) {
      const text = String.fromCharCode(...bytes);
      const hint = OTHER_FILES.find(([start]) => text.startsWith(start))?.[1];
      const message = `the file is not a tabring snapshot${hint ? `: ${hint}` : ''}`;
      throw new SnapshotError('not-a-snapshot', message);
    }
    if (!isWhole) throw this.#truncated();
    if (!isOurs || !isChecked || format === 0) throw damaged('its signature is wrong');
    if (format <= FORMAT) return;
    const message = `the snapshot has format ${format}, and this release reads formats up to ${FORMAT}: update tabring`;
    throw new SnapshotError('later-format', message);
  }

  async #readChecked(length: number): Promise<Uint8Array> {
    const { offset } = this.#bytes;
    const bytes = await this.#bytes.read(length + CHECKSUM_BYTES);
    if (bytes.length < length + CHECKSUM_BYTES) throw this.#truncated();
    const part = bytes.subarray(0, length);
    this.#checksum = crc32c(part, this.#checksum);
    if (new DataView(bytes.buffer).getUint32(length, true) === this.#checksum) return part;
    throw damaged(`the checksum of bytes ${offset} to ${offset + length} is wrong`);
  }

  #truncated(): SnapshotError {
    const message = `the snapshot is truncated: it ends after ${this.#bytes.offset} bytes, before its trailer`;
    return new SnapshotError('truncated', message);
  }
}

function parse(kind: Block['kind'], bytes: Uint8Array): Block | null {
  if (kind === 'data') return { kind, body: bytes };
  const parsed = v.safeParse(BODIES[kind], decode(bytes)?.value, { abortEarly: true });
  return parsed.success ? ({ kind, body: parsed.output } as Block) : null;
}

/** Opens the file for a second pass. Rejects if it has been replaced since the first one. */
export async function reopen(
  source: SnapshotSource,
  first: SnapshotHeader,
  signal?: AbortSignal,
): Promise<BlockReader> {
  const reader = await BlockReader.open(source, signal);
  const { lineage, takenAtMs } = reader.header;
  if (lineage === first.lineage && takenAtMs === first.takenAtMs) return reader;
  reader.close();
  throw damaged('the file has changed while it was read');
}
