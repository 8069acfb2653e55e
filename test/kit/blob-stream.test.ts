import assert from 'node:assert/strict';
import { mkdtempSync, openAsBlob, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { streamOfBlob } from '../../src/kit/blob-stream.ts';
import { Simulation } from '../../src/simulation/index.ts';

const MIB = 2 ** 20;

const contentOf = (size: number): Buffer<ArrayBuffer> => Buffer.alloc(size, 'seven..');

async function read(stream: ReadableStream<Uint8Array>): Promise<Buffer> {
  return Buffer.concat(await Array.fromAsync(stream));
}

describe('the stream of a Blob', () => {
  let folder: string;
  before(() => (folder = mkdtempSync(join(tmpdir(), 'tabring-blob-'))));
  after(() => rmSync(folder, { recursive: true }));

  async function blobOnDisk(name: string, size: number): Promise<Blob> {
    writeFileSync(join(folder, name), contentOf(size));
    return openAsBlob(join(folder, name));
  }

  it('has all bytes of a Blob in memory, in a simulation', async () => {
    const simulation = new Simulation({ seed: 1 });

    for (const size of [0, 1, MIB, MIB + 1, 2 * MIB]) {
      const bytes = await simulation.drive(() => read(streamOfBlob(new Blob([contentOf(size)]))));
      assert.ok(bytes.equals(contentOf(size)), `${size} bytes`);
    }
  });

  it('lets a simulation wait for a Blob on disk', async () => {
    const simulation = new Simulation({ seed: 1 });
    const blob = await blobOnDisk('large', MIB + 1);

    const bytes = await simulation.drive(() => read(streamOfBlob(blob, simulation)));
    assert.ok(bytes.equals(contentOf(MIB + 1)));
  });

  it('fails if its file has been deleted', async () => {
    const blob = await blobOnDisk('deleted', 10);
    rmSync(join(folder, 'deleted'));

    await assert.rejects(read(streamOfBlob(blob)), { name: 'NotReadableError' });
  });
});
