import { checks, FilesError } from '../errors.ts';

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;

/** The periods of repair and garbage collection, in milliseconds. All tabs of a network should use the same. */
export interface KeepingTiming {
  /** Interval at which a disk lists the disks that are present. Default: 30 seconds. */
  readonly pollMs: number;
  /** A keeper that is absent for this long is replaced. Default: 10 minutes. */
  readonly absentMs: number;
  /** A disk that is unseen for this long is lost. Default: 7 days. */
  readonly lostMs: number;
  /** `add` pins a file for this long. Default: 24 hours. */
  readonly addedMs: number;
  /** A file without a pin is dropped after this time. Default: 24 hours. */
  readonly releasedMs: number;
  /** Interval of garbage collection. Default: 6 hours. */
  readonly collectMs: number;
  /** Interval at which a keeper compares its disk with the records. Default: 12 hours. */
  readonly auditMs: number;
  /** Interval at which a keeper checks the hashes of a part of its files. Default: 24 hours. */
  readonly scrubMs: number;
}

const DEFAULT_TIMING: KeepingTiming = {
  pollMs: 30_000,
  absentMs: 10 * MINUTE_MS,
  lostMs: 7 * DAY_MS,
  addedMs: DAY_MS,
  releasedMs: DAY_MS,
  collectMs: 6 * HOUR_MS,
  auditMs: 12 * HOUR_MS,
  scrubMs: DAY_MS,
};

/** How long data is protected for the sake of another lineage, whose pins a merge may still bring. */
export const MERGE_MS = 30 * DAY_MS;

/** How long a dropped record stays, so that absent keepers learn of the drop. */
export const DROPPED_MS = 90 * DAY_MS;

/** Clocks that agree differ by at most this. A stored time that is further ahead comes from a wrong clock. */
export const SKEW_MS = MINUTE_MS;

const PERIOD_MS_MIN = 100;
/** Timers overflow at 24.8 days. */
const PERIOD_MS_MAX = 24 * DAY_MS;

/** Completes the option `timing` with the defaults. Throws `invalid-argument`. */
export function checkTiming(timing: Partial<KeepingTiming> = {}): KeepingTiming {
  for (const [name, value] of Object.entries(checks.object('timing', timing))) {
    if (!Object.hasOwn(DEFAULT_TIMING, name)) {
      const names = Object.keys(DEFAULT_TIMING).join(', ');
      throw new FilesError('invalid-argument', `timing has no field ${name}; it has ${names}`);
    }
    checks.number(`timing.${name}`, value, [PERIOD_MS_MIN, PERIOD_MS_MAX]);
  }
  return { ...DEFAULT_TIMING, ...timing };
}
