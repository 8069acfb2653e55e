import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect } from 'chai';
import { MemoryDisk, MemoryVolume } from '../../../src/services/files/disk/index.ts';
import { createManifest, hashOf, idOf } from '../../../src/services/files/manifest.ts';
import { namedHolders } from '../../../src/services/files/swarm/search.ts';
import { Swarm } from '../../../src/services/files/swarm/swarm.ts';
import { Simulation } from '../../../src/simulation/index.ts';
import { ModelNetwork } from '../../../bench/files/model-network.ts';
import { JOIN, PIECE_BYTES } from './world.ts';

const PIECE_COUNT = 150;
const WRITE_MS = 250;

/** Two tabs have caches of 64 pieces each. The rest is for pieces in flight. */
const HELD_COUNT_MAX = 150;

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
  override setPiece(id: string, index: number, piece: Uint8Array | null): void {
    super.setPiece(id, index, piece && ZEROS);
  }
}

describe('the memory of a transfer', () => {
  it('does not grow with the file, even if the disk is slower than the network', async () => {
    const simulation = new Simulation({ seed: 1, slotCount: 16 });
    await simulation.drive(async () => {
      const { environment } = await simulation.join(JOIN);
      const network = new ModelNetwork(environment);
      const open = () => {
        const [ring, volume] = [
          network.join(1e6),
          new ZeroVolume({ environment, isDurable: true }),
        ];
        const disk = new MemoryDisk(volume);
        return { ring, volume, disk, swarm: new Swarm({ ring, disk }) };
      };
      const [seed, reader] = [open(), open()];
      const [size, hash] = [PIECE_COUNT * PIECE_BYTES, await hashOf(ZEROS, environment)];
      const pieces = Array.from({ length: PIECE_COUNT }, () => ZEROS);
      const manifest = createManifest(
        size,
        pieces.map(() => hash),
      );
      const id = await idOf(manifest, environment);
      seed.volume.create({ id, size, manifest: manifest.bytes, retention: 'kept' }, pieces);

      const write = reader.disk.write.bind(reader.disk);
      let turn = Promise.resolve();
      reader.disk.write = (...args) =>
        (turn = turn.then(() => simulation.sleep(WRITE_MS)).then(() => write(...args)));
      const before = bufferBytes();
      const request = { origin: namedHolders([seed.ring.id]), wait: false, isRepair: false };
      const storing = reader.swarm.fetch(id, request).store('kept');
      while (reader.swarm.metrics().bytesIn < size) await simulation.sleep(100);
      expect((bufferBytes() - before) / PIECE_BYTES).to.be.within(10, HELD_COUNT_MAX);
      await storing;
      expect(reader.disk.file(id)?.missing).to.equal(0);
    });
  });
});
