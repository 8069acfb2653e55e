import type { Tabring } from '../../index.ts';
import { checkBytes, checkCopies, checkTypes, invalid } from './arguments.ts';
import { openDisk, type Disk } from './disk/index.ts';
import { FilesError } from './errors.ts';
import type { KeepingTiming } from './keeping/index.ts';
import { TabFiles } from './tab-files.ts';
import type { Files, SharingOptions } from './types.ts';

const SPACE_BYTES = 1e9;
const COPIES = 3;

/** Options of `openFiles`. */
export interface FilesOptions extends SharingOptions {
  /** Files that were only read are evicted above this many bytes. Default 2e9. */
  readonly cacheBytes?: number;
  /** A disk to use instead of the browser's, for example in a simulation. `close` closes it. */
  readonly disk?: Disk;
  /** Changes the delays of repair and garbage collection. */
  readonly timing?: Partial<KeepingTiming>;
}

const openRings = new WeakSet<Tabring>();

/** Opens the files of the ring's network. A ring has one `Files` at a time. */
export async function openFiles(ring: Tabring, options: FilesOptions = {}): Promise<Files> {
  const { space = SPACE_BYTES, copies = COPIES, cacheBytes, uploadKbps } = options;
  if (typeof (ring as Partial<Tabring> | null)?.connect !== 'function') {
    throw invalid('ring', 'a Tabring', ring);
  }
  const checked = { ...options, space: checkBytes('space', space), copies: checkCopies(copies) };
  checkBytes('cacheBytes', cacheBytes ?? 0);
  checkTypes('function', { authorize: options.authorize, prove: options.prove });
  if (openRings.has(ring)) {
    throw new FilesError('invalid-argument', 'the files of this ring are already open in this tab');
  }
  if (uploadKbps !== undefined) ring.configure({ uploadKbps });
  openRings.add(ring);
  let disk: Disk | undefined;
  try {
    disk = options.disk ?? (await openDisk(ring, { cacheBytes }));
    return new TabFiles(ring, { ...checked, disk }, () => openRings.delete(ring));
  } catch (error) {
    disk?.close();
    openRings.delete(ring);
    throw error;
  }
}
