import { MemoryDisk, MemoryVolume, type Disk } from '../../src/files/disk/index.ts';
import { FilesError } from '../../src/files/errors.ts';
import { createManifest, hashOf, idOf } from '../../src/files/manifest.ts';
import { streamOf } from '../../src/files/read.ts';
import { namedHolders } from '../../src/files/swarm/search.ts';
import { Swarm, type SwarmOptions } from '../../src/files/swarm/swarm.ts';
import type { Tabring } from '../../src/index.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { JOIN, NETWORK, PIECE_BYTES, sample } from './world.ts';

export interface CrowdOptions {
  readonly seed: number;
  readonly readerCount: number;
  readonly pieceCount: number;
  /** Of every tab. */
  readonly uplinkKbps: number;
  /** Every fourth reader refuses to upload. */
  readonly hasFreeRiders?: boolean;
  readonly isChoking?: boolean;
  /** Readers close their files as soon as they have the whole file. */
  readonly leaves?: boolean;
  /** Readers take the file in order, as fast as it comes. */
  readonly isStream?: boolean;
}

export interface CrowdFigures {
  /** The bytes that the seed has sent, in copies of the file. */
  readonly seedCopies: number;
  /** When each reader had finished, in units of the time that one copy takes on an uplink. */
  readonly uploaders: readonly number[];
  readonly freeRiders: readonly number[];
  /** The bytes that all readers have received, in copies of the file for each. */
  readonly receivedCopies: number;
  readonly pipeCountMax: number;
}

/** Puts a file on the disk, and resolves to its id. */
export async function storeOn(disk: Disk, ring: Tabring, pieceCount: number): Promise<string> {
  const [draft, hashes] = [await disk.draft(), [] as Uint8Array[]];
  while (hashes.length < pieceCount) {
    const piece = sample(PIECE_BYTES, hashes.length);
    await draft.append(piece);
    hashes.push(await hashOf(piece, ring.environment));
  }
  const manifest = createManifest(pieceCount * PIECE_BYTES, hashes);
  const id = await idOf(manifest, ring.environment);
  await draft.commit({ id, manifest: manifest.bytes, retention: 'kept' });
  return id;
}

/** One seed has a file, and all readers begin to fetch it at once. The ring has no store, which is faster. */
export async function runCrowd(options: CrowdOptions): Promise<CrowdFigures> {
  const { seed, readerCount, pieceCount, uplinkKbps, isChoking = true } = options;
  const lean = { slotCount: 16, hasCodec: false, config: { hasReplicas: false } };
  const simulation = new Simulation({ seed, network: NETWORK, ...lean });
  const size = pieceCount * PIECE_BYTES;
  const isFreeRider = (index: number): boolean => !!options.hasFreeRiders && index % 4 === 3;
  const open = (ring: Tabring, own: Partial<SwarmOptions>) => {
    const { environment } = ring;
    const disk = new MemoryDisk(
      new MemoryVolume({ environment, capacityBytes: size, isDurable: true }),
    );
    const choking = isChoking ? {} : { choker: { decide: () => new Set<never>() } };
    simulation.setBandwidth(ring, { uplinkKbps });
    return { ring, disk, swarm: new Swarm({ ring, disk, ...choking, ...own }) };
  };
  const run = async (): Promise<CrowdFigures> => {
    const first = await simulation.join(JOIN);
    const rings = await Promise.all(
      Array.from({ length: readerCount }, (_, i) =>
        simulation.sleep(50 * i).then(() => simulation.join(JOIN)),
      ),
    );
    await simulation.sleep(3_000);
    const source = open(first, {});
    const readers = rings.map((ring, i) =>
      open(ring, isFreeRider(i) ? { authorize: () => false } : {}),
    );
    const id = await storeOn(source.disk, first, pieceCount);
    const request = { origin: namedHolders([first.id]), wait: false, isRepair: false };
    const beganMs = simulation.nowMs;
    let pipeCountMax = 0;
    const times = await Promise.all(
      readers.map(async ({ ring, swarm }) => {
        const fetch = swarm.fetch(id, request);
        const stream = streamOf(() => fetch, { from: 0, to: size }, ring.environment);
        await (options.isStream ? stream.pipeTo(new WritableStream()) : fetch.store('cache'));
        fetch.end();
        pipeCountMax = Math.max(pipeCountMax, swarm.metrics().pipes);
        if (options.leaves) swarm.close(new FilesError('closed', 'finished'));
        return (simulation.nowMs - beganMs) / ((8 * size) / uplinkKbps);
      }),
    );
    const received = readers.reduce((sum, { swarm }) => sum + swarm.metrics().bytesIn, 0);
    return {
      seedCopies: source.swarm.metrics().bytesOut / size,
      uploaders: times.filter((_, i) => !isFreeRider(i)),
      freeRiders: times.filter((_, i) => isFreeRider(i)),
      receivedCopies: received / size / readerCount,
      pipeCountMax,
    };
  };
  return simulation.drive(run, { withinMs: 3_600_000 });
}
