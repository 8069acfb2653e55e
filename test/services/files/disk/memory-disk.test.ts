import { expect } from 'chai';
import * as fc from 'fast-check';
import {
  MemoryDisk,
  MemoryVolume,
  PIECE_BYTES,
} from '../../../../src/services/files/disk/index.ts';
import { capacityOf, quotaFor } from '../../../../src/services/files/disk/quota.ts';
import { codeOf, describeDisk, expectPiece, fileOf, pieceOf } from './conformance.ts';

function newVolume(capacityBytes = 64e6): MemoryVolume {
  let wallMs = 0;
  const randomBytes = (bytes: Uint8Array<ArrayBuffer>) => bytes;
  return new MemoryVolume({ capacityBytes, environment: { wallMs: () => wallMs++, randomBytes } });
}

describe('a disk in RAM', () => {
  describeDisk(() => {
    const volume = newVolume();
    return async () => new MemoryDisk(volume);
  });

  it('evicts the least recently used cache, and never a kept file', async () => {
    const disk = new MemoryDisk(newVolume(3 * PIECE_BYTES));
    for (const id of ['old', 'used', 'new']) {
      await disk.create(fileOf(id, PIECE_BYTES, 'cache'));
      await disk.write(id, 0, pieceOf(1));
    }
    disk.use('used')();
    await disk.create(fileOf('kept', 2 * PIECE_BYTES));
    expect(disk.files().map(({ id }) => id)).to.deep.equal(['used', 'kept']);
    expect(await codeOf(disk.create(fileOf('more', PIECE_BYTES + 1)))).to.equal('no-space');
    expect(disk.files()).to.have.length(2);
  });

  it('passes a file that is larger than itself', async () => {
    const disk = new MemoryDisk(newVolume(2 * PIECE_BYTES));
    disk.use('film');
    await disk.create(fileOf('film', 5 * PIECE_BYTES, 'cache'));
    for (let i = 0; i < 5; i++) {
      await disk.write('film', i, pieceOf(i));
      await expectPiece(disk, 'film', i, pieceOf(i));
    }
    expect(disk.file('film')?.missing).to.equal(3);
    expect((await disk.usage()).cacheBytes).to.equal(2 * PIECE_BYTES);
  });
});

describe("the reserve of a browser's quota", () => {
  it('is a fifth, from 256 MB to 2 GB', () => {
    expect([1e9, 5e9, 50e9].map(capacityOf)).to.deep.equal([744e6, 4e9, 48e9]);
  });

  it('is the same whether it is computed from the quota or from the usage', async () => {
    const bytes = fc.double({ min: 0, max: 26, noNaN: true }).map(x => Math.round(Math.exp(x)));
    const isInverse = (usage: number): boolean =>
      capacityOf(quotaFor(usage)) >= usage - 0.01 && capacityOf(quotaFor(usage) - 1) < usage;
    await fc.assert(fc.property(bytes, isInverse), { seed: 1, numRuns: 500 });
  });
});
