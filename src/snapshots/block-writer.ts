import { encode } from '../core/kernel/codec.ts';
import { crc32c } from '../runtime/store/crc32c.ts';
import { CHECKSUM_BYTES, KINDS, MAGIC, type Block } from './format.ts';

/** Encodes the blocks of one snapshot, in order. */
export class BlockWriter {
  #checksum = 0;
  #bytes = 0;

  /** The size of the file so far. */
  get bytes(): number {
    return this.#bytes;
  }

  /** The next bytes of the file. The first block comes with the signature, which names the format. */
  write(block: Block, format: number = 1): Uint8Array<ArrayBuffer> {
    const body = block.kind === 'data' ? block.body : encode(block.body);
    const head = Uint8Array.of(KINDS.indexOf(block.kind) + 1, 0, 0, 0, 0);
    new DataView(head.buffer).setUint32(1, body.length, true);
    const parts = this.#bytes === 0 ? [Uint8Array.of(...MAGIC, format), head, body] : [head, body];
    const bytes = new Uint8Array(
      parts.reduce((sum, part) => sum + part.length + CHECKSUM_BYTES, 0),
    );
    let at = 0;
    for (const part of parts) {
      this.#checksum = crc32c(part, this.#checksum);
      bytes.set(part, at);
      new DataView(bytes.buffer).setUint32(at + part.length, this.#checksum, true);
      at += part.length + CHECKSUM_BYTES;
    }
    this.#bytes += bytes.length;
    return bytes;
  }
}
