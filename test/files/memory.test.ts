import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import { MemoryVolume } from '../../src/files/index.ts';
import { PIECE_BYTES, simulateFiles } from './world.ts';

const PIECE_COUNT = 300;

/** Two tabs have caches of 64 pieces each. The rest is for pieces in flight and those that wait for the disk. */
const HELD_COUNT_MAX = 200;

setFlagsFromString('--expose-gc');
const collectGarbage = runInNewContext('gc') as () => void;

function bufferBytes(): number {
  // Buffers are freed after the collection that finds them.
  for (let i = 0; i < 2; i++) collectGarbage();
  return process.memoryUsage().arrayBuffers;
}

const ZEROS = new Uint8Array(PIECE_BYTES);

/** Stores files of zeros without using memory, as a real disk does. */
class ZeroVolume extends MemoryVolume {
  override create(...[file, pieces = []]: Parameters<MemoryVolume['create']>): void {
    super.create(
      file,
      pieces.map(() => ZEROS),
    );
  }

  override setPiece(id: string, index: number, piece: Uint8Array | null): void {
    super.setPiece(id, index, piece && ZEROS);
  }
}

describe('the memory of a transfer', () => {
  it('does not grow with the file, even if the disk is slower than the network', async () => {
    const network = { latency: { type: 'uniform', minMs: 1, maxMs: 1 } } as const;
    await simulateFiles(
      1,
      async ({ simulation, rings: [ring], disks, open }) => {
        const options = { environment: ring!.environment, capacityBytes: 1e9, isDurable: true };
        const alice = await open({}, new ZeroVolume(options));
        const bob = await open({}, new ZeroVolume(options));
        const disk = disks[2]!;
        const write = disk.write.bind(disk);
        let turn = Promise.resolve();
        disk.write = (...args) =>
          (turn = turn.then(() => simulation.sleep(50)).then(() => write(...args)));
        const { id } = await alice.add(new Uint8Array(PIECE_COUNT * PIECE_BYTES), { cache: true });
        const before = bufferBytes();
        const fetching = bob.prefetch(id, { holders: [alice.ring.id] });
        while (bob.metrics().bytesIn < 0.9 * PIECE_COUNT * PIECE_BYTES) await simulation.sleep(20);
        expect((bufferBytes() - before) / PIECE_BYTES).to.be.within(10, HELD_COUNT_MAX);
        await fetching;
        expect(await bob.has(id)).to.equal(true);
      },
      { simulation: { network } },
    );
  });
});
