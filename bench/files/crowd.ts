import {
  MemoryDisk,
  MemoryVolume,
  PIECE_BYTES,
  type Disk,
} from '../../src/services/files/disk/index.ts';
import { FilesError } from '../../src/services/files/errors.ts';
import { createManifest, hashOf, idOf } from '../../src/services/files/manifest.ts';
import { streamOf } from '../../src/services/files/read.ts';
import { namedHolders } from '../../src/services/files/swarm/search.ts';
import { Swarm, type SwarmOptions } from '../../src/services/files/swarm/swarm.ts';
import type { Environment } from '../../src/index.ts';
import { Simulation } from '../../src/simulation/index.ts';
import { ModelNetwork } from './model-network.ts';
import { sample } from './sample.ts';

const ARRIVAL_MS = 5;

export interface CrowdOptions {
  readonly seed: number;
  readonly readerCount: number;
  readonly pieceCount: number;
  /** Of every reader, and by default of the seed. */
  readonly uplinkKbps: number;
  readonly seedKbps?: number;
  /** The share of the readers that refuse to upload. They are spread evenly. */
  readonly freeRiderRatio?: number;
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
}

/** Puts a file on the disk, and resolves to its id. */
export async function storeOn(
  disk: Disk,
  environment: Environment,
  pieceCount: number,
): Promise<string> {
  const [draft, hashes] = [await disk.draft(), [] as Uint8Array[]];
  while (hashes.length < pieceCount) {
    const piece = sample(PIECE_BYTES, hashes.length);
    await draft.append(piece);
    hashes.push(await hashOf(piece, environment));
  }
  const manifest = createManifest(pieceCount * PIECE_BYTES, hashes);
  const id = await idOf(manifest, environment);
  await draft.commit({ id, manifest: manifest.bytes, retention: 'kept' });
  return id;
}

/** One seed has a file, and all readers begin to fetch it at once, on a model of the network. */
export function runCrowd(options: CrowdOptions): Promise<CrowdFigures> {
  const simulation = new Simulation({ seed: options.seed, slotCount: 16 });
  const run = async (): Promise<CrowdFigures> => {
    const { environment } = await simulation.join({ network: 'crowd' });
    return spread(new ModelNetwork(environment), options);
  };
  return simulation.drive(run, { withinMs: 3_600_000 });
}

async function spread(network: ModelNetwork, options: CrowdOptions): Promise<CrowdFigures> {
  const { readerCount, pieceCount, uplinkKbps, seedKbps = uplinkKbps, isChoking = true } = options;
  const size = pieceCount * PIECE_BYTES;
  const isFreeRider = (index: number): boolean =>
    ((index + 1) * (options.freeRiderRatio ?? 0)) % 1 < (options.freeRiderRatio ?? 0);
  const open = (kbps: number, own: Partial<SwarmOptions> = {}) => {
    const ring = network.join(kbps);
    const { environment } = ring;
    const volume = new MemoryVolume({ environment, capacityBytes: size, isDurable: true });
    const disk = new MemoryDisk(volume);
    const choking = isChoking ? {} : { choker: { decide: () => new Set<never>() } };
    return { ring, disk, swarm: new Swarm({ ring, disk, ...choking, ...own }) };
  };
  const source = open(seedKbps);
  const { environment } = source.ring;
  const readers = Array.from({ length: readerCount }, (_, i) =>
    open(uplinkKbps, isFreeRider(i) ? { access: { authorize: () => false } } : {}),
  );
  const id = await storeOn(source.disk, environment, pieceCount);
  const request = { origin: namedHolders([source.ring.id]), wait: false, isRepair: false };
  const beganMs = environment.now();
  const read = async ({ swarm }: { swarm: Swarm }, index: number): Promise<number> => {
    // The order of arrival decides who gets a pipe to the seed.
    await new Promise<void>(resolve => environment.after(index * ARRIVAL_MS, resolve));
    const fetch = swarm.fetch(id, request);
    const stream = streamOf(() => fetch, { from: 0, to: size }, environment);
    await (options.isStream ? stream.pipeTo(new WritableStream()) : fetch.store('cache'));
    fetch.end();
    if (options.leaves) swarm.close(new FilesError('closed', 'finished'));
    return (environment.now() - beganMs) / ((8 * size) / uplinkKbps);
  };
  const times = await Promise.all(readers.map(read));
  const received = readers.reduce((sum, { swarm }) => sum + swarm.metrics().bytesIn, 0);
  return {
    seedCopies: source.swarm.metrics().bytesOut / size,
    uploaders: times.filter((_, i) => !isFreeRider(i)),
    freeRiders: times.filter((_, i) => isFreeRider(i)),
    receivedCopies: received / size / readerCount,
  };
}
