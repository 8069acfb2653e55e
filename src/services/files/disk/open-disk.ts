import type { Tabring } from '../../../index.ts';
import { randomHex } from '../../../kit/bytes.ts';
import { simulatedStorage } from '../../../kit/simulated-storage.ts';
import { BlobStore } from './blob-store.ts';
import { BrowserDisk } from './browser-disk.ts';
import { Catalog } from './catalog.ts';
import { closed, fromBrowser, isNamed } from './disk-errors.ts';
import { DISK_ID_BYTES, type Disk } from './disk.ts';
import { Lifetime } from './lifetime.ts';
import { MemoryDisk } from './memory-disk.ts';
import { MemoryVolume } from './memory-volume.ts';
import { diskName } from './names.ts';
import { Space } from './space.ts';
import { WebLocks } from './web-locks.ts';

export interface OpenDiskOptions {
  /** Before a new file is stored, unused cache beyond this size is evicted. Default: 2 GB. */
  readonly cacheBytes?: number | undefined;
  /** Gets the background errors. Default: the global `reportError`. */
  readonly onError?: (error: unknown) => void;
}

type Ring = Pick<Tabring, 'environment' | 'storagePrefix'>;

/** The errors by which a browser says that this page gets no disk. */
const REFUSALS = ['SecurityError', 'NotSupportedError', 'QuotaExceededError'];

/**
 * Opens this browser's disk for the ring's network. A tab gets a disk in RAM instead if its ring stores nothing, or if
 * the browser refuses it a worker or OPFS. A simulated tab has a volume that outlasts its pages. Rejects with `disk-failed`.
 */
export async function openDisk(ring: Ring, options: OpenDiskOptions = {}): Promise<Disk> {
  const { environment, storagePrefix } = ring;
  try {
    if (storagePrefix !== null && navigator.storage?.getDirectory !== undefined) {
      return await openBrowserDisk(diskName(storagePrefix), ring, options);
    }
  } catch (error) {
    if (!REFUSALS.some(name => isNamed(error, name))) throw fromBrowser(error);
  }
  const simulated = { environment, isDurable: true, capacityBytes: 10e9 };
  const volume = simulatedStorage(ring, 'files', () => new MemoryVolume(simulated));
  volume?.restart(environment);
  return new MemoryDisk(volume ?? new MemoryVolume({ environment }));
}

async function openBrowserDisk(
  name: string,
  { environment }: Ring,
  { cacheBytes = 2e9, onError = reportError }: OpenDiskOptions,
): Promise<Disk> {
  const locks = new WebLocks(`${name}/`, environment, onError);
  const lifetime = new Lifetime((lock, granted, rule) => locks.hold(lock, granted, rule));
  try {
    const blobs = await BlobStore.open(name);
    lifetime.until(() => blobs.close(closed()));
    const catalog = new Catalog(name, () => lifetime.end(closed('was deleted')), onError);
    lifetime.until(() => catalog.close());
    const id = await catalog.load(randomHex(environment, DISK_ID_BYTES));
    const parts = { catalog, blobs, locks, lifetime, wallMs: () => environment.wallMs() };
    const space = new Space(parts, cacheBytes);
    space.sweep().catch((error: unknown) => {
      // A deletion of the site's data fails the sweep before it closes the disk.
      if (!lifetime.signal.aborted && !(error instanceof DOMException)) onError(error);
    });
    return new BrowserDisk(id, parts, space);
  } catch (error) {
    lifetime.end(closed());
    throw error;
  }
}
