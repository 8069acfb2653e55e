import type { Tabring } from '../../index.ts';
import type { Disk } from './disk.ts';
import { MemoryDisk } from './memory-disk.ts';
import { MemoryVolume } from './memory-volume.ts';

export interface OpenDiskOptions {
  /** Unused cache files are evicted when the cache exceeds this size. Default: 2 GB. */
  readonly cacheBytes?: number | undefined;
}

/** Opens a disk for the ring's network. */
export async function openDisk(ring: Tabring, _options: OpenDiskOptions = {}): Promise<Disk> {
  return new MemoryDisk(new MemoryVolume({ environment: ring.environment }));
}
