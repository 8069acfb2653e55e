import type { PeerId } from '../../../index.ts';
import { fnv } from '../../../kit/bytes.ts';
import type { FileId } from '../types.ts';
import { isLost } from './disk-row.ts';
import { keeperCountMax, keepersOf, mayKeep, type FileRecord } from './record.ts';
import type { DiskState, DiskStates } from './roster.ts';
import type { KeepingTiming } from './timing.ts';

/** Keeps a disk that is seldom present in the draw. */
const PRESENCE_MIN = 0.01;

/**
 * Why no disk is asked to keep a file. With `enough`, the file has its copies or may not have more keepers. With
 * `no-space`, it would get its copies if the present disks were not full.
 */
export type Standstill = 'enough' | 'no-source' | 'no-disk' | 'no-space';

export interface Situation {
  readonly disks: DiskStates;
  readonly nowMs: number;
  /** `absentMs` is how long an absent keeper still counts. */
  readonly timing: KeepingTiming;
  /** The disks that have refused this file or failed to fetch it, and whether they were full. */
  readonly refusals: ReadonlyMap<string, boolean>;
}

/**
 * The disks to recruit as keepers of a file. As in Carbonite (Chun et al., NSDI 2006), absent keepers stay listed and
 * count again when they return, so that short absences soon stop causing copies.
 */
export function planRepair(
  id: FileId,
  record: FileRecord,
  { disks, nowMs, timing, refusals }: Situation,
): DiskState[] | Standstill {
  const keepers = keepersOf(record)
    .flatMap(disk => disks.get(disk) ?? [])
    .filter(disk => !isLost(disk, nowMs, timing));
  const counted = keepers.filter(disk => disk.isPresent || nowMs - disk.seenAt < timing.absentMs);
  const wantedCount = Math.min(
    record.copies - counted.length,
    keeperCountMax(record) - keepers.length,
  );
  if (wantedCount <= 0) return 'enough';
  const sources = Object.keys(record.holders).filter(disk => disks.get(disk)?.isPresent);
  // Damaged copies can only try to heal each other.
  const hasWholeSource = sources.some(disk => record.holders[disk] !== 'partial');
  if (!hasWholeSource && sources.length < 2) return 'no-source';

  const isHolder = (disk: DiskState): boolean => Object.hasOwn(record.holders, disk.id);
  const eligible = [...disks.values()]
    .filter(disk => disk.isPresent && disk.isDurable)
    .filter(disk => isHolder(disk) || (hasWholeSource && disk.space > 0))
    .filter(disk => record.holders[disk.id] !== 'keeper' && mayKeep(record, disk.id));
  const isFull = (disk: DiskState): boolean =>
    refusals.get(disk.id) ?? (disk.free < record.size && !isHolder(disk));
  const open = eligible.filter(disk => !refusals.has(disk.id) && !isFull(disk));
  if (open.length === 0) {
    return eligible.filter(isFull).length >= wantedCount ? 'no-space' : 'no-disk';
  }
  // A disk that already holds pieces is the cheapest keeper.
  const ranked = [...open.filter(isHolder), ...rank(id, open).filter(disk => !isHolder(disk))];
  return ranked.slice(0, wantedCount);
}

/** Weighted rendezvous hashing: a disk comes first for a share of the files that is proportional to its weight. */
export function rank(id: FileId, disks: readonly DiskState[]): DiskState[] {
  const scored = disks.map(disk => {
    const weight = disk.free * Math.max(disk.presence, PRESENCE_MIN);
    return { disk, score: weight / -Math.log(draw(`${id}/${disk.id}`)) };
  });
  return scored.sort((a, b) => b.score - a.score).map(({ disk }) => disk);
}

/** The member that repairs and collects the files of a shard, by rendezvous hashing. */
export function stewardOf(shard: string, members: readonly PeerId[]): PeerId | undefined {
  const scores = members.map(peer => draw(`${shard}/${peer}`));
  return members[scores.indexOf(Math.max(...scores))];
}

/** Hashes a text to a number between 0 and 1, both excluded: FNV-1a, and then the finalizer of MurmurHash3. */
function draw(text: string): number {
  let hash = fnv(text);
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (((hash ^ (hash >>> 16)) >>> 0) + 0.5) / 2 ** 32;
}
