import * as v from 'valibot';
import type { Environment, Tabring } from '../../index.ts';
import { tryStorage } from '../../runtime/web-storage.ts';
import { simulatedStorage } from '../simulated-storage.ts';
import { AGREE_MS } from './median.ts';

/** Smaller differences between the two clocks begin no period. */
const GAP_MS_MIN = 1_000;
const PERIODS_MAX = 64;

const ms = v.pipe(v.number(), v.finite());
const recordSchema = v.object({
  /** The monotonic time for which a tab of this browser has run. */
  ranMs: ms,
  /** The shared time when it was last noted. */
  timeMs: ms,
  /** From `fromMs` of running time on, the shared time was at least the running time plus `aheadMs`. */
  periods: v.pipe(v.array(v.object({ fromMs: ms, aheadMs: ms })), v.maxLength(PERIODS_MAX)),
});

type Stored = v.InferOutput<typeof recordSchema>;
type Period = Stored['periods'][number];

/** A text that outlives the page. `read` gives null if there is none. */
export interface Shelf {
  read(): string | null;
  write(text: string): void;
}

/** Local storage, which all tabs of the browser share; in a simulation, the tab's disk. */
export function shelfOf(ring: Tabring): Shelf {
  const key = ring.storagePrefix === null ? null : `${ring.storagePrefix}time`;
  const empty = (): { text: string | null } => ({ text: null });
  const memory = simulatedStorage(ring, 'time', empty) ?? empty();
  let isStored = key !== null;
  return {
    read: () => (key && isStored ? tryStorage(() => localStorage.getItem(key)) : memory.text),
    write(text) {
      memory.text = text;
      isStored = key !== null && tryStorage(() => localStorage.setItem(key, text)) !== null;
    },
  };
}

/**
 * Adds up the monotonic time for which this browser runs, across reloads, and remembers what the shared time was
 * meanwhile. So it can tell that something is old without trusting that the wall clock has only ticked.
 */
export class RunningTime {
  readonly #clock: Pick<Environment, 'now'>;
  readonly #shelf: Shelf;
  /** The running time less the monotonic clock. */
  #baseMs: number;

  constructor(clock: Pick<Environment, 'now'>, shelf: Shelf) {
    this.#clock = clock;
    this.#shelf = shelf;
    this.#baseMs = -clock.now();
  }

  /** Stores the running time, with the shared time of this moment. */
  note(timeMs: number): void {
    this.#shelf.write(JSON.stringify(this.#advance(timeMs)));
  }

  /** Counts anew, because stamps may exist that are younger than they look. */
  restart(timeMs: number): void {
    this.#shelf.write(JSON.stringify({ ...this.#advance(timeMs), periods: [] }));
    this.note(timeMs);
  }

  /** The shared time as it was `ageMs` of running time ago; -Infinity if the browser has not run for that long. */
  timeBefore(ageMs: number, timeMs: number): number {
    const { ranMs, periods } = this.#advance(timeMs);
    const period = periods.findLast(({ fromMs }) => fromMs <= ranMs - ageMs);
    return period ? ranMs - ageMs + period.aheadMs : -Infinity;
  }

  #advance(timeMs: number): Stored {
    const stored = this.#read();
    const nowMs = this.#clock.now();
    // Tabs that are open together must not add their time up.
    this.#baseMs = Math.max(this.#baseMs, (stored?.ranMs ?? 0) - nowMs);
    const ranMs = Math.round(this.#baseMs + nowMs);
    const aheadMs = timeMs - ranMs;
    // After a step back, new stamps cannot be told from those of the past.
    const kept = stored && timeMs >= stored.timeMs - AGREE_MS ? stored.periods : [];
    const periods = kept.map(one => ({ ...one, aheadMs: Math.min(one.aheadMs, aheadMs) }));
    if (aheadMs - (periods.at(-1)?.aheadMs ?? -Infinity) >= GAP_MS_MIN) {
      periods.push({ fromMs: ranMs, aheadMs });
    }
    if (periods.length > PERIODS_MAX) periods.splice(leastUseful(periods, ranMs), 1);
    return { ranMs, timeMs, periods };
  }

  /** Null if the record is missing or damaged: the count begins again, which only delays deletions. */
  #read(): Stored | null {
    return tryStorage(() =>
      v.parse(recordSchema, JSON.parse(this.#shelf.read() ?? ''), { abortEarly: true }),
    );
  }
}

/** The period that is shortest for its age. Without it the earlier one lasts longer, which only delays deletions. */
function leastUseful(periods: readonly Period[], ranMs: number): number {
  const shares = periods.map(({ fromMs }, i) => {
    const next = periods[i + 1];
    return i > 0 && next ? (next.fromMs - fromMs) / (ranMs - fromMs + 1) : Infinity;
  });
  return shares.indexOf(Math.min(...shares));
}
