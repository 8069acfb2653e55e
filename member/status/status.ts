import { peerName } from '../../src/elements/shared/names.ts';
import type { Health } from '../page/health.ts';
import { counted, printable, timeText } from '../terminal.ts';

/** What `status --json` and the health route report. Monitors depend on these fields, so they are only added to. */
export type Status = {
  readonly network: string;
  /** `'paused'`: every key is available, but objects, queues and backups wait for a former lineage. */
  readonly state: 'available' | 'paused' | 'blocked' | 'unreachable';
  /** Whether every key can be read and written. */
  readonly isAvailable: boolean;
  /** The share of the keys that have no majority; null if the network is unreachable. */
  readonly blockedShare: number | null;
  readonly lineage: string | null;
  readonly missing: readonly {
    readonly id: string;
    readonly label: string | null;
    readonly since: string;
  }[];
  /** The lowest number of reachable browsers with a copy of any key; null if unknown. */
  readonly disks: number | null;
  /** A time, `'never'`, or `'unknown'` while it cannot be read. */
  readonly lastBackup: string;
};

/** `health` is null if no peer could be reached. */
export function statusOf(network: string, health: Health | null): Status {
  const isAvailable = health !== null && health.blockedShare === 0 && !health.hasUnknownKeys;
  const whileAvailable = health?.isPaused ? 'paused' : 'available';
  const lastBackupMs = health?.lastBackupMs;
  return {
    network,
    state: isAvailable ? whileAvailable : health ? 'blocked' : 'unreachable',
    isAvailable,
    blockedShare: health?.blockedShare ?? null,
    lineage: health?.lineage ?? null,
    missing: (health?.missing ?? []).map(({ id, label, sinceMs }) => ({
      id,
      label,
      since: timeText(sinceMs),
    })),
    disks: health?.diskCount ?? null,
    lastBackup: lastBackupMs === null ? 'never' : timeText(lastBackupMs ?? NaN),
  };
}

/** One line for each fact, safe for a terminal. */
export function describeStatus(status: Status): string[] {
  const { state, missing, disks, lastBackup, lineage } = status;
  if (state === 'unreachable') {
    return ['keys: unknown; this peer is not on the ring, or does not answer'];
  }
  const peers = missing.map(({ id, label, since }) => `${label ?? peerName(id)} since ${since}`);
  return [
    `keys: ${describeKeys(status)}`,
    `missing peers: ${peers.join(', ') || 'none'}`,
    `disks: ${disks === null ? 'unknown' : describeDisks(disks)}`,
    `last backup: ${lastBackup}`,
    `lineage: ${lineage}`,
  ].map(printable);
}

function describeKeys({ state, blockedShare }: Status): string {
  if (state === 'available') return 'all available';
  if (state === 'paused') return 'all available, but objects, queues and backups are paused';
  if (!blockedShare) return 'some have no copy in this continuation';
  return blockedShare === 1
    ? 'all blocked'
    : `${Math.min(99, Math.ceil(100 * blockedShare))} % blocked`;
}

function describeDisks(count: number): string {
  return count === 0
    ? 'some keys have no reachable copy'
    : `every key is on at least ${counted(count, 'disk')}`;
}
