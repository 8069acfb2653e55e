import { maskedOf } from '../../member/store/checksum.ts';
import { BLOCK_BYTES } from '../../member/store/log-file.ts';
import { crc32c } from '../../src/runtime/store/crc32c.ts';

function checksumOf(bytes: Uint8Array): Buffer {
  const checksum = Buffer.alloc(4);
  checksum.writeUInt32LE(maskedOf(crc32c(bytes)));
  return checksum;
}

/** A log with these writes, and the offsets at which they end. */
export function logOf(writes: readonly Buffer[]): { file: Buffer; ends: number[] } {
  let file = Buffer.alloc(0);
  const ends = writes.map(write => {
    for (let [left, isFirst] = [write.length, true]; left > 0;) {
      const room = BLOCK_BYTES - (file.length % BLOCK_BYTES) - 7;
      if (room < 0) {
        file = Buffer.concat([file, Buffer.alloc(room + 7)]);
        continue;
      }
      const length = Math.min(left, room);
      const type = length === left ? (isFirst ? 1 : 4) : isFirst ? 2 : 3;
      const from = write.length - left;
      const body = Buffer.concat([Buffer.of(type), write.subarray(from, from + length)]);
      file = Buffer.concat([file, checksumOf(body), Buffer.of(length & 255, length >> 8), body]);
      [left, isFirst] = [left - length, false];
    }
    return file.length;
  });
  return { file, ends };
}

/** A table with one data block, whose index is `index`, and an empty list of filters. */
export function tableOf(index: Buffer, compression: number): Buffer {
  const sealed = (content: Buffer, kind = 0): Buffer => {
    const body = Buffer.concat([content, Buffer.of(kind)]);
    return Buffer.concat([body, checksumOf(body)]);
  };
  const footer = Buffer.alloc(48);
  footer.set([25, 4, 34, index.length]);
  footer.write('57fb808b247547db', 40, 'hex');
  const blocks = [
    sealed(Buffer.alloc(20, 'a')),
    sealed(Buffer.alloc(4)),
    sealed(index, compression),
  ];
  return Buffer.concat([...blocks, footer]);
}
