import type { Environment } from '../../index.ts';
import type { Disk } from './disk/disk.ts';

/** Puts the files of a snapshot on a disk. */
export type FileCopier = (disk: Disk, environment: Environment) => Promise<void>;

/**
 * The restores of this page that have found no lasting disk for their files, as in a private window or a simulation.
 * The files service copies those when it opens its own disk. Each is listed under the id of its lineage. It is also
 * listed under its storage prefix, because a vault gives the restored network another lineage.
 */
export const restoredFiles = /* @__PURE__ */ new Map<string, FileCopier>();
