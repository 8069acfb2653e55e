import type { PeerId } from '../../../index.ts';
import { fnv } from '../../../kit/bytes.ts';
import type { FileId } from '../types.ts';
import { isInline, keeperCountMax, keepersOf, mayKeep, type FileRecord } from './record.ts';
import type { DiskState, DiskStates } from './roster.ts';
import type { KeepingTiming } from './timing.ts';

/** Keeps a disk that is seldom present in the draw. */
const PRESENCE_MIN = 0.01;

/**
 * Why no disk is asked to keep a file. With `enough`, the file has its copies. With `no-space`, it would get them if the
 * present disks had not refused it as full.
 */
export type Standstill = 'enough' | 'no-source' | 'no-disk' | 'no-space';

export interface Situation {
  readonly disks: DiskStates;
  readonly nowMs: number;
  readonly timing: KeepingTiming;
  /** A caller waits. No absent keeper counts, and a disk is asked even if its row, which may be old, shows it full. */
  readonly isUrgent: boolean;
  /** The present disks that have the whole file, and that the record does not list. */
  readonly sources: readonly DiskState[];
  /** The disks that have refused this file or failed to fetch it, and whether they were full. */
  readonly refusals: ReadonlyMap<string, boolean>;
}

/** The next step of a repair. */
export interface Repair {
  readonly recruits: readonly DiskState[];
  /** The absent keepers that give up their places in the record. They keep their copies, and enter them on return. */
  readonly displaced: readonly string[];
}

/**
 * Plans the repair of a file. As in Carbonite (Chun et al., NSDI 2006), absent keepers stay listed and count again when
 * they return, so that short absences soon stop causing copies. Many never return, so they must not fill the list.
 */
export function planRepair(
  id: FileId,
  record: FileRecord,
  situation: Situation,
): Repair | Standstill {
  const { disks, nowMs, timing, isUrgent } = situation;
  const keepers = keepersOf(record).flatMap(disk => disks.get(disk) ?? []);
  const absent = keepers.filter(
    ({ isPresent, seenAt }) => !isPresent && (isUrgent || nowMs - seenAt >= timing.absentMs),
  );
  const wantedCount = record.copies - (keepers.length - absent.length);
  if (wantedCount <= 0) return 'enough';
  const recruits = chooseRecruits(id, record, situation, wantedCount);
  if (typeof recruits === 'string') return recruits;
  const excess = keepers.length + recruits.length - keeperCountMax(record);
  const displaced = absent.sort((a, b) => a.seenAt - b.seenAt).slice(0, Math.max(0, excess));
  return { recruits, displaced: displaced.map(disk => disk.id) };
}

function chooseRecruits(
  id: FileId,
  record: FileRecord,
  { disks, isUrgent, sources, refusals }: Situation,
  wantedCount: number,
): DiskState[] | Standstill {
  const holders = Object.keys(record.holders).filter(disk => disks.get(disk)?.isPresent);
  const hasWholeSource =
    isInline(record) ||
    sources.length > 0 ||
    holders.some(disk => record.holders[disk] !== 'partial');
  // Damaged copies can only try to heal each other.
  if (!hasWholeSource && holders.length < 2) return 'no-source';

  const isHolder = (disk: DiskState): boolean => Object.hasOwn(record.holders, disk.id);
  const eligible = [...disks.values()]
    .filter(disk => disk.isPresent && disk.isDurable)
    .filter(disk => isHolder(disk) || (hasWholeSource && disk.space > 0))
    .filter(disk => record.holders[disk.id] !== 'keeper' && mayKeep(record, disk.id));
  const open = eligible
    .filter(disk => !refusals.has(disk.id))
    .filter(disk => isUrgent || isHolder(disk) || disk.free >= record.size);
  if (open.length === 0) {
    const fullCount = eligible.filter(disk => refusals.get(disk.id)).length;
    return fullCount >= wantedCount ? 'no-space' : 'no-disk';
  }
  // A disk that already has pieces is the cheapest keeper.
  const isCheap = (disk: DiskState): boolean =>
    isHolder(disk) || sources.some(source => source.id === disk.id);
  const ranked = [...open.filter(isCheap), ...rank(id, open).filter(disk => !isCheap(disk))];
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
