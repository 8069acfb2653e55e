import type { Tabring } from '../../../index.ts';
import type { Disk } from '../disk/disk.ts';
import type { Bytes } from '../manifest.ts';
import type { SharingOptions } from '../types.ts';
import type { Recent } from './recent.ts';

/** The part of a ring that a swarm uses. */
export type Network = Pick<Tabring, 'id' | 'environment' | 'accept' | 'connect'>;

/** What all files of one tab's swarm share. */
export interface Context extends Pick<SharingOptions, 'authorize' | 'prove'> {
  readonly ring: Network;
  readonly disk: Disk;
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
