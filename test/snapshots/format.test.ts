import assert from 'node:assert/strict';
import { createReadStream, readFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { encode } from '../../src/core/kernel/codec.ts';
import { crc32c } from '../../src/runtime/store/crc32c.ts';
import { MemoryDisk, MemoryStore } from '../../src/runtime/store/memory-store.ts';
import { BlockWriter } from '../../src/snapshots/block-writer.ts';
import type { Block } from '../../src/snapshots/format.ts';
import {
  readSnapshot,
  readSnapshotHeader,
  restore,
  SnapshotError,
  verifySnapshot,
} from '../../src/snapshots/index.ts';
import { codesOf, errorOf } from '../support/errors.ts';
import { isLong } from '../support/scale.ts';
import { entriesOf, keysOf } from './world.ts';

/** Written by `backUp` when format 1 was new. It never changes: every later release must read it. */
const SAMPLE_URL = new URL('format-1.tabring', import.meta.url);
const SAMPLE = new Uint8Array(readFileSync(SAMPLE_URL));

const RUNS = { seed: 1, numRuns: isLong ? 5_000 : 150 };
const codeOf = codesOf(SnapshotError);

const HEADER: Block = { kind: 'header', body: await readSnapshotHeader(SAMPLE) };
const ID = 'a'.repeat(64);
const items = (key: string): Block => ({ kind: 'items', body: [[key, encode(key)]] });
const file = (size: number): Block => ({ kind: 'file', body: { id: ID, size, copies: 1 } });
const data = (size: number): Block => ({ kind: 'data', body: new Uint8Array(size) });
const trailer = (itemCount: number, fileCount = 0): Block => ({
  kind: 'trailer',
  body: { itemCount, fileCount },
});

function partsOf(blocks: readonly Block[]): Uint8Array[] {
  const writer = new BlockWriter();
  return blocks.map(block => writer.write(block));
}

const fileOf = (blocks: readonly Block[]): Uint8Array => Buffer.concat(partsOf(blocks));

describe('the snapshot file', () => {
  it('of format 1 is read whole, from a stream of Node and from a Blob', async () => {
    const summary = await verifySnapshot(() =>
      createReadStream(SAMPLE_URL, { highWaterMark: 100 }),
    );
    assert.deepEqual(
      [
        summary.network,
        summary.fileCount,
        summary.missingFiles.map(({ code }) => code),
        summary.bytes,
      ],
      ['sample', 1, ['away'], SAMPLE.length],
    );
    const entries = await entriesOf(new Blob([SAMPLE]));
    const own = entries.filter(one => one.type !== 'partition' || one.partition === 'log');
    assert.deepEqual(
      own.sort((a, b) => a.type.localeCompare(b.type)),
      [
        { type: 'key', key: 'greeting', value: { text: 'één', bytes: Uint8Array.of(1, 2) } },
        { type: 'partition', partition: 'log', sortKey: 'a/b', value: 1.5 },
        {
          type: 'row',
          collection: 'customers of the northern region',
          row: { id: 1, name: 'Mill' },
        },
        { type: 'set', set: 'tags', value: 'red' },
      ],
    );
    await restore(SAMPLE, { network: 'copy', store: new MemoryStore() });
  });

  it('gives back any keys and values, however its bytes are cut into chunks', () => {
    const key = fc.string({ unit: 'binary', minLength: 1 }).filter(one => !one.startsWith('\0'));
    const value = fc.oneof(fc.integer(), fc.string({ unit: 'binary' }), fc.uint8Array());
    const pairs = fc.uniqueArray(fc.tuple(key, value), { selector: ([name]) => name });
    const property = fc.property(pairs, fc.integer({ min: 1, max: 99 }), async (all, size) => {
      const blocks = all.map(([name, one]): Block => ({
        kind: 'items',
        body: [[name, encode(one)]],
      }));
      const bytes = fileOf([HEADER, ...blocks, trailer(all.length)]);
      async function* chunks(): AsyncGenerator<Uint8Array> {
        for (let at = 0; at < bytes.length; at += size) yield bytes.subarray(at, at + size);
      }
      assert.deepEqual(await keysOf(chunks), new Map(all));
    });
    return fc.assert(property, RUNS);
  });

  it('is refused as truncated wherever it is cut, and as damaged whichever bit is flipped', () => {
    const at = fc.oneof(fc.nat(40), fc.nat(SAMPLE.length - 1));
    const property = fc.property(at, fc.nat(7), async (offset, bit) => {
      assert.equal(await codeOf(verifySnapshot(SAMPLE.subarray(0, offset))), 'truncated');
      const flipped = SAMPLE.with(offset, SAMPLE[offset]! ^ (1 << bit));
      assert.equal(await codeOf(readSnapshot(flipped).next()), 'damaged');
    });
    return fc.assert(property, RUNS);
  });

  it('is refused with an error of its own, whatever its blocks contain', () => {
    const body = fc.oneof(fc.jsonValue({ maxDepth: 3 }), fc.uint8Array());
    const kind = fc.constantFrom('header', 'items', 'file', 'missing', 'trailer');
    const block = fc.oneof(
      fc.record({ kind, body }),
      fc.constantFrom(file(2), data(1), items('a')),
    );
    const property = fc.property(fc.array(block, { maxLength: 4 }), async blocks => {
      const bytes = fileOf([HEADER, ...(blocks as Block[]), trailer(99)]);
      assert.equal(await codeOf(verifySnapshot(bytes)), 'damaged');
    });
    return fc.assert(property, RUNS);
  });

  it('is refused if blocks are missing, swapped, out of place or follow its end', async () => {
    const [a, b, c, end] = partsOf([HEADER, items('a'), items('b'), trailer(2)]);
    const wrong = [
      Buffer.concat([a!, c!, b!, end!]),
      Buffer.concat([a!, b!, end!]),
      Buffer.concat([a!, b!, c!, end!, Uint8Array.of(0)]),
      fileOf([items('a'), trailer(1)]),
      fileOf([HEADER, HEADER, trailer(0)]),
      fileOf([HEADER, file(2), data(1), trailer(0)]),
      fileOf([HEADER, file(2), data(3), trailer(0, 1)]),
      fileOf([HEADER, file(1), data(1), items('a'), trailer(1, 1)]),
      fileOf([HEADER, file(2 ** 22), data(2 ** 22), trailer(0, 1)]),
    ];
    for (const [i, bytes] of wrong.entries()) {
      assert.equal(await codeOf(verifySnapshot(bytes)), 'damaged', `file ${i}`);
    }
  });

  it('of a later format is refused, and nothing is written', async () => {
    const later = SAMPLE.with(12, 3);
    new DataView(later.buffer).setUint32(13, crc32c(later.subarray(0, 13)), true);
    const disk = new MemoryDisk();
    const error = await errorOf(restore(later, { network: 'copy', store: new MemoryStore(disk) }));
    assert.deepEqual([error.code, disk.incarnation], ['later-format', 0]);
    assert.match(error.message, /format 3.*update tabring/);
  });

  it('is told from other files', async () => {
    const hints = {
      '{"a":': /snapshot$/,
      'age-encryption.org/v1\n': /age/,
      '\x89tabring\r\n': /import/,
    };
    for (const [text, hint] of Object.entries(hints)) {
      const { code, message } = await errorOf(verifySnapshot(Buffer.from(text, 'latin1')));
      assert.deepEqual([code, hint.test(message)], ['not-a-snapshot', true], message);
    }
  });

  it('is refused if it changes between two passes, and the store is removed', async () => {
    const passes = [SAMPLE, SAMPLE.subarray(0, 400)];
    const disk = new MemoryDisk();
    const source = (): ReadableStream<Uint8Array> => new Blob([passes.shift()!]).stream();
    const options = { network: 'copy', store: new MemoryStore(disk) };
    assert.deepEqual([await codeOf(restore(source, options)), disk.recordCount], ['truncated', 0]);
  });
});
