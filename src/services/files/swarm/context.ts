import type { Tabring } from '../../../index.ts';
import type { Reporter } from '../../../kit/listeners.ts';
import type { Recent } from '../../../kit/recent.ts';
import type { Disk } from '../disk/disk.ts';
import type { Bytes } from '../manifest.ts';
import type { SharingOptions } from '../types.ts';

/** The part of a ring that a swarm uses. */
export type Network = Pick<Tabring, 'id' | 'environment' | 'accept' | 'connect'>;

/** What all files of one tab's swarm share. */
export interface Context {
  readonly ring: Network;
  readonly disk: Disk;
  /** Read at each use, because a later `openFiles` may replace the functions. */
  readonly access?: Pick<SharingOptions, 'authorize' | 'prove'>;
  readonly reporter: Reporter;
  /** A disk in RAM, for reading a file that `disk` cannot store. */
  readonly spareDisk: Disk;
  /** Checked pieces by file and index, so that the blocks of a piece share one read and one hash. */
  readonly cache: Recent<string, Promise<Bytes | null>>;
  readonly counters: {
    bytesOut: number;
    bytesIn: number;
    badPieces: number;
    damagedPieces: number;
  };
  /** Runs work that no caller awaits, and reports its error. */
  background(work: Promise<unknown>): void;
}
