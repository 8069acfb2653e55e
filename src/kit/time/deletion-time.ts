import type { Tabring } from '../../index.ts';
import { sharedTime, type SharedTime } from './shared-time.ts';

/** The shared time of each ring with open files. The server of its vault can confirm it. */
export const fileTimes = new WeakMap<Tabring, SharedTime>();

/** The time by which a layer on files deletes old data. People who take turns have no other second clock. */
export function deletionTime(ring: Tabring): SharedTime {
  return fileTimes.get(ring) ?? sharedTime(ring);
}
